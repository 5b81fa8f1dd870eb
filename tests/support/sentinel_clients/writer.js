// As writer.py, through ioredis, or through node-redis if the prefix begins with "node".
// With REPLICA_POOL, node-redis reads from a replica before each write.
/* eslint-env node */
"use strict";
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const [name, prefix, ...members] = process.argv.slice(2);
const sentinels = members.map((one) => ({ host: one.split(":")[0], port: Number(one.split(":")[1]) }));

async function connect() {
  if (prefix.startsWith("node")) {
    const client = require("redis").createSentinel({
      name, sentinelRootNodes: sentinels, replicaPoolSize: Number(process.env.REPLICA_POOL ?? 0),
      sentinelClientOptions: { socket: { socketTimeout: 2000 }, pingInterval: 500 },
    });
    return client.on("error", () => {}).connect();
  }
  const Redis = require("ioredis");
  const password = process.env.SECRET;
  const tls = process.env.CA && { ca: fs.readFileSync(process.env.CA) };
  const client = new Redis({
    sentinels, name, password, tls, sentinelPassword: password, sentinelTLS: tls,
    enableTLSForSentinelMode: Boolean(tls), failoverDetector: true, sentinelCommandTimeout: 1000,
  });
  // The handlers are those of the guide for applications.
  return client.on("error", () => {}).on("end", () => client.connect().catch(() => {}));
}

connect().then(async (client) => {
  for (let number = 0; ; number += 1) {
    try {
      if (process.env.REPLICA_POOL) await client.get("any");
      await client.set(`${prefix}${number}`, "v");
      console.log("written", number, Date.now() / 1000);
    } catch (error) {
      console.log("failed:", error.message);
    }
    await sleep(20);
  }
});
