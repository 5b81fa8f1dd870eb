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
  configure "$preset" || return
  cmake --build "$root/build/$preset" -j "$jobs" ${@:+--target "$@"}
}

# stage NAME COMMAND…: runs the command, prints its times, and adds that line to KVHOST_STAGE_TIMES.
stage() {
  local TIMEFORMAT='%0R %0U %0S' file wall user system line code=0
  file=$(mktemp)
  { time "${@:2}" 2>&3 3>&-; } 3>&2 2>"$file" || code=$?
  read -r wall user system < <(tail -n 1 "$file")
  rm "$file"
  printf -v line 'stage %-8s %5d s, %5d s of CPU time\n' "$1" "$wall" "$((user + system))"
  printf %s "$line" >&2
  export KVHOST_STAGE_TIMES+=$line
  return "$code"
}
