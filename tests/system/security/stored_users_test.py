"""Users and roles that a cluster stores."""
import json
import os
import subprocess

from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, wait_until
from secure import SLOW_LOGINS, Redis, SecureFieldTest, bearer, token

STORED = {"security.stored_users": True}


class StoredFieldTest(SecureFieldTest):
    def run_as(self, secret, node, *arguments, check=True, stdin=""):
        done = subprocess.run(
            [BUILD / "bin/kvctl", "--endpoint", node.endpoint, "--timeout", f"{PATIENCE_S}s",
             *map(str, arguments)], env=os.environ | {"KVCTL_TOKEN": secret}, input=stdin,
            text=True, capture_output=True, timeout=3 * PATIENCE_S)
        self.assertFalse(check and done.returncode, done)
        return done

    def root(self, node, *arguments, **more):
        return self.run_as(token("root"), node, *arguments, **more)

    def add(self, node, name, *options):
        return self.root(node, "user", "add", name, "--stored", *options).stdout.strip()

    @staticmethod
    def status_for(secret, node, key):
        return node.request("GET", f"/{key}?consistency=local", headers=bearer(secret)).status


class Standalone(StoredFieldTest):
    def test_grants_roles_and_credentials_change_at_once(self):
        node = self.secure_node(STORED | SLOW_LOGINS)
        self.root(node, "role", "add", "team", "--read", "a,b/", "--read", "c/")
        shop = self.add(node, "shop", "--write", "shop/", "--role", "team")
        self.run_as(shop, node, "put", "shop/1", "v")

        def statuses(secret):
            return [self.status_for(secret, node, key) for key in ("shop/1", "a,b/1", "c/1", "a")]
        self.assertEqual(statuses(shop), [200, 404, 404, 403])
        self.root(node, "role", "update", "team", "--read", "a")
        self.assertEqual(statuses(shop), [200, 404, 403, 404])
        fresh = self.root(node, "user", "rotate", "shop", "--stored").stdout.strip()
        self.assertEqual((statuses(shop)[0], statuses(fresh)[0]), (401, 200))
        self.root(node, "user", "rotate", "shop", "--stored", "--password", stdin="hunter22\n")
        self.run_as("hunter22", node, "--user", "shop", "get", "shop/1")
        self.assertEqual(json.loads(self.root(node, "--output", "json", "user", "list",
                                              "--stored").stdout)["users"],
                         [{"name": "shop", "roles": ["team"], "login": "password", "rights": [],
                           "grants": [{"prefix": "shop/", "access": "write", "space": 0}]}])
        self.assertIn('read "a"', self.root(node, "role", "list").stdout)
        self.audit(node, event="admin", action="users", user="root")
        node.settle(bearer(token("root")))
        self.assertNotRegex(node.audit_file.read_text() + node.log(), "argon2id\\$|[0-9a-f]{64}")

    def test_an_update_keeps_the_token_and_applies_to_open_connections(self):
        node = self.secure_node(STORED)
        self.root(node, "role", "add", "team", "--write", "team/")
        shop = self.add(node, "shop", "--write", "old/", "--role", "team", "--right", "admin")
        client = self.keep(Redis(node.host, shop))
        self.assertIn("kvctl user update", self.root(node, "role", "remove", "team",
                                                     check=False).stderr)
        update = ("user", "update", "shop", "--stored", "--write", "new/", "--role", "orders")
        self.assertIn("kvctl: forbidden:", self.run_as(shop, node, *update, check=False).stderr)
        self.assertEqual(self.root(node, *update, "--right", "admin").stdout, "OK\n")
        self.assertEqual([client("SET", f"{key}/1", "v") == "OK"
                          for key in ("old", "team", "new", "orders")], [False, False, True, True])
        self.root(node, *update)
        self.assertIn("kvctl: forbidden:", self.run_as(shop, node, "status", check=False).stderr)
        self.root(node, "role", "remove", "team")

        kvctl("user", "update", "alice", "--file", node.users_file, "--role", "watcher")
        self.assertTrue(self.reload(node))
        self.run_as(token("alice"), node, "status")
        self.assertEqual(self.status_for(token("alice"), node, "orders/1"), 403)

    def test_only_root_changes_users_and_no_client_reads_hashes(self):
        node = self.secure_node(STORED)
        admin = self.add(node, "admin2", "--right", "admin")
        self.assertIn("admin2", self.run_as(admin, node, "user", "list", "--stored").stdout)
        self.assertIn("kvctl: forbidden:", self.run_as(
            admin, node, "user", "add", "boss", "--stored", "--role", "root", check=False).stderr)
        self.assertEqual(node.request("POST", "/v1/admin/users-copy", '{"unless":""}',
                                      bearer(token("root"))).status, 404)
        self.assertEqual(self.root(node, "export", "-").stdout, "")
        # A stored root can remove itself.
        boss = self.add(node, "boss", "--role", "root")
        removal = self.run_as(boss, node, "user", "remove", "boss", "--stored")
        self.assertEqual(removal.stdout, "OK\n")

    def test_users_travel_with_a_backup_and_follow_the_option(self):
        node = self.secure_node(STORED)
        shop = self.add(node, "shop", "--read-all")
        self.root(node, "backup", "create", self.folder / "backups", "--name", "b")
        node.stop()
        node.wipe()
        kvctl("backup", "restore", self.folder / "backups/b", node.data)
        self.assertEqual(self.status_for(shop, node.start().wait_ready(), "k"), 404)
        for is_on, status in ((False, 401), (True, 404)):
            node.config["security.stored_users"] = is_on
            self.assertTrue(self.reload(node))
            wait_until(lambda status=status: self.status_for(shop, node, "k") == status,
                       "the option is in force")
            self.assertEqual(self.root(node, "role", "list", check=False).returncode, not is_on)
        self.assertIn("requires a [[security.authenticator]]",
                      self.check_config(self.node(STORED))[1])


