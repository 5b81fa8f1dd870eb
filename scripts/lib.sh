# Shared by the scripts: sourced, not run.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
jobs=$(nproc)

# Cached objects are good in every checkout, build directory and locale.
export CCACHE_BASEDIR="$root"
export CCACHE_NOHASHDIR=1
export CCACHE_SLOPPINESS=pch_defines,time_macros,locale

# configure PRESET [cmake argument…]: prints nothing unless it fails.
configure() {
  local output
  output=$(cmake -S "$root" --preset "$@" 2>&1) || {
    echo "$output" >&2
    return 1
  }
}

# build PRESET [target…]
build() {
  local preset=$1
  shift
  configure "$preset"
  cmake --build "$root/build/$preset" -j "$jobs" ${@:+--target "$@"}
}
