# shellcheck shell=bash
# Source this to create a minimal Debian 12 root in $work/root. $work is removed at exit.
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

"$root/scripts/install-deps" --node debootstrap
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
# shellcheck disable=SC2016 # apt expands this.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | head -n 1)
debootstrap --variant=minbase bookworm "$work/root" "$mirror" >"$work/debootstrap.log"
cp -r /etc/apt/apt.conf.d/*[Pp]rox* "$work/root/etc/apt/apt.conf.d/" 2>/dev/null || true
