#!/usr/bin/env bash
# Runs one of the README's two commands on a clone of HEAD in a new minimal Debian 12 root.
#   fresh_debian.sh run     ./scripts/run, and a put and a get on the node that it starts
#   fresh_debian.sh test    ./scripts/test
set -euo pipefail

if [[ ${1:-} != run && ${1:-} != test ]]; then
  echo "usage: fresh_debian.sh run|test" >&2
  exit 2
fi
if [[ $EUID -ne 0 ]]; then
  echo "SKIPPED: a new Debian root needs root privileges"
  exit 77
fi
source "$(dirname "${BASH_SOURCE[0]}")/../../system/package/debian_root.sh"
cp --parents -r /etc/hosts /usr/local/share/ca-certificates "$work/root/" 2>/dev/null || true
git clone --quiet --no-hardlinks "$root" "$work/root/kvhost"

cat >"$work/root/run.sh" <<'STEPS'
./scripts/run &
until bin/kvctl health 2>/dev/null; do kill -0 $!; sleep 1; done
bin/kvctl put greeting hello
test "$(bin/kvctl get greeting)" = hello
kill $!
wait $!
echo "./scripts/run served a put and a get after $SECONDS s"
STEPS
echo ./scripts/test >"$work/root/test.sh"

# The root replaces / instead of being a chroot, because some tests create namespaces. Of the
# environment, only the proxies remain.
mapfile -t proxies < <(env | grep -iE '^(https?|no)_proxy=')
# shellcheck disable=SC2016 # The inner shell expands this.
unshare --mount --pid --fork --kill-child sh -ec '
  mount --bind "$1" "$1" && cd "$1" && shift
  mount -t proc proc proc && mount --rbind /dev dev && mount --rbind /sys sys
  pivot_root . mnt && umount --lazy /mnt && cd /kvhost && exec env -i "$@"' sh "$work/root" \
  "${proxies[@]}" HOME=/root PATH=/usr/sbin:/usr/bin bash -e "/$1.sh"
