"""Runs other projects' programs beside the nodes of a test."""
import contextlib
import os
import signal
import subprocess

from nodes import PATIENCE_S, wait_until


class Program:
    """A process group that ends with the test. It gets no proxy or other setting of the machine."""

    def __init__(self, test, *command, **environment):
        self.test, self.command = test, [str(word) for word in command]
        number = len(list(test.folder.glob("program*.log")))
        self.log_file = test.folder / f"program{number}.log"
        with open(self.log_file, "wb") as log:
            self.process = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=test.folder,
                env={"PATH": os.environ["PATH"], "HOME": test.folder} | environment,
                start_new_session=True)
        # The folder is gone when the cleanups run.
        self.reader = open(self.log_file, errors="replace")
        test.addCleanup(self.close)

    def output(self):
        self.reader.seek(0)
        return self.reader.read()

    def kill(self):
        if self.process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def close(self):
        self.kill()
        # ctest shows this only if the test has failed.
        print(f"---- {self.command}", self.output()[-4000:], sep="\n")
        self.reader.close()

    def wait_until(self, condition, what, patience_s=PATIENCE_S):
        """Fails early if the program exits."""
        def check():
            self.test.assertIsNone(self.process.poll(), self.output()[-2000:])
            return condition()
        return wait_until(check, what, patience_s)

    def finish(self):
        """Requires the exit code 0, and returns the output."""
        self.test.assertEqual(self.process.wait(2 * PATIENCE_S), 0, self.output()[-2000:])
        return self.output()
