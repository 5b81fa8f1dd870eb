// Runs lock and rate-limit libraries against a node: lock_libraries.js PORT
/* eslint-env node */
"use strict";
const assert = require("assert");
const Redis = require("ioredis");
const port = Number(process.argv[2]);

async function redlock() {
  const Redlock = require("redlock").default;
  const client = new Redis({ port });
  await Promise.all([0, 1, 2, 3].map(async () => {
    const locks = new Redlock([new Redis({ port })], { retryCount: -1, retryDelay: 2, retryJitter: 2 });
    for (let i = 0; i < 20; ++i) {
      const lock = await (await locks.acquire(["lock:a", "lock:b"], 60000)).extend(90000);
      await client.set("guarded", Number(await client.get("guarded")) + 1);
      await lock.release();
    }
  }));
  assert.deepStrictEqual(await client.mget("guarded", "lock:a", "lock:b"), ["80", null, null]);
}

async function rateLimiterFlexible() {
  const { RateLimiterRedis } = require("rate-limiter-flexible");
  const limiters = [0, 1, 2].map(
    () => new RateLimiterRedis({ storeClient: new Redis({ port }), points: 25, duration: 600 }));
  const outcomes = await Promise.all([...Array(60).keys()].map((i) => limiters[i % 3].consume("user").then(
    () => "allowed", (refusal) => (refusal.msBeforeNext > 0 ? "limited" : refusal))));
  assert.deepStrictEqual(outcomes.sort(), [...Array(25).fill("allowed"), ...Array(35).fill("limited")]);
  assert.strictEqual((await limiters[0].get("user")).consumedPoints, 60);
  assert.strictEqual(await limiters[0].delete("user"), true);
}

async function rateLimitRedis() {
  const { RedisStore } = require("rate-limit-redis");
  const client = new Redis({ port });
  const store = new RedisStore({ sendCommand: (...words) => client.call(...words) });
  await store.init({ windowMs: 600000 });
  const hits = await Promise.all([...Array(30).keys()].map(() => store.increment("user")));
  assert.strictEqual(new Set(hits.map((hit) => hit.totalHits)).size, 30);
  // The library loads its scripts again, as it must after a restart.
  await client.script("flush");
  await store.decrement("user");
  assert.strictEqual((await store.increment("user")).totalHits, 30);
}

async function unsupportedLibraries() {
  const { Semaphore } = require("redis-semaphore");
  await assert.rejects(new Semaphore(new Redis({ port }), "pool", 2).acquire(), /does not support sorted sets/);
  await assert.rejects(new Redis({ port }).subscribe("news"), /does not support pub\/sub/);
}

async function semaphoreMutex() {
  const { Mutex } = require("redis-semaphore");
  const [first, second] = [0, 1].map(() => new Mutex(new Redis({ port }), "job", { acquireAttemptsLimit: 1 }));
  assert.deepStrictEqual([await first.tryAcquire(), await second.tryAcquire()], [true, false]);
  await first.release();
  assert.strictEqual(await second.tryAcquire(), true);
}

(async () => {
  for (const part of [redlock, rateLimiterFlexible, rateLimitRedis, semaphoreMutex, unsupportedLibraries]) {
    await part();
  }
  process.exit(0);
})().catch((error) => {
  console.error(error);
  process.exit(1);
});
