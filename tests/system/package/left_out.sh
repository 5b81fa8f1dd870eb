#!/usr/bin/env bash
# A build without Go and protoc says which plugins it lacks, and why.
#   left_out.sh PREFIX COMPILER SOURCE_DIR
source "$(dirname "$0")/lib.sh"

cmake -S "$3" -B "$work" -G Ninja -DCMAKE_CXX_COMPILER="$compiler" -DKVHOST_BUILD_TESTS=OFF \
  -DKVHOST_GO=OFF -DKVHOST_PROTOC=OFF >/dev/null
for target in all kvhost_node; do
  ninja -C "$work" -t commands "$target" >"$work/commands"
  [[ $(grep -c 'is left out' "$work/commands") == 2 ]] || fail "the target $target omits a plugin silently"
done
ninja -C "$work" kvhost_left_out >"$work/log"
grep '^The plugin replication-raft is left out, .* golang-go' "$work/log"
grep '^The plugin transport-etcd is left out, .* protobuf-compiler' "$work/log"
