#!/usr/bin/env bash
# tests/Quick.cmake selects every unit, model and end-to-end test, and a system test of each area.
#   quick_areas_test.sh SOURCE_DIR BUILD_DIR
source "$(dirname "$0")/lib.sh"
tests=$2/tests
regex=$(<"$tests/quick.regex")
cd "$1/tests"

# list FOLDER [ctest argument…]
list() { succeeds ctest --test-dir "$tests/$1" --show-only "${@:2}"; }

for file in {unit/*,model,system/node/e2e}/CMakeLists.txt; do
  list "${file%/*}" -E "$regex"
  prints '^Total Tests: 0$'
done
for file in system/*/CMakeLists.txt; do
  folder=${file%/*}
  # This test combines the other areas, takes minutes, and needs an earlier release.
  if [[ $folder == system/combination ]]; then continue; fi
  # A folder whose tests this build lacks is reported as a skip of its own.
  list "$folder" -E ': all tests$'
  if grep -q '^Total Tests: 0$' "$work/out"; then continue; fi
  list "$folder" -R "$regex"
  grep -q '^Total Tests: [1-9]' "$work/out" || fail "tests/Quick.cmake selects no test of $folder"
done
