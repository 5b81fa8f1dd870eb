// The members of the cluster, as this node sees them.
import { count, make, part, say, table } from "./dom.js";

/** @type {(status: any) => void} */
export function showCluster({ node, replication }) {
  if (replication.strategy === "none") {
    say("cluster-note", "This node is standalone. It does not replicate its data.");
    return part("members").replaceChildren();
  }
  const { leader, term = "unknown", commit_index: committed, address, peers } = replication.view;
  const isLeader = replication.role === "leader";
  say("cluster-note", `${replication.strategy}, term ${term}. ` +
    (isLeader ? "The lag is the number of log entries that a member lacks."
      : leader ? `Only the leader, ${leader}, knows the lag of the other members.`
        : "No leader is known."));
  /** @type {(peer: any) => (Node | string)[]} */
  const peerRow = (peer) => [
    peer.id,
    peer.id === leader ? "leader" : peer.vote === "counts" ? "follower" : "learner",
    peer.connected ? make("span", "good", "connected") : make("span", "bad", "not connected"),
    "lag" in peer ? count(peer.lag) : "–",
    peer.address,
  ];
  const ownLag = isLeader ? 0 : Math.max(0, committed - replication.applied_index || 0);
  const rows = [
    [node.id, replication.role, "this node", count(ownLag), address],
    ...peers.map(peerRow),
  ].sort((a, b) => String(a[0]).localeCompare(String(b[0])));
  part("members").replaceChildren(table(["Node", "Role", "Connection", "Lag", "Address"], rows));
  part("member-problems").replaceChildren(...peers.filter((/** @type {any} */ peer) => peer.problem).map(
    (/** @type {any} */ peer) => make("li", "bad", peer.problem)));
}

/** @type {(ranges: number[][]) => string} */
const slotsText = (ranges) => ranges.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ");

/** @type {(info: any) => void} The section "shards". */
export function showShards({ shard: own, shards, moves = [], problem }) {
  const [move] = moves;
  say("shards-note", [
    `This node belongs to ${own}.`,
    "The other shards' nodes are shown as last reported; kvctl shard status asks them now.",
    move && `The slots ${slotsText(move.slots)} are moving from ${move.from} to ${move.to}.`,
    problem && `Problem: ${problem}.`,
  ].filter(Boolean).join(" "));
  /** @type {(shard: any) => (Node | string)[]} */
  const shardRow = ({ id, slots, slot_count: slotCount, nodes }) => {
    const up = nodes.filter((/** @type {any} */ node) => node.up).length;
    return [
      id,
      count(slotCount),
      make("span", "prose", slotsText(slots)),
      nodes.length > 0 ? `${nodes[0].id} (${nodes[0].http || nodes[0].tcp})` : "not joined",
      make("span", up === 0 || up < nodes.length ? "bad" : id === own ? "good" : "", `${up} of ${nodes.length}`),
    ];
  };
  part("shards").replaceChildren(table(["Shard", "Slots", "Ranges", "Leader", "Nodes up"], shards.map(shardRow)));
  part("sharding").hidden = false;
}
