#!/usr/bin/env bash
# Runs the README's commands on a clone of HEAD in a new minimal Debian root, and prints their CPU
# times. A warning from CMake, the compiler or the linker is a failure.
#   fresh_debian.sh run [12|13]     ./scripts/run, and a put and a get on the node that it starts
#   fresh_debian.sh test [12|13]    ./scripts/test
#   fresh_debian.sh both [12|13]    one after the other
# KVHOST_ROOT_CCACHE names a compiler cache to start with. The times are then not those of a new user.
set -euo pipefail

commands=${1:-} release=${2:-12}
if [[ ! $commands =~ ^(run|test|both)$ || ! $release =~ ^1[23]$ ]]; then
  echo "usage: fresh_debian.sh run|test|both [12|13]" >&2
  exit 2
fi
source "$(dirname "${BASH_SOURCE[0]}")/../../system/package/debian_root.sh"
new_checkout "$release" "$work/root"
summary="Debian $release"
if [[ -n ${KVHOST_ROOT_CCACHE:-} ]]; then
  mkdir -p "$work/root/root/.cache"
  cp -a "$KVHOST_ROOT_CCACHE" "$work/root/root/.cache/ccache"
  summary+=" with a warm compiler cache"
fi

cat >"$work/root/run.sh" <<'STEPS'
./scripts/run >/node.log &
until grep -qs '^ready' /node.log; do kill -0 $!; sleep 1; done
bin/kvctl put greeting hello
test "$(bin/kvctl get greeting)" = hello
kill $!
wait $!
echo "./scripts/run served a put and a get after $SECONDS s"
STEPS
echo ./scripts/test >"$work/root/test.sh"

TIMEFORMAT='%0U %0S'
for command in ${commands/both/run test}; do
  { time in_root "$work/root" env -C /kvhost bash -e "/$command.sh" 2>&1 | tee -a "$work/log"; } 2>"$work/time"
  summary+=$(awk -v name="$command" '{ printf "; ./scripts/%s took %.1f CPU minutes", name, ($1 + $2) / 60 }' "$work/time")
done

# The scripts hide what CMake prints while it configures.
in_root "$work/root" cmake /kvhost/build/release >>"$work/log" 2>&1
if grep -E '^CMake .*Warning|(:[0-9]+|ld): warning: ' "$work/log"; then
  echo "$summary; the build has warnings"
  exit 1
fi
echo "$summary"
