"""A strategy that stops under load answers every proposal."""
from nodes import BUILD, SANITIZED, FieldTest, kvctl


class LeaderFollower(FieldTest):
    def test_the_loop_uses_no_part_that_has_stopped(self):
        if SANITIZED:
            self.skipTest("the validator's time limits are not meant for sanitizers")
        for _ in range(5):
            done = kvctl("plugin", "validate", BUILD / "lib/kvhost/plugins/leader-follower.so",
                         "--check", "stop-completes")
            self.assertIn("passed  leader-follower/stop-completes", done.stdout)
