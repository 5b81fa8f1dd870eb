#!/usr/bin/env bash
# Takes a raft cluster with TLS from two installations through failovers and checkpoints in both
# directions, and lets each open the other's logs. It uses only the tools of a minimal Debian root.
#   archive_cluster.sh PREFIX OTHER_PREFIX
set -euo pipefail
prefixes=([1]=$1 [2]=$2 [3]=$1) pids=() keys=0
subnet=127.$((RANDOM % 50 + 200)).$((RANDOM % 256))
PATH=$1/bin:$PATH
work=$(mktemp -d)
cd "$work"
trap 'if (($?)); then tail -n 20 ./*.log || true; fi; kill -9 "${pids[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT

fail() { echo "FAILED: $*" && exit 1; }
await() {
  local deadline=$((SECONDS + 120))
  until "$@" >await.log 2>&1; do
    ((SECONDS < deadline)) || fail "timed out waiting for $*"
    sleep 0.3
  done
}
on() { kvctl --endpoint "$subnet.$1:9090" "${@:2}"; }
start() {
  "${prefixes[$1]}/bin/kvhost" --config "cluster/node$1/node.toml" --set engine.memtable_size=1MiB \
    --set replication.options.log_retention=1MiB >"node$1.log" 2>&1 &
  pids[$1]=$!
}
crash() {
  kill -9 "${pids[$1]}"
  wait "${pids[$1]}" 2>/dev/null || true
  unset "pids[$1]"
}
# write NODE COUNT
write() { for _ in $(seq "$2"); do await on "$1" put "key$((++keys))" "$value"; done; }
has_all_keys() { [[ $(on "$1" count --prefix key) == "$keys" && $(on "$1" get "key$keys") == "$value" ]]; }
nodes_agree() {
  for node in 1 2 3; do await has_all_keys "$node"; done
  await on 1 cluster check
}

for prefix in "$1" "$2"; do
  ls "$prefix"/lib/kvhost/plugins/{replication-raft,transport-etcd}.so >/dev/null
  for plugin in "$prefix"/lib/kvhost/plugins/*.so; do
    "$prefix/bin/kvctl" plugin schema "$plugin" >/dev/null || fail "$plugin does not load"
  done
done

kvctl init cluster --hosts "$subnet.1,$subnet.2,$subnet.3" >/dev/null
KVCTL_TOKEN=$(<cluster/root.token)
export KVCTL_TOKEN KVCTL_CACERT=$work/cluster/ca.crt
value=$(head -c 90000 /dev/urandom | base64 -w 0)
for node in 1 2 3; do
  printf '[[transport]]\nplugin = "etcd"\noptions = { listen = "%s" }\n' "$subnet.$node:2379" \
    >>"cluster/node$node/node.toml"
  start "$node"
done
write 1 3
nodes_agree

for lost in 1 2; do
  other=$((3 - lost))
  await on "$lost" cluster transfer-leader "node$lost"
  crash "$lost"
  write "$other" 1
  await on "$other" cluster transfer-leader "node$other"
  # The leader discards entries that are flushed, once it has not heard from the follower for a while.
  for _ in $(seq 8); do
    write "$other" 8
    on "$other" flush >/dev/null
    sleep 1
  done
  start "$lost"
  await grep 'installed a snapshot' "node$lost.log"
  grep "offering a snapshot .* to node$lost" "node$other.log" | tail -n 1
  nodes_agree
  echo "${prefixes[other]} took over from ${prefixes[lost]}, and sent it a checkpoint"
done

# The last writes are not flushed, so the other build must find them in the log.
write 1 3
for node in 1 2 3; do crash "$node"; done
prefixes=([1]=$2 [2]=$1 [3]=$2)
for node in 1 2 3; do
  "${prefixes[node]}/bin/kvctl" verify "cluster/node$node/data" >verify.log
  start "$node"
done
nodes_agree
write 2 3
nodes_agree
if grep 'installed a snapshot' node?.log; then fail "a node did not continue from its log"; fi
for node in 1 2 3; do crash "$node"; done
echo "$1 and $2 kept $keys keys through two failovers, two checkpoints and an exchange of their logs"
