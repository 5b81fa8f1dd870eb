#!/usr/bin/env bash
# scripts/test and .ci/run on a project with planted skips and failures.   skips_test.sh SOURCE_DIR
source "$(dirname "$0")/lib.sh"
cp -R "$1"/{.ci,CMakePresets.json} "$checkout/"
cd "$checkout"
unset KVHOST_STAGE_TIMES KVHOST_RELEASES
write_script scripts/lint :
write_script scripts/install-deps :
write_script scripts/build 'echo "the node was built"'
write_script scripts/install-test-tools 'echo "all tools were installed"'
write_script scripts/build-releases 'echo "the releases were built: $*"'

cp "$1"/tests/{Skips.cmake,system/harness/run.py} .
cat >planted.py <<'END'
import unittest
class Empty(unittest.TestCase):
    pass
class Skips(unittest.TestCase):
    def test_one(self): pass
    def test_two(self): self.skipTest("a module is missing")
class Fails(Skips):
    def test_three(self): self.fail()
END
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.25)
project(planted NONE)
enable_testing()
include(Skips.cmake)
function(plant name command)
  add_test(NAME ${name} COMMAND sh -c "${command}" WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endfunction()
plant(passes true)
kvhost_add_skipped_test(tool "a tool is missing")
plant(kernel "echo 'SKIPPED: [kernel] no cgroups' && exit 77")
plant(prose "echo 'SKIPPED: the kernel has no cgroups' && exit 77")
plant(both "echo 'SKIPPED: [kernel] no cgroups' && echo 'SKIPPED: no strace' && exit 77")
plant(buried "seq 9999 && echo 'SKIPPED: one part' && seq 9999")
plant(fails "echo 'SKIPPED: [kernel] no cgroups' && exit 1")
plant(unexplained "exit 77")
plant(slow true)
plant(moved "sleep 1 && echo $KVHOST_RELEASES | grep -q 'all --list'")
set_tests_properties(moved PROPERTIES LABELS "process;gate")
kvhost_add_skipped_test(conda "a program is missing")
set_tests_properties(slow conda PROPERTIES LABELS "process;release")
set_tests_properties(passes PROPERTIES LABELS released)
add_custom_target(kvhost_quick_tests COMMAND echo "built the selection")
add_custom_target(kvhost_in_process_tests COMMAND echo "built the unit tests")
file(WRITE ${PROJECT_BINARY_DIR}/tests/in_process.regex "^passes$")
add_custom_target(others ALL COMMAND echo "built everything")
file(WRITE ${PROJECT_BINARY_DIR}/tests/quick.regex "$ENV{QUICK}")
add_test(NAME absent COMMAND /nonexistent)
foreach(class Empty Skips Fails)
  plant(${class} "python3 run.py planted.${class}")
endforeach()
END

ends_with() { [[ $(tail -n 1 "$work/out") == "$1" ]] || fail "the last line is not '$1'"; }

# Without arguments, only the selection is built and run, in the release build.
QUICK='^passes$' succeeds scripts/test
prints 'the node was built'
prints '^built the selection'
does_not_print 'built everything|all tools'
prints '^1 passed, 0 failed, 0 skipped$'
prints 'scripts/test --all adds'
[[ $(ls build) == release ]] || fail "there is another build than the release build"
QUICK='^fails$' fails scripts/test
fails scripts/test --all
prints '^built everything'
ends_with '1 passed, 6 failed, 6 skipped'

succeeds scripts/test -R '^(passes|tool|Skips)$'
prints '^Skipped \(1\): a tool is missing$'
prints '^Skipped \(1\): a module is missing$'
does_not_print 'the releases were built'
ends_with '1 passed, 0 failed, 2 skipped'

# CI accepts a skip only if each of its reasons has the marker.
succeeds .ci/run -R '^(passes|kernel)$'
prints 'the releases were built: --previous$'
for stage in lint tools releases build tests; do prints "^stage $stage +[0-9]+ s, +[0-9]+ s of CPU"; done
ends_with '1 passed, 0 failed, 1 skipped'
for test in tool prose both buried Skips; do
  fails .ci/run -R "^(passes|$test)$"
  prints 'CI allows only'
  ends_with '1 passed, 0 failed, 1 skipped'
done

# Only the release check runs the tests with the label release, and it accepts no skip either.
succeeds .ci/run -R '^(passes|slow|conda)$'
ends_with '1 passed, 0 failed, 0 skipped'
succeeds scripts/test --release -R '^(tool|slow)$'
ends_with '1 passed, 0 failed, 0 skipped'
fails scripts/test --release
ends_with '1 passed, 0 failed, 1 skipped'

# A test with the label gate leaves the landing tier, and runs with all releases.
succeeds .ci/run -R '^(passes|moved)$'
ends_with '1 passed, 0 failed, 0 skipped'
succeeds scripts/test --gate
prints 'the releases were built: --all$'
prints 'Test +#[0-9]+: moved'
ends_with '1 passed, 0 failed, 0 skipped'
succeeds scripts/test --full -R '^(passes|moved|slow)$'
ends_with '2 passed, 0 failed, 0 skipped'
grep -A 1 '^The slowest tests' "$work/out" | grep -qE '^ +[1-9][0-9]* s  moved$' || fail "moved is not the slowest"

# --in-process and --system divide the tests between them.
succeeds scripts/test --all --in-process
prints '^built the unit tests'
does_not_print 'built everything'
ends_with '1 passed, 0 failed, 0 skipped'
fails scripts/test --all --system
ends_with '0 passed, 6 failed, 6 skipped'

for test in fails unexplained absent Empty Fails; do
  fails scripts/test -R "^(passes|kernel|$test)$"
  ends_with '1 passed, 1 failed, 1 skipped'
done
fails scripts/test -R nothing
