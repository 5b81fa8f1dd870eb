"""`kvctl compaction compare` with its built-in workloads."""
import json
import os
import pty
import re
import shlex
import signal
import subprocess
from pathlib import Path
from xml.etree import ElementTree

from comparisons import SHIPPED, ComparisonFieldTest
from nodes import BUILD, PATIENCE_S, find, wait_until
from requirements import denied

# Sixteen memtables of 1 MiB.
SMALL = ("--size", "1GiB", "--scale", 64)
FIGURES = ("write_amplification", "peak_bytes", "final_bytes", "mean_runs", "expiry_lag_ms")
HOSTILE = BUILD / "tests/plugins/hostile/hostile.so"
CRASHING = BUILD / "tests/plugins/crashing/crashing.so"


class Results(ComparisonFieldTest):
    def test_all_installed_policies_are_compared_and_a_second_run_agrees(self):
        first, second = self.rows(*SMALL), self.rows(*SMALL)
        self.assertEqual(list(first), SHIPPED)
        for name, row in first.items():
            self.assertEqual(row, second[name])
            self.assertGreater(row["compactions"], 1)
            self.assertEqual(row["warnings"], [])
            last = row["series"][-1]
            self.assertEqual(last["time_ms"], 86_400_000)
            self.assertAlmostEqual(last["data_bytes"], 2**30, delta=2**30 / 10)
            self.assertEqual(last["space_bytes"], row["final_bytes"])
            self.assertEqual(max(one["peak_bytes"] for one in row["series"]), row["peak_bytes"])
            self.assertGreaterEqual(row["peak_bytes"], row["final_bytes"])
        for figure in FIGURES:
            self.assertIn(figure, min(first.values(), key=lambda row: row[figure])["best"])
            self.assertNotIn(figure, max(first.values(), key=lambda row: row[figure])["best"])
        other = self.rows(*SMALL, "--seed", 2, "leveled")["leveled"]
        self.assertNotEqual(other["series"], first["leveled"]["series"])

    def test_the_printed_command_switches_a_node_and_the_plot_has_every_policy(self):
        plot = self.folder / "plot.svg"
        text = self.compare(*SMALL, "--workload", "overwrites", "--plot", plot,
                            "tiered { fanout = 2 }", "tiered", "{ fanout = 8 }").stdout
        self.assertIn("Scaled 1:64", text)
        self.assertRegex(text, r"\ntiered \{ fanout = 8 \} +\d\.\d\d \*")
        command = shlex.split(re.search(r"For the fewest writes.*:\n(.*)", text)[1])
        self.assertEqual(command[-2:], ["--options", "{ fanout = 8 }"])
        node = self.node().start().wait_ready()
        node.kvctl(*command[1:])
        self.assertEqual(node.status()["engine"]["compaction_policy"], "tiered")
        lines = ElementTree.parse(plot).findall("{*}polyline")
        self.assertEqual(sum(len(line.get("points").split()) > 100 for line in lines), 4)

    def test_the_scale_does_not_change_the_figures(self):
        policy = 'leveled { target_file = "8MiB" }'
        small, large = (self.rows("--size", "1GiB", "--scale", scale, policy)[policy]
                        for scale in (64, 16))
        for figure in ("write_amplification", "peak_bytes", "mean_runs"):
            self.assertAlmostEqual(small[figure], large[figure], delta=large[figure] / 10)

    def test_each_workload_leaves_the_data_that_it_should(self):
        for workload, least, most in [("overwrites", 0.2, 0.6), ("appends", 0.9, 1.1),
                                      ("sessions", 0.1, 0.5), ("queue", 0.03, 0.4)]:
            row = self.rows(*SMALL, "--workload", workload, "leveled")["leveled"]
            self.assertTrue(least < row["final_bytes"] / 2**30 < most, (workload, row))
            self.assertEqual(row["expiry_lag_ms"] > 0, workload == "sessions")

    def test_a_node_s_file_gives_the_memtable_the_retention_and_the_policy_s_options(self):
        def row(more, name="tiered"):
            config = self.config(f'engine.memtable_size = "1MiB"\n{more}')
            return self.rows(*config, "--size", "16MiB", "--workload", "queue", "tiered")[name]
        plain = row("")
        self.assertGreater(plain["flushes"], 15)
        self.assertGreater(row('history.retention = "12h"')["final_bytes"],
                           1.5 * plain["final_bytes"])
        for name in ("tiered", "org.kvhost.tiered/tiered"):
            configured = row(f'compaction = {{ plugin = "{name}", options.fanout = 2 }}',
                             "tiered (as configured)")
            self.assertGreater(configured["compactions"], plain["compactions"])
        misspelled = self.config('compaction.plugin = "Tiered"')
        self.assertIn('"Tiered"', self.compare(*misspelled, "--size", "1MiB", "tiered").stderr)

    def test_a_policy_that_deletes_live_data_is_not_ranked(self):
        capped = 'time-window { max_size = "200MiB" }'
        rows = self.rows(*self.config("compaction.allow_lossy_drop = true"), *SMALL,
                         capped, "leveled", "tiered")
        self.assertLess(rows[capped]["final_bytes"], rows["leveled"]["final_bytes"])
        self.assertEqual(rows[capped]["best"], [])
        self.assertIn("deleted live data", rows[capped]["warnings"][0])
        self.assertIn("final_bytes", rows["leveled"]["best"] + rows["tiered"]["best"])

    def test_a_policy_that_would_throttle_writes_is_not_recommended(self):
        text = self.compare("--size", "1500MiB", "--scale", 64, "tiered",
                            f'{HOSTILE}:hostile {{ mode = "idle" }}').stdout
        self.assertRegex(text, r"\nhostile .*: not ranked, because level 0 reached 2\d runs")
        self.assertNotIn("use hostile", text)

    def test_too_few_writes_get_no_advice(self):
        text = self.compare("--size", "200MiB", "--scale", 64).stdout
        self.assertIn("too few writes to judge", text)
        self.assertNotRegex(text, r"\*|compaction use")


