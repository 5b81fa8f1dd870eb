// Counts with a cluster client until stdin ends: cluster_client.js ioredis|redis HOST PORT
/* eslint-env node */
const assert = require("assert");

const [name, host, port] = process.argv.slice(2);
const library = require(name);

async function connect() {
  // A busy machine exceeds the defaults, such as the one second that ioredis waits for the slots.
  const timeoutMs = 60000;
  const socket = { connectTimeout: timeoutMs };
  const cluster = name === "ioredis"
    ? new library.Cluster([{ host, port }], { slotsRefreshTimeout: timeoutMs, redisOptions: socket })
    : library.createCluster({ rootNodes: [{ url: `redis://${host}:${port}` }], defaults: { socket } });
  cluster.on("error", (error) => {
    throw error;
  });
  if (name !== "ioredis") await cluster.connect();
  return cluster;
}

// node-redis closes the connection to a node that has lost its last slot, and fails the commands that
// are in flight there. Returns `null` for such a command, whose outcome is unknown.
async function unlessDropped(command) {
  try {
    return { reply: await command };
  } catch (error) {
    if (name === "redis" && error instanceof library.DisconnectsClientError) return null;
    throw error;
  }
}

async function repeatIfDropped(send) {
  const outcome = await unlessDropped(send());
  return outcome ? outcome.reply : send();
}

async function increment(cluster, key, round) {
  const outcome = await unlessDropped(cluster.incr(key));
  if (outcome) return outcome.reply;
  return Number(await cluster.get(key)) === round ? round : cluster.incr(key);
}

async function main() {
  const cluster = await connect();
  let isOver = false;
  process.stdin.on("end", () => (isOver = true)).resume();
  const count = async (key) => {
    for (let round = 1; !isOver; ++round) {
      assert.strictEqual(await increment(cluster, key, round), round);
      await repeatIfDropped(() => cluster.set(`{${key}}copy`, String(round)));
      assert.strictEqual(await repeatIfDropped(() => cluster.get(`{${key}}copy`)), String(round));
      assert.strictEqual(await repeatIfDropped(() => cluster.get(key)), String(round));
      if (round === 1 && key === "key0") console.log("running");
    }
  };
  await Promise.all(Array.from({ length: 40 }, (_, number) => count(`key${number}`)));
  console.log("ok");
}

main().then(() => process.exit(0), (error) => {
  console.error(error);
  process.exit(1);
});
