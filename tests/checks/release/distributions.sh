#!/usr/bin/env bash
# Runs archive_cluster.sh in a minimal Debian 13 root.
#   distributions.sh archive    all nodes come from the archive that Debian 12 builds
#   distributions.sh mixed      the nodes come from Debian 12 (etcd 3.4) and Debian 13 (etcd 3.5)
# Each archive is built from HEAD in a new root, and kept in build/check-release for the other step.
# KVHOST_ARCHIVES names a directory that has them already, in the subdirectories 12 and 13.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")

case ${1:-} in
  archive) releases=(12) ;;
  mixed) releases=(12 13) ;;
  *) echo "usage: distributions.sh archive|mixed" >&2 && exit 2 ;;
esac
source "$here/../../system/package/debian_root.sh"
archives=${KVHOST_ARCHIVES:-$root/build/check-release/archives/$(git -C "$root" rev-parse HEAD)}

new_root 13 "$work/root"
for release in "${releases[@]}"; do
  if [[ ! -d $archives/$release ]]; then
    new_checkout "$release" "$work/$release"
    TIMEFORMAT="Debian $release built the archive in %0U s of user and %0S s of system CPU time"
    time in_root "$work/$release" /kvhost/scripts/package --archive /archive
    mkdir -p "$archives"
    mv "$work/$release/archive" "$archives/$release"
  fi
  mkdir "$work/root/opt/$release"
  tar -xf "$archives/$release"/*.tar.gz --strip-components=1 -C "$work/root/opt/$release"
  grep '^  golang-etcd-server-dev ' "$work/root/opt/$release/share/doc/kvhost/copyright"
done
cp "$here/archive_cluster.sh" "$work/root/"
in_root "$work/root" timeout 1800 /archive_cluster.sh /opt/12 "/opt/${releases[-1]}"
