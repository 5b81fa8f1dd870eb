#!/usr/bin/env bash
# scripts/check-release on a checkout with planted results.   check_release_test.sh SOURCE_DIR
source "$(dirname "$0")/lib.sh"
cd "$checkout"
mkdir -p tests/{fuzz,checks/release}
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
calls_are() { [[ $(xargs <"$work/calls") == "$*" ]] || fail "the calls were $(xargs <"$work/calls")"; }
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

# A failure does not stop the check, and only the failed step runs again.
touch "$work/fails-one"
fails scripts/check-release fuzz
prints '^fuzz +failed .*1 of 2 steps passed; one: one has ended'
rm "$work/fails-one"
succeeds scripts/check-release fuzz
prints "^fuzz +passed +$(git rev-parse --short=8 HEAD)"
succeeds scripts/check-release fuzz
calls_are one two one

# A part that did not run is never a pass.
fails scripts/check-release programs asan redis-suite
prints '^programs +skipped .*no programs'
prints '^asan +skipped'
prints '^redis-suite +failed'
fails scripts/check-release --table
prints '^fuzz +passed'
prints '^packages +not run'
fails scripts/check-release mutants
fails scripts/check-release fuz
prints 'unknown part fuz'

# Both releases of Debian are checked.
fails scripts/check-release readme distributions
prints '^readme +failed .*debian-12: both 12; debian-13: both 13'
prints '^distributions +failed .*archive: archive; mixed: mixed'

# A result holds for one commit, and the oldest result is renewed first.
touch change
fails scripts/check-release fuzz
prints 'commit your changes'
commit
fails scripts/check-release --table fuzz
prints '^fuzz +outdated'
succeeds scripts/check-release fuzz
calls_are one two one two one

# A suite records each of its tests, and repeats only those that have not passed.
mkdir -p build/asan
cat >build/asan/CTestTestfile.cmake <<END
add_test(slow false)
set_tests_properties(slow PROPERTIES LABELS release)
add_test("good test" sh -c "echo good >>$work/calls")
add_test("bad test" sh -c "echo bad >>$work/calls; echo a leak; false")
END
write_script scripts/test "shift; ctest --test-dir build/asan --output-junit junit.xml -LE release \"\$@\""
commit
rm "$work/calls"
fails scripts/check-release asan
prints '^asan +failed +[0-9a-f]{8} +0 h .*2 of 3 steps passed; bad test: a leak'
fails scripts/check-release asan
calls_are good bad bad

# The end of the given time stops a step, which has not failed.
fails scripts/check-release --minutes 0.05 soak
prints '^soak +not run'
await child_has_ended
rm -f "$work/child" "$work/cleaned"

# An interruption and the time limit both end a step's processes, after they have cleaned up.
scripts/check-release soak >"$work/out" &
await test -s "$work/child"
kill $!
if wait $!; then fail "an interrupted check succeeded"; fi
prints '^soak +not run'
[[ -e $work/cleaned ]] || fail "the step was killed while it cleaned up"
await child_has_ended
KVHOST_STEP_SECONDS=1 fails scripts/check-release soak
prints '^soak +failed .*not finished after 1 s'
await child_has_ended

# The same holds for an interruption that arrives while the step is being started.
rm -rf "$work/child" "$work/cleaned" build/check-release
fails python3 -c '
import os, runpy, signal, subprocess, sys, time
child = sys.argv.pop()
sys.path.insert(0, "scripts")
class InterruptedStart(subprocess.Popen):
    def __init__(self, command, **options):
        super().__init__(command, **options)
        if command == "scripts/soak 30":
            deadline = time.monotonic() + 60
            while not os.path.exists(child) and time.monotonic() < deadline:
                time.sleep(0.1)
            signal.raise_signal(signal.SIGTERM)
subprocess.Popen = InterruptedStart
runpy.run_path("scripts/check-release", run_name="__main__")' soak "$work/child"
prints '^soak +not run'
[[ -e $work/cleaned ]] || fail "a step that was being started outlived the check"
await child_has_ended
