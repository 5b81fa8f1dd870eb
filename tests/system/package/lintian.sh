#!/usr/bin/env bash
# Packages a build, and checks the packages with lintian and for the licenses of what is compiled in.
#   lintian.sh BUILD
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
if ! command -v lintian >/dev/null; then
  echo "SKIPPED: lintian is not installed; run scripts/install-test-tools"
  exit 77
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
KVHOST_PACKAGE_BUILD=$1 "$here/../../../scripts/package" --debian "$work"
lintian --allow-root --fail-on error,warning "$work"/*.deb

dpkg-deb --extract "$work"/kvhost_*.deb "$work/root"
manual=$work/root/usr/share/doc/kvhost
python3 "$here/../../checks/manual/check_links.py" "$manual"
licenses=('libboost1.[0-9]*-dev:BSL' libtomlplusplus-dev:MIT)
if [[ -e $work/root/usr/lib/kvhost/plugins/replication-raft.so ]]; then
  licenses+=(golang-etcd-server-dev:Apache golang-go.uber-zap-dev:Uber 'golang-1.[0-9]*-src:Go Authors')
fi
for license in "${licenses[@]}"; do
  package=$(grep -oP "^  \K${license%:*}(?= )" "$manual/copyright")
  zgrep --count "${license#*:}" "$manual/third-party/$package.gz"
done
