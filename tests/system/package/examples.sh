#!/usr/bin/env bash
# The examples build and pass their tests on the package.   examples.sh PREFIX CXX_COMPILER EXAMPLES_DIR
source "$(dirname "$0")/lib.sh"
build_and_test "$3"

# The examples that need a node.
cat >"$work/node.toml" <<END
node.data_dir = "$work/data"
metrics.plugin = "none"
transport = [{ plugin = "tcp", options.listen = "127.0.0.1:0" }]
END
rust_plugin=$work/build/service-rust/release/libkey_count.so
if [[ -e $rust_plugin ]]; then
  printf 'node.plugin_path = ["%s"]\nservice = [{ plugin = "key-count" }]\n' "${rust_plugin%/*}" >>"$work/node.toml"
fi
start_background_node "$work/node.toml"
kvctl put config/a 1
"$work/build/client-mirror/mirror" "$KVCTL_ENDPOINT" config/ >"$work/mirror" &
wait_for_text "$work/mirror" '^config/a=1 at'
kvctl put config/b 2
kvctl delete config/a
wait_for_text "$work/mirror" '^config/b=2 at'
if [[ -e $rust_plugin ]]; then
  [[ $(kvctl service key-count total) == "keys: 1" ]] || fail "the Rust service does not count one key"
else
  skip "cargo is not installed, so the Rust example was not built"
fi