class Replicated:
    def test_a_removal_ends_the_connections_on_all_members(self):
        nodes = self.start([self.secure(node) for node in self.members(3, STORED)])
        for node in nodes:
            node.settle(bearer(token("root")))
        self.root(nodes[2], "role", "add", "first", "--read", "x")
        shop, other = (self.add(nodes[2], name, "--write", "shop/") for name in ("shop", "other"))
        clients = [self.keep(Redis(node.host, shop)) for node in nodes]
        self.assertEqual([client("SET", "shop/1", "v") for client in clients], ["OK"] * 3)
        self.assertEqual(self.root(nodes[1], "user", "remove", "shop", "--stored").stderr, "")
        self.assertEqual([self.status_for(shop, node, "shop/1") for node in nodes], [401] * 3)
        for client in clients:
            client.rest()

        nodes[2].kill()
        late = wait_until(lambda: (done := self.root(nodes[0], "user", "add", "late", "--stored",
                                                     "--read-all", check=False)).stdout and done,
                          "the user is added")
        self.assertIn("it will apply the change when it returns", late.stderr)
        nodes[2].start()
        wait_until(lambda: self.status_for(late.stdout.strip(), nodes[2], "shop/1") == 200,
                   "the member has caught up")
        for node in nodes[1:]:
            node.kill()
        for secret in (token("root"), other):
            self.assertEqual(self.status_for(secret, nodes[0], "shop/1"), 200)


class Raft(Replicated, StoredFieldTest):
    strategy = "raft"


class LeaderFollower(Replicated, StoredFieldTest):
    strategy = "leader-follower"


class RaftShards(FieldTest):
    def start_made(self, made):
        for described in made:
            node = self.node()
            node.write_config = lambda path=described["config"]: path
            node.start("--set", "engine.memory=128MiB")

    def test_one_command_reaches_every_shard_and_a_later_one(self):
        folder, host = self.folder / "cluster", self.node().host
        made = json.loads(kvctl("--output", "json", "init", folder, "--shards", 2, "--hosts",
                                f"{host},{host}", "--base-port", 21000).stdout)
        self.start_made(made["nodes"])
        shop = self.folder / "shop.token"

        def run(node, secret, *arguments):
            return kvctl("--endpoint", node["tcp"], "--cacert", made["cacert"], "--token-file",
                         secret, "--timeout", f"{PATIENCE_S}s", *arguments, check=False)
        for node in made["nodes"]:
            wait_until(lambda node=node: not run(node, made["token_file"], "health").returncode,
                       "the shard is ready")
        added = run(made["nodes"][1], made["token_file"], "user", "add", "shop", "--stored",
                    "--write", "shop/", "--right", "monitor")
        self.assertEqual((added.returncode, added.stderr), (0, ""))
        shop.write_text(added.stdout)
        for number in range(8):
            self.assertEqual(run(made["nodes"][0], shop, "put", f"shop/{number}", "v").stderr, "")

        third = json.loads(kvctl("--output", "json", "init", folder, "--add-shard", "--hosts",
                                 host).stdout)["nodes"]
        self.start_made(third)
        wait_until(lambda: not run(made["nodes"][0], made["token_file"], "shard", "add",
                                   third[0]["tcp"]).returncode, "the shard is added")
        wait_until(lambda: not run(third[0], shop, "status").returncode, "it has the user")
        self.assertEqual(run(third[0], made["token_file"], "user", "remove", "shop",
                             "--stored").stderr, "")
        for node in made["nodes"] + third:
            self.assertIn("kvctl: unauthenticated:", run(node, shop, "status").stderr)
