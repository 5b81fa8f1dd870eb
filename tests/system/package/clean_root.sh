#!/usr/bin/env bash
# Installs, uses, upgrades and removes the Debian packages in a new root of this machine's release,
# without build tools. It needs root and a Debian mirror, and takes minutes, so ctest does not run it.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/debian_root.sh"
new_root "$(cut -d . -f 1 /etc/debian_version)" "$work/root"

KVHOST_PACKAGE_REVISION=1 "$root/scripts/package" --debian "$work/root/old" 2>/dev/null
KVHOST_PACKAGE_REVISION=2 "$root/scripts/package" --debian "$work/root/new" 2>/dev/null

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
  /usr/share/doc/kvhost/operating/INSTALL.md /usr/share/kvhost/monitoring/alerts.yml \
  /usr/share/kvhost/kubernetes/kvhost.yaml /usr/share/common-licenses/Apache-2.0
kvhost --list-plugins | grep raft

# As in the unit, everything is read-only except the state and log directories and /tmp.
as_service() {
  exec unshare --mount sh -ec 'for folder in /var/lib/kvhost /var/log/kvhost /tmp; do
      mount --bind $folder $folder
    done
    mount -o remount,bind,ro /
    cd /var/lib/kvhost
    umask 077
    exec setpriv --reuid kvhost --regid kvhost --clear-groups --no-new-privs "$@"' sh "$@"
}
start() {
  as_service kvhost --config /etc/kvhost/node.toml &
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

dpkg --purge kvhost-dev kvhost
test ! -e /etc/kvhost -a -e /var/lib/kvhost/data/CURRENT
dpkg -i /old/kvhost_*.deb

# A secure node, installed with the command that kvctl init prints.
rm -r /var/lib/kvhost/data
kvctl init /root/secure --package | tee /root/steps
eval "$(sed -n 's/^  sudo install /install /p; /^  export /p' /root/steps)"
(as_service kvhost --config /etc/kvhost/node.toml --check-config)
if (as_service touch /etc/kvhost/data); then exit 1; fi
start
kvctl put pear green
if KVCTL_TOKEN=wrong kvctl get pear; then exit 1; fi
kvctl checkpoint first
kvctl user add reader --role root --file /etc/kvhost/users.toml >/root/reader.token
stop
dpkg -i /new/kvhost_*.deb
start
test "$(KVCTL_TOKEN=$(cat /root/reader.token) kvctl get pear)" = green
kvctl doctor
stop
test -s /var/log/kvhost/audit.jsonl -a -d /var/lib/kvhost/backups/first

dpkg --remove kvhost
test ! -e /usr/bin/kvhost -a ! -e /usr/lib/kvhost -a -e /etc/kvhost/node.toml
dpkg --purge kvhost
test ! -e /etc/kvhost/node.toml -a -e /var/lib/kvhost/data/CURRENT
STEPS
# The root must be a mount point, so that it can be made read-only.
# shellcheck disable=SC2016 # The inner shell expands this.
unshare --mount --net --pid --fork --kill-child \
  sh -c 'mount --bind "$1" "$1" && exec chroot "$1" bash /steps.sh' sh "$work/root"
echo "clean_root: passed"
