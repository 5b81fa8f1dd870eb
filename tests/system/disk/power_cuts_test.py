"""Power cuts of members, on ext4, cause no refusal and no alarm."""
import fcntl
import os
import random
import struct
import subprocess
import time

from bad_disks import DiskFieldTest
from nodes import PATIENCE_S
from reserve_test import LoopDisks

EXT4_IOC_SHUTDOWN, WITHOUT_LOG_FLUSH = 0x8004587D, 2
ROUNDS = int(os.environ.get("KVHOST_POWER_CUTS", 6))


def cut_power(node):
    # Otherwise ext4 could report success for a sync that the shutdown has interrupted.
    node.kill()
    folder = os.open(node.data, os.O_RDONLY)
    fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_LOG_FLUSH))
    os.close(folder)
    for command in ["umount"], ["mount", "-o", "loop", node.data.with_suffix(".image")]:
        subprocess.run([*command, node.data], check=True, timeout=PATIENCE_S)


class PowerCuts(LoopDisks):
    def members(self, count, config=None):
        nodes = super().members(count, config)
        for node in nodes:
            self.mount_image(node, "ext4", size_mib=1024)
        return nodes

    def test_nothing_is_lost_and_nobody_is_refused(self):
        nodes = self.filled_cluster(config={"node.check_interval": "1s"})
        draw = random.Random(2)
        cuts = 0
        for number in range(ROUNDS):
            time.sleep(draw.random())
            nodes[0].put(f"round{number}")
            victims = draw.sample(nodes, draw.randint(1, 3))
            for node in victims:
                cut_power(node)
            cuts += len(victims)
            self.assertEqual(self.start(victims)[0].get(f"round{number}"), "v")
        print(f"{cuts} power cuts")
        self.check_replicas(nodes)
        self.assert_no_alarm(nodes)


class Raft(PowerCuts, DiskFieldTest):
    strategy = "raft"


class LeaderFollower(PowerCuts, DiskFieldTest):
    strategy = "leader-follower"
