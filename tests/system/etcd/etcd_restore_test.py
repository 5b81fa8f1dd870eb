"""What etcd's clients see after a restore."""
from etcd_api import ETCD, EtcdFieldTest
from nodes import kvctl


class Restore(EtcdFieldTest):
    strategy = "leader-follower"

    def setUp(self):
        super().setUp()
        self.one, self.place = self.node(), self.folder / "place"
        self.etcd = self.client(self.one.start().wait_ready())
        self.saved = self.etcd.Put(key=b"k").header
        self.one.kvctl("backup", "create", self.place, "--name", "first")

    def restore(self, *options, command="backup"):
        self.one.kill()
        self.one.wipe()
        kvctl(command, "restore", self.place / "first", self.one.data, *options)
        self.wait_healthy(self.one.start())
        return self.client(self.one)

    def test_each_restore_has_its_own_cluster_id(self):
        ids = {self.restore().Status().header.cluster_id for _ in range(2)}
        self.assertEqual(len(ids | {self.saved.cluster_id}), 3)

    def test_a_rounded_revision_is_refused(self):
        revision = self.restore().Put(key=b"k").header.revision

        def post(path, body):
            return self.one.request("POST", "/v3/" + path, body, port=ETCD)
        for number in ("%.14g" % revision, "%g" % revision, "2E14", '"%.14g"' % revision):
            self.assertEqual(post("kv/range", '{"key": "aw==", "min_mod_revision": %s}' % number)
                             .status, 400)
            self.assertEqual(post("watch", '{"create_request": {"start_revision": %s}}' % number)
                             .status, 400)
        for number in (revision, f'"{revision}"', "%.14e" % revision):
            reply = post("kv/range", '{"key": "aw==", "note": "\\" 2e14", "limit": 1e3, '
                                     '"revision": %s}' % number)
            self.assertEqual(reply.body["kvs"][0]["mod_revision"], str(revision))

    def test_a_chosen_jump(self):
        lost = self.etcd.Put(key=b"k").header.revision
        for command in ("backup", "cluster"):
            client = self.restore("--bump-version", 1000, command=command)
            self.assertIn(client.Put(key=b"k").header.revision - self.saved.revision,
                          range(1001, 1010))
            stream = self.stream(client)
            stream.watch(key=b"k", start_revision=lost + 1)
            self.assertGreater(stream.next().compact_revision, 1000)
            self.make_member(self.one, [self.one])

    def test_a_jump_that_is_invalid_or_too_small(self):
        self.one.put_all({str(number): "v" for number in range(50)})
        self.one.kvctl("backup", "create", self.place)
        for jump, text in ((50, "must exceed"), (0, "expected 1 to"), (-1, "expected 1 to"),
                           (10 ** 16, "expected 1 to"), ("1e9", "--bump-version")):
            done = kvctl("backup", "restore", self.place / "first", self.folder / "new",
                         f"--bump-version={jump}", check=False)
            self.assertIn(text, done.stderr)
            self.assertFalse(done.returncode == 0 or (self.folder / "new").exists())
