#!/usr/bin/env bash
# Plants an error for each type checker, and expects .ci/run to fail before the tests.
#   lint_types_test.sh SOURCE_DIR
source "$(dirname "$0")/lint_checkout.sh"
rm core/new.* raft/new.go
cp tests/untyped.py core/planted.py
printf 'function untyped(x) {}\n' >core/planted.js
for _ in first_run failures_are_not_cached; do
  fails .ci/run
  prints '^lint: failed: mypy$'
  prints '^lint: failed: tsc$'
  does_not_print 'old\.py:|tests/untyped.py|the tests ran'
done
