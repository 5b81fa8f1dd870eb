"""A plugin may wait in some calls. The host neither interrupts them nor counts a fault."""
import signal
from concurrent.futures import ThreadPoolExecutor

from mistakes_test import FRAME, MistakeFieldTest
from nodes import wait_until


class BlockingCalls(MistakeFieldTest):
    def test_no_signal_ends_the_wait(self):
        starting = self.careless("filter", "waits in create")
        starting.stop()
        reloading = self.careless("filter", "none")
        reloading.config["filter"][0]["options"]["mistake"] = "waits in create"
        removing = self.careless("filter", "waits in its destructor")
        del removing.config["filter"]
        describing = self.careless("transport", "waits in info")
        calls = {starting: "create", reloading: "create", removing: "its destructor",
                 describing: "info"}
        for node in calls:
            node.trigger.touch()
        starting.start()
        for node in reloading, removing:
            node.write_config()
            node.process.send_signal(signal.SIGHUP)

        with ThreadPoolExecutor() as pool:
            pool.submit(describing.status)
            try:
                for node, call in calls.items():
                    node.wait_for_log(f"has not returned from {call}")
                wait_until(lambda: "this call may block" in self.doctor(reloading).stdout,
                           "doctor names the call")
                self.assertEqual(self.doctor(reloading).returncode, 0)
            finally:
                for node in calls:
                    node.trigger.unlink()

        for node in calls:
            node.wait_ready()
            wait_until(lambda: "plugin_troubles" not in node.status(), "no fault remains")
            self.assertNotRegex(node.settle().log(), FRAME)
            node.stop()
