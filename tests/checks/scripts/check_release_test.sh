#!/usr/bin/env bash
# scripts/check-release on a checkout with planted results.   check_release_test.sh SOURCE_DIR
source "$(dirname "$0")/lib.sh"
cd "$checkout"
mkdir -p docs kvctl/templates tests/{fuzz,checks/{mutants,release}}
results=tests/checks/results.tsv
touch tests/fuzz/{one,two}_fuzz.cpp
printf '%s\n' /build/ __pycache__ >.gitignore
write_script scripts/fuzz "echo \$2 >>$work/calls; echo \$2 has ended; test ! -e $work/fails-\$2"
write_script scripts/soak "trap 'sleep 1; touch $work/cleaned' TERM; sleep 600 & echo \$! >$work/child; wait"
write_script scripts/test 'echo "0 passed, 0 failed, 3 skipped"'
write_script tests/checks/release/programs.sh 'echo "SKIPPED: no programs"; exit 77'
write_script tests/checks/release/redis_suite.sh 'exit 77'
write_script tests/checks/release/fresh_debian.sh 'echo "$*"; exit 1'
write_script tests/checks/release/distributions.sh 'echo "$*"; exit 1'
commit() { git add -A && git -c user.name=test -c user.email=test@example.org commit -qm test; }
# Compares the sorted calls since the last comparison.
calls_are() {
  [[ $(sort "$work/calls" | xargs) == "$*" ]] || fail "the calls were $(xargs <"$work/calls")"
  : >"$work/calls"
}
child_has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$(cat "$work/child")/status"; }
await() {
  for _ in $(seq 600); do
    if "$@"; then return; fi
    sleep 0.1
  done
  fail "timed out waiting for $*"
}
git init -q
commit

# A failure does not stop the check. It stands until the user asks for another attempt.
touch "$work/fails-one"
fails scripts/check-release fuzz
prints '^fuzz +gate +failed .*1 of 2 steps passed; one: one has ended'
rm "$work/fails-one"
fails scripts/check-release fuzz
prints 'with --repeat-failed'
calls_are one two
succeeds scripts/check-release fuzz --repeat-failed
prints "^fuzz +gate +passed +$(git rev-parse --short=10 HEAD) +20[0-9-]{8} "
grep -q $'^fuzz\tone\tpassed\t.*after a failure' "$results" || fail "the failure is forgotten"
calls_are one

# A part that did not run is never a pass.
fails scripts/check-release programs asan redis-suite
prints '^programs +gate +skipped .*no programs'
prints '^asan +slices +skipped'
prints '^redis-suite +slices +failed'
fails scripts/check-release --table
prints '^fuzz +gate +passed'
prints '^packages +gate +not run'
fails scripts/check-release mutants
fails scripts/check-release fuz
prints 'unknown part fuz'

# Both releases of Debian are checked.
fails scripts/check-release readme distributions
prints '^readme +slices +failed .*debian-12: both 12; debian-13: both 13'
prints '^distributions +slices +failed .*archive: archive; mixed: mixed'

# The committed results outlast the build directory, and a change to the docs voids only the manual's.
write_script scripts/test 'echo "3 passed, 0 failed, 1 skipped"'
commit
succeeds scripts/check-release fuzz manual tests
prints '^tests +gate +passed .*3 of 3 steps passed; 3 of their tests skipped'
calls_are one two
commit
rm -r build
succeeds scripts/check-release fuzz manual tests
calls_are
touch docs/page.md CHANGELOG.md tests/README.md
commit
fails scripts/check-release --table fuzz manual
prints '^fuzz +gate +passed'
prints '^manual +gate +outdated'

# Any other change voids every result, and an uncommitted one is refused.
touch kvctl/templates/README.md
fails scripts/check-release fuzz
prints 'commit your changes'
fails scripts/check-release --table fuzz
prints 'uncommitted changes'
commit
fails scripts/check-release --table fuzz
prints '^fuzz +gate +outdated'
write_script scripts/lint 'touch edited'
commit
fails scripts/check-release lint
rm edited
fails scripts/check-release --table lint
prints '^lint +gate +not run'

# The parts take turns, the cheapest first, also across runs. Each begins with its stalest step.
touch tests/checks/mutants/{a,b,c}.patch
write_script scripts/test "echo \$2 >>$work/calls"
write_script tests/checks/release/redis_suite.sh "echo suite\$1 >>$work/calls"
write_script tests/checks/release/scale.sh "echo scale >>$work/calls; kill \$(cat $work/check); sleep 600"
commit
printf 'mutants\ta\tpassed\told\told\t2001-01-01T00:00:00Z\t1\t-\n' >>"$results"
fails sh -c "echo \$\$ >$work/check; exec scripts/check-release scale mutants redis-suite"
[[ $(xargs <"$work/calls") == "suite b scale" ]] || fail "the first turn was $(xargs <"$work/calls")"
rm "$work/calls"
succeeds scripts/check-release mutants redis-suite
[[ $(xargs <"$work/calls") == "suite--resp3 c a" ]] || fail "the next turns were $(xargs <"$work/calls")"
rm "$work/calls"

