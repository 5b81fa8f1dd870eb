// Uses the npm package etcd3, and exits with 0 if everything works: etcd_client.js HOST:PORT
/* eslint-env node */
const assert = require("assert");
const { once } = require("events");
const { Etcd3, EtcdLockFailedError } = require("etcd3");

async function main() {
  const client = new Etcd3({ hosts: process.argv[2] });
  const shop = client.namespace("shop/");
  await shop.put("a").value("1");
  await shop.put("b").value("2");
  assert.deepStrictEqual(await shop.getAll().strings(), { a: "1", b: "2" });

  const swap = () => shop.if("a", "Value", "==", "1").then(shop.put("a").value("3")).commit();
  assert.deepStrictEqual([(await swap()).succeeded, (await swap()).succeeded], [true, false]);
  const increment = () => shop.stm({ retries: 100 }).transact(
    async (tx) => tx.put("b").value(await tx.get("b").number() + 1));
  await Promise.all([increment(), increment(), increment()]);
  assert.strictEqual(await shop.get("b").number(), 5);

  const lease = shop.lease(600);
  await lease.put("leased").value("here");
  assert.strictEqual((await lease.keepaliveOnce()).TTL, "600");
  const watcher = await shop.watch().key("leased").withPreviousKV().create();
  const [[, previous]] = await Promise.all([once(watcher, "delete"), lease.revoke()]);
  assert.strictEqual(previous.value.toString(), "here");
  await watcher.cancel();

  await client.lock("lock").ttl(600).do(
    () => assert.rejects(client.lock("lock").acquire(), EtcdLockFailedError));
  const election = client.election("election", 600);
  const first = await election.campaign("first").wait();
  const second = election.campaign("second");
  assert.strictEqual(await election.leader(), "first");
  await Promise.all([second.wait(), first.resign()]);
  assert.strictEqual(await election.leader(), "second");
  await second.resign();
  client.close();
  console.log("done");
}

main();
