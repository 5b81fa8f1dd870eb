#!/usr/bin/env bash
# Installs, uses, upgrades and removes the Debian packages in a new Debian 12 root without build
# tools. It needs root and a Debian mirror, and takes a few minutes, so ctest does not run it.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

"$root/scripts/install-deps" --node debootstrap
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
# shellcheck disable=SC2016 # apt expands this.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | head -n 1)
debootstrap --variant=minbase bookworm "$work/root" "$mirror" >"$work/debootstrap.log"
cp -r /etc/apt/apt.conf.d/*[Pp]rox* "$work/root/etc/apt/apt.conf.d/" 2>/dev/null || true
KVHOST_PACKAGE_REVISION=1 "$root/scripts/package" "$work/root/old" 2>/dev/null
KVHOST_PACKAGE_REVISION=2 "$root/scripts/package" "$work/root/new" 2>/dev/null

export DEBIAN_FRONTEND=noninteractive
chroot "$work/root" apt-get update -qq
chroot "$work/root" sh -c 'apt-get install -y -qq --no-install-recommends /old/kvhost_*.deb iproute2 systemd' \
  >"$work/install.log" 2>&1 || { cat "$work/install.log"; exit 1; }

cat >"$work/root/steps.sh" <<'STEPS'
set -eux
mount -t proc proc /proc
ip link set lo up
for tool in cc c++ cmake make go; do
  if command -v "$tool"; then exit 1; fi
done
systemd-analyze verify --man=no /lib/systemd/system/kvhost.service
systemd-analyze security --offline=true --threshold=20 /lib/systemd/system/kvhost.service | tail -n 1
ls /usr/share/man/man1/kv{host,ctl}.1.gz /usr/share/bash-completion/completions/kvctl \
  /usr/share/doc/kvhost/INSTALL.md /usr/share/kvhost/monitoring/alerts.yml
kvhost --list-plugins | grep raft

start() {
  setpriv --reuid kvhost --regid kvhost --clear-groups kvhost --config /etc/kvhost/node.toml &
  timeout 30 sh -c 'until kvctl health 2>/dev/null; do sleep 0.2; done'
}
stop() { kill $!; wait $!; }

start
kvctl put apple red
test "$(kvctl get apple)" = red
echo '# changed by the operator' >>/etc/kvhost/node.toml
dpkg -i /new/kvhost_*.deb /new/kvhost-dev_*.deb
stop
start
test "$(kvctl get apple)" = red
grep 'changed by the operator' /etc/kvhost/node.toml
ls /usr/include/kvhost/plugin.hpp /usr/share/kvhost/examples
stop

dpkg --remove kvhost-dev kvhost
test ! -e /usr/bin/kvhost -a ! -e /usr/lib/kvhost -a -e /etc/kvhost/node.toml
dpkg --purge kvhost
test ! -e /etc/kvhost -a -e /var/lib/kvhost/data/CURRENT
STEPS
unshare --mount --net --pid --fork --kill-child chroot "$work/root" bash /steps.sh
echo "clean_root: passed"
