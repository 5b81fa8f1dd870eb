#!/usr/bin/env bash
# Runs Redis's own test suite against the dev build. The suite comes from Debian 13's source package,
# because Debian 12's cannot test RESP3. Arguments go to tests/system/resp/redis_suite.py.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

"$root/scripts/install-deps" tcl
suite=$root/build/tools/redis-suite
if [[ ! -e $suite/complete ]]; then
  rm -rf "$suite"
  mkdir -p "$suite/lists/partial"
  # The source packages get lists of their own, so that the system's sources stay as they are.
  echo 'deb-src http://deb.debian.org/debian trixie main' >"$suite/sources.list"
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$suite/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$suite/lists" -o "Dir::Cache=$suite")
  if ! (cd "$suite" && "${apt[@]}" update && "${apt[@]}" source --download-only --tar-only redis); then
    echo "SKIPPED: cannot download Debian's source package redis"
    exit 77
  fi
  tar -x -f "$suite"/redis_*.orig.tar.* -C "$suite" --strip-components=1
  touch "$suite/complete"
fi
build dev
exec /usr/bin/python3 -B "$root/tests/system/resp/redis_suite.py" "$suite" "$root/build/dev" "$@"
