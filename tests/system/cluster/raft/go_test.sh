#!/usr/bin/env bash
# Runs `go test -v`, and reports its skips to ctest.   go_test.sh COMMAND…
set -euo pipefail

output=$("$@" 2>&1) || {
  echo "$output"
  # The nodes' logs are long, so the failures are repeated at the end.
  grep -E '^ *(--- FAIL|panic:|[a-z_]+_test.go:)' <<<"$output" | grep -v fake_host_test.go || true
  exit 1
}
# The reason for a skip is on the line before the result.
awk '/^ok / { print }
  /^ *--- SKIP: / { sub(/^ +/, "", previous); print "SKIPPED: " $3 ", " previous; code = 77 }
  { previous = $0 }
  END { exit code }' <<<"$output"
