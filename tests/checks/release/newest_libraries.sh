#!/usr/bin/env bash
# Builds a node with conda-forge's newest compiler and libraries, which is roughly what Fedora, Arch
# and the next Ubuntu have, and runs it. Only Lua and Go come from the system, because conda-forge
# has no C++ build of Lua 5.1 and no sources of etcd.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

if ! command -v micromamba >/dev/null; then
  echo "SKIPPED: install micromamba"
  exit 77
fi
"$root/scripts/install-deps" --all-plugins curl redis-tools
work=$root/build/newest
prefix=$work/prefix
if [[ ! -d $prefix/conda-meta ]]; then
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
    gxx_linux-64 'sysroot_linux-64>=2.34' libboost-devel spdlog fmt tomlplusplus prometheus-cpp lz4-c zstd xxhash \
    openssl libsodium libhiredis libnghttp2 libprotobuf zlib pkgconf
else
  micromamba update --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge --all
fi
micromamba list --prefix "$prefix" | grep -E 'gxx_|boost-devel|spdlog|toml|prometheus|nghttp2|protobuf|openssl'

compiler=$prefix/bin/$(uname -m)-conda-linux-gnu
system=$(uname -m)-linux-gnu
# Debian 12's pkgconf takes many minutes to resolve the libraries that a recent protobuf requires.
export PKG_CONFIG=$prefix/bin/pkgconf PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig:/usr/lib/$system/pkgconfig
# The build type None compiles without optimization, which is three times as fast.
cmake -S "$root" -B "$work/build" -G Ninja -DCMAKE_BUILD_TYPE=None -DKVHOST_BUILD_TESTS=OFF \
  -DCMAKE_C_COMPILER="$compiler-gcc" -DCMAKE_CXX_COMPILER="$compiler-g++" -DCMAKE_PREFIX_PATH="$prefix" \
  -DCMAKE_{C,CXX}_FLAGS="--sysroot=/ -isystem $prefix/include -idirafter /usr/include/$system -B/usr/lib/$system" \
  -DCMAKE_{EXE,MODULE,SHARED}_LINKER_FLAGS="-L$prefix/lib -Wl,-rpath,$prefix/lib -L/usr/lib/$system" >/dev/null
cmake --build "$work/build" -j "$jobs" --target kvhost_node -- -k 0

data=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$data"' EXIT
host=127.89.0.1
cat >"$data/node.toml" <<END
node.data_dir = "$data/data"
history.retention = "1h"
metrics.options.listen = "$host:12112"
replication = { plugin = "raft", options.listen = "$host:20001" }
transport = [{ plugin = "tcp", options.listen = "$host:19090" }, { plugin = "http", options.listen = "$host:18080" },
             { plugin = "resp", options.listen = "$host:16380" }, { plugin = "etcd", options.listen = "$host:12379" }]
END
"$work/build/bin/kvhost" --config "$data/node.toml" &
node=$!
export KVCTL_ENDPOINT=$host:19090
get() { curl --silent --show-error --fail --max-time 30 --noproxy '*' "$@"; }
get --retry 60 --retry-delay 1 --retry-all-errors "http://$host:12379/readyz"
"$work/build/bin/kvctl" put apple red
"$work/build/bin/kvctl" flush
get "http://$host:18080/v1/raw/apple" | grep -x red
redis-cli -h "$host" -p 16380 EVAL 'return redis.call("GET", KEYS[1])' 1 apple | grep -x red
for version in --http1.1 --http2-prior-knowledge; do
  get "$version" "http://$host:12379/v3/kv/range" --data '{"key": "YXBwbGU="}' | grep cmVk
done
get "http://$host:12112/metrics" | grep kvhost_build_info
kill "$node"
wait "$node"