# A step that is known to be longer than the slice does not use up the time of the others.
write_script tests/checks/release/scale.sh "echo scale >>$work/calls"
commit
sed -i /^redis-suite/d "$results"
printf 'redis-suite\tresp%d\tpassed\told\told\t2001-01-01T00:00:00Z\t9999\t-\n' 2 3 >>"$results"
succeeds scripts/check-release --minutes 10 redis-suite scale
[[ $(xargs <"$work/calls") == "scale suite suite--resp3" ]] || fail "the order was $(xargs <"$work/calls")"

# The shares of a suite run each test once. A failure names its test, and no path of the machine.
mkdir -p build/asan
for number in {1..30}; do echo "add_test(test$number sh -c \"echo $number >>$work/calls; test $number != 7\")"; done \
  >build/asan/CTestTestfile.cmake
printf '%s\n' 'add_test(slow false)' 'set_tests_properties(slow PROPERTIES LABELS release)' |
  sed -i '2r /dev/stdin' build/asan/CTestTestfile.cmake
write_script scripts/test "shift; ctest --test-dir build/asan --output-junit junit.xml -LE release \"\$@\"
exec scripts/test_report.py build/asan/junit.xml"
write_script scripts/lint "echo see $checkout/build/log and $work/file; false"
commit
rm "$work/calls"
fails scripts/check-release asan lint
prints '^asan +slices +failed .*23 of 24 steps passed; 7-of-24: 0 passed, 1 failed, 0 skipped: test7$'
prints '^lint +gate +failed .*: see build/log and file$'
calls_are "$(printf '%s\n' {1..30} | sort | xargs)"

# The gate consists of its own parts, and the packages of a release need it.
fails scripts/check-release --gate --table
for part in lint tests manual fuzz tsan soak healing network-faults programs packages; do prints "^$part +gate"; done
does_not_print slices
fails scripts/package --release
prints 'has not passed the gate'

# A line that is not a result is reported, and not dropped.
echo '<<<<<<< ours' >>"$results"
fails scripts/check-release --table
prints 'results.tsv:[0-9]+ is not a result'
sed -i '$d' "$results"

# If a merge leaves two results of the same sources, the failure counts, in either order.
pass=$(grep ^lint "$results" | sed 's/\tfailed\t/\tpassed\t/; s/\t2[0-9]\{3\}-/\t2999-/')
for place in 1a "\$a"; do
  sed -i "$place $pass" "$results"
  fails scripts/check-release --table lint
  prints '^lint +gate +failed'
done

# An edit of the docs during a step does not cost its result.
write_script scripts/lint 'echo edited >docs/page.md'
commit
succeeds scripts/check-release lint
commit

# No second check starts while a step runs, even if the step's own check has been killed.
scripts/check-release soak >"$work/out" &
await test -s "$work/child"
kill -KILL $!
fails scripts/check-release lint
prints 'another check or one of its steps runs'
kill "$(cat "$work/child")"
await scripts/check-release lint >/dev/null
rm "$work/child"

# The end of the given time stops a step, which has not failed.
fails scripts/check-release --minutes 0.05 soak
prints '^soak +gate +not run'
prints 'node did not finish'
await child_has_ended
fails scripts/check-release --minutes 0.05 soak scale
prints '^scale +slices +passed'
await child_has_ended
rm -f "$work/child" "$work/cleaned"

# An interruption and the time limit both end a step's processes, after they have cleaned up.
scripts/check-release soak >"$work/out" &
await test -s "$work/child"
kill $!
if wait $!; then fail "an interrupted check succeeded"; fi
prints '^soak +gate +not run'
[[ -e $work/cleaned ]] || fail "the step was killed while it cleaned up"
await child_has_ended
KVHOST_STEP_SECONDS=1 fails scripts/check-release soak
prints '^soak +gate +failed .*not finished after 1 s'
await child_has_ended

# The same holds for an interruption that arrives while the step is being started.
rm -rf "$work/child" "$work/cleaned" "$results"
fails python3 -c '
import os, runpy, signal, subprocess, sys, time
child = sys.argv.pop()
sys.path.insert(0, "scripts")
class InterruptedStart(subprocess.Popen):
    def __init__(self, command, **options):
        super().__init__(command, **options)
        if command == "scripts/soak 10":
            deadline = time.monotonic() + 60
            while not os.path.exists(child) and time.monotonic() < deadline:
                time.sleep(0.1)
            signal.raise_signal(signal.SIGTERM)
subprocess.Popen = InterruptedStart
runpy.run_path("scripts/check-release", run_name="__main__")' soak "$work/child"
prints '^soak +gate +not run'
[[ -e $work/cleaned ]] || fail "a step that was being started outlived the check"
await child_has_ended