class Faults(ComparisonFieldTest):
    def test_a_failed_policy_gets_a_row_and_the_others_still_run(self):
        failures = {
            f'{CRASHING} {{ fault = "abort" }}': "crashed: signal 6",
            f'{CRASHING} {{ fault = "exit" }}': "exited: ",
            f'{CRASHING} {{ fault = "hang" }}': "quarantined: .* did not answer",
            f'{HOSTILE}:hostile {{ mode = "hang-in-start" }}': "hangs: ",
            f'{HOSTILE}:hostile {{ mode = "throw" }}': "quarantined: .*out of ideas",
            f'{HOSTILE}:hostile {{ mode = "no-such-file" }}': "quarantined: .*invalid jobs",
            f'{HOSTILE}:hostile {{ mode = "useless" }}': "quarantined: .*not making progress",
        }
        done = self.compare("--output", "json", *SMALL, *failures, "tiered", check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("7 of 8 policies did not complete", done.stderr)
        *failed, last = json.loads(done.stdout)["policies"]
        for row, expected in zip(failed, failures.values()):
            self.assertRegex(row["failure"], f"^{expected}")
        self.assertGreater(last["write_amplification"], 1)

    def test_the_table_names_a_failure_and_rejected_jobs(self):
        text = self.compare(*SMALL, f'{CRASHING} {{ fault = "abort" }}',
                            f'{HOSTILE}:hostile {{ mode = "wrong-target" }}',
                            check=False).stdout
        self.assertRegex(text, r'\ncrashing \{ fault = "abort" \} +crashed\n')
        self.assertRegex(text, r"\nhostile .* +quarantined\n")
        self.assertRegex(text, r"\nhostile .*: quarantined: .*first because .*run")
        self.assertNotIn("compaction use", text)

    def test_bad_input_is_refused_before_any_trial(self):
        kept = self.folder / "node.toml"
        kept.write_text("kept")
        for arguments, cause in [
                (["leveled", "teired"], "teired.*tiered"),
                (["leveled", "tiered { fanut = 8 }"], "fanut.*fanout"),
                (["tiered { fanout = "], "tiered"),
                (["tiered:fanout=8"], r"NAME \{ OPTION = VALUE \}"),
                ([self.folder / "absent.so"], "absent.so"),
                ([BUILD / "tests/plugins/fickle/fickle.so"], "has no compaction policy"),
                (["--workload", "scans"], "overwrites, appends"),
                (["--size", "0B"], "--size"),
                (["--size", "4000TiB"], "may need .* free; choose another --dir"),
                (["--scale", 65], "1 to 64"),
                (["--duration", "0s"], "--duration"),
                (["--shard", "a"], "needs --backup"),
                (["--backup", self.folder, "--seed", 2], "exclude each other"),
                (["--backup", self.folder, "--scale", 2], "exclude each other"),
                (["--config", kept], "node.toml:1"),
                (["--plot", kept], r"\*\.svg"),
                (["--plot", self.folder / "absent/plot.svg"], "cannot write")]:
            done = self.compare(*arguments, check=False)
            self.assertNotEqual(done.returncode, 0, arguments)
            self.assertRegex(done.stderr, re.compile(cause, re.DOTALL))
            self.assertNotIn("kvctl: running", done.stderr)
        self.assertEqual(kept.read_text(), "kept")

    def test_a_disk_that_fills_up_is_not_blamed_on_a_policy(self):
        script = """mount -t tmpfs -o size=80m none "$0" || exit 99
                    "$@" --dir "$0" 2>&1 | { read -r _; cat /dev/zero > "$0/other"; cat; }
                    ls -A "$0" """
        done = subprocess.run(["unshare", "--mount", "sh", "-c", script, self.scratch,
                               BUILD / "bin/kvctl", "compaction", "compare", *map(str, SMALL)],
                              capture_output=True, text=True, timeout=PATIENCE_S)
        if done.returncode != 0:
            raise denied("mounts")
        self.assertIn("kvctl: no-space: ", done.stdout)
        self.assertNotIn("POLICY", done.stdout)
        self.assertTrue(done.stdout.endswith("\nother\n"), done.stdout)

    def test_a_signal_leaves_no_file_and_no_process(self):
        for ending in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            screen, device = pty.openpty()
            self.addCleanup(os.close, screen)
            process = subprocess.Popen(
                [BUILD / "bin/kvctl", "compaction", "compare", "--dir", self.scratch,
                 "--plot", self.scratch / "plot.svg", *["leveled"] * 20], stderr=device,
                start_new_session=True,
                preexec_fn=lambda ending=ending: signal.signal(ending, signal.SIG_DFL))
            self.addCleanup(process.kill)
            os.close(device)
            shown = b""
            while b"%" not in shown:
                shown += os.read(screen, 1000)
            self.assertIn(b"1/20 leveled [", shown)
            wait_until(lambda: find(self.scratch, "*.sst"), "the trial has flushed")
            children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
            # A child in another group would be stopped when it uses the terminal.
            self.assertEqual({os.getpgid(int(pid)) for pid in children}, {process.pid})
            (os.killpg if ending == signal.SIGINT else os.kill)(process.pid, ending)
            self.assertEqual(process.wait(PATIENCE_S), -ending)
            self.assertEqual(list(self.scratch.iterdir()), [])
            self.assertEqual([pid for pid in children if Path("/proc", pid).exists()], [])


class Defaults(ComparisonFieldTest):
    def test_the_default_causes_several_merges_under_every_policy(self):
        rows = self.rows()
        self.assertEqual(list(rows), SHIPPED)
        for row in rows.values():
            self.assertGreater(row["compactions"], 4)
            self.assertGreater(row["write_amplification"], 1.5)
