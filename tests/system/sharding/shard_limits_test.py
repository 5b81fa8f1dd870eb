"""Moves that meet a stream of range deletes, or a target whose disk fills up."""
import json
import os
import subprocess
import threading
from pathlib import Path

from nodes import PATIENCE_S, wait_until
from requirements import denied
from shards import ShardedFieldTest, key_in, many


class RaftBusyMoves(ShardedFieldTest):  # also under TSan
    def test_range_deletes_on_both_shards_do_not_starve_a_move(self):
        nodes = self.shards()
        values = self.load(many(5000, size=100))
        is_over = threading.Event()
        deletes = []

        def delete(node):
            while not is_over.is_set():
                name = f"cache{len(deletes)}"
                ops = [{"op": "delete_range", "start": name + "/", "end": name + "0"}]
                deletes.append(node.request("POST", "/v1/batch", json.dumps({"ops": ops})).status)
        threads = [threading.Thread(target=delete, args=[node], daemon=True) for node in nodes * 2]
        self.addCleanup(is_over.set)
        for thread in threads:
            thread.start()
        self.move("0-4095", "shard2", "--no-wait")
        wait_until(lambda: self.slots()["shard2"][0][0] == 0, "the slots have moved")
        is_over.set()
        for thread in threads:
            thread.join(PATIENCE_S)
        self.assertEqual(set(deletes), {200})
        self.assertEqual(self.contents(), values)

    def test_a_move_checks_the_space_of_its_target_and_pauses(self):
        one, two = self.plan_shards()
        two.data.mkdir()
        mount = ["mount", "-t", "tmpfs", "-o", "size=512m", "disk", str(two.data)]
        if subprocess.run(["unshare", "--mount", *mount], capture_output=True,
                          timeout=PATIENCE_S).returncode != 0:
            raise denied("mounts")
        two.wrapper = ["unshare", "--mount", "sh", "-c", " ".join(mount) + ' && exec "$@"', "-"]
        self.start(self.nodes)
        values = self.load(many(2000, size=100))
        ballast = Path(f"/proc/{two.process.pid}/root{two.data}/ballast")

        def fill():
            disk = os.statvfs(ballast.parent)
            with ballast.open("wb") as file:
                os.posix_fallocate(file.fileno(), 0, disk.f_bavail * disk.f_frsize - (188 << 20))
        fill()
        self.assertIn("its disk can spare", self.move("0-4095", "shard2", check=False).stderr)
        ballast.unlink()
        trap = self.network.set_trap("copy")
        wait_until(lambda: self.move("0-4095", "shard2", "--no-wait", check=False).returncode == 0,
                   "the move starts")
        trap.wait()
        fill()
        trap.release()
        wait_until(lambda: "free disk space" in one.kvctl("shard", "status").stdout, "it pauses")
        two.put(key_in(16383))
        one.kvctl("shard", "cancel")
        self.wait_for_moves(self.nodes)
        self.assertEqual(self.contents(), values | {key_in(16383): "v"})
