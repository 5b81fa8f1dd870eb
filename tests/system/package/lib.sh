# Shared by the tests of the package: sourced, not run.
#   $1 the prefix that kvhost is installed in   $2 the C++ compiler
set -euo pipefail

prefix=$1
compiler=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export PATH=$prefix/bin:$PATH

# Most of these tests' time is compiling. The cache's place is fixed here, since a test may change HOME.
launcher=()
if command -v ccache >/dev/null; then
  launcher=(ccache)
  CCACHE_DIR=$(ccache --get-config cache_dir)
  export CCACHE_DIR CCACHE_BASEDIR=$work CCACHE_NOHASHDIR=1 CMAKE_CXX_COMPILER_LAUNCHER=ccache
fi

fail() {
  echo "FAILED: $*" >&2
  exit 1
}

# skip REASON: ends a test that could not run, or the rest of which could not.
skip() {
  echo "SKIPPED: $*"
  exit 77
}

# build_only SOURCE_DIR: configures against the prefix and builds, into $work/build
build_only() {
  cmake -S "$1" -B "$work/build" -DCMAKE_PREFIX_PATH="$prefix" -DCMAKE_CXX_COMPILER="$compiler" \
    -DCMAKE_BUILD_TYPE=Debug >"$work/log" 2>&1 || { cat "$work/log" >&2; fail "cannot be configured"; }
  cmake --build "$work/build" >"$work/log" 2>&1 || { cat "$work/log" >&2; fail "cannot be built"; }
}
# build_and_test SOURCE_DIR: and runs its ctest
build_and_test() {
  build_only "$1"
  ctest --test-dir "$work/build" --output-on-failure --no-tests=error
}

# build_plugin SOURCE OUTPUT COMMAND…: one file by the compiler's command, linked as kvhost_add_plugin does
build_plugin() {
  local source=$1 output=$2
  shift 2
  "${launcher[@]}" "$@" -std=c++20 -fPIC -fvisibility=hidden -I"$prefix/include" -c "$source" -o "$output.o"
  "$@" -shared -Wl,--version-script="$prefix/share/kvhost/plugin.version" \
    -Wl,-z,defs -Wl,-z,now "$output.o" -o "$output"
}

# wait_for_text FILE PATTERN
wait_for_text() {
  for _ in $(seq 600); do
    grep -q "$2" "$1" && return
    sleep 0.1
  done
  cat "$1" >&2
  fail "$1 does not contain $2"
}

# start_background_node CONFIG: sets KVCTL_ENDPOINT. All background jobs end with the test.
start_background_node() {
  trap 'kill -9 $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT
  kvhost --config "$1" >"$work/node.log" 2>&1 &
  wait_for_text "$work/node.log" '^ready'
  KVCTL_ENDPOINT=$(sed -n 's/^tcp listens on //p' "$work/node.log")
  export KVCTL_ENDPOINT
}
