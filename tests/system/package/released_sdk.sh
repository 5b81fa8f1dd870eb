#!/usr/bin/env bash
# The examples of a release, built against that release's SDK, run in today's node.
#   released_sdk.sh PREFIX CXX_COMPILER REPOSITORY COMMIT
# shellcheck disable=SC1091,SC2154
source "$(dirname "$0")/lib.sh"

if ! git -C "$3" archive "$4" sdk/include examples 2>/dev/null | tar -x -C "$work" 2>/dev/null; then
  echo "SKIPPED: this copy of the source does not have the commit $4"
  exit 0
fi
mkdir "$work/plugins"
# The first -I wins over that of the installed headers.
for source in transport-finger/finger replication-journaled/journaled exporter-statsd/statsd; do
  build_plugin "$work/examples/$source.cpp" "$work/plugins/${source#*/}.so" "$compiler" -I"$work/sdk/include" -pthread
done
cc -std=c11 -shared -fPIC -I"$work/sdk/include" "$work/examples/compaction-flat-c/flat.c" -o "$work/plugins/flat.so"

cat >"$work/node.toml" <<END
node = { data_dir = "$work/data", plugin_path = ["$work/plugins"] }
compaction = { plugin = "flat", options = { runs = 1, merge = 2 } }
replication.plugin = "journaled"
metrics = { plugin = "statsd", options.interval = "1h" }
transport = [{ plugin = "tcp", options.listen = "127.0.0.1:0" }, { plugin = "finger", options.listen = "127.0.0.1:0" }]
END
start_background_node "$work/node.toml"
for value in green red; do
  kvctl put apple "$value"
  kvctl flush
done
finger=$(sed -n 's/^finger listens on //p' "$work/node.log")
exec 3<>"/dev/tcp/${finger%:*}/${finger##*:}"
printf 'apple\r\n' >&3
[[ $(timeout 60 cat <&3) == red* ]] || fail "the transport does not return the value"
[[ $(kvctl plugin list | grep -c "loaded .*$work/plugins") == 4 ]] || { kvctl plugin list; fail "four plugins must be loaded"; }
