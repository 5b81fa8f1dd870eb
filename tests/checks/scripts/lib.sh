# shellcheck shell=bash
# Shared by the tests of the scripts: sourced, not run.
#   $1 the source directory, whose scripts are copied to $checkout
set -euo pipefail

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
checkout=$work/checkout
mkdir "$checkout" "$work/mocks"
cp -R "$1/scripts" "$checkout/"
PATH=$work/mocks:$PATH

fail() {
  cat "$work/out" >&2
  echo "FAILED: $*" >&2
  exit 1
}

# write_script PATH COMMANDS
write_script() {
  printf '#!/bin/sh\n%s\n' "$2" >"$1"
  chmod +x "$1"
}

# These run a command and keep its output for `prints` and `does_not_print`.
succeeds() { "$@" >"$work/out" 2>&1 || fail "$* failed"; }
fails() { if "$@" >"$work/out" 2>&1; then fail "$* succeeded"; fi; }

prints() { grep -qE -- "$1" "$work/out" || fail "the output lacks '$1'"; }
does_not_print() { if grep -qE -- "$1" "$work/out"; then fail "the output has '$1'"; fi; }
