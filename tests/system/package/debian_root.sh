# shellcheck shell=bash
# Source this to work in minimal Debian roots. Keep them in $work, which is removed at exit.
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

if [[ $EUID -ne 0 ]]; then
  echo "SKIPPED: a new Debian root needs root privileges"
  exit 77
fi
"$root/scripts/install-deps" --default debootstrap
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT

# new_root 12|13 DIRECTORY: the root reaches the mirror in the same way as this machine.
new_root() {
  local codenames=([12]=bookworm [13]=trixie) mirror
  # shellcheck disable=SC2016 # apt expands this.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  debootstrap --variant=minbase "${codenames[$1]}" "$2" "$mirror" >"$2.log" || { tail "$2.log" && return 1; }
  apt-config dump | sed -nE '/^Acquire::(https?::Proxy|Check-)/Ip' >"$2/etc/apt/apt.conf.d/90host"
  cp --parents -r /etc/hosts /usr/local/share/ca-certificates "$2/" 2>/dev/null || true
}

# new_checkout 12|13 DIRECTORY: a new root with a clone of HEAD in /kvhost.
new_checkout() {
  new_root "$@"
  git clone --quiet --no-hardlinks "$root" "$2/kvhost"
}

# in_root DIRECTORY COMMAND…
# The root replaces / instead of being a chroot, because some tests create namespaces. Of the
# environment, only the proxies remain. All processes end with the command.
in_root() {
  local proxies
  mapfile -t proxies < <(env | grep -iE '^(https?|no)_proxy=')
  # shellcheck disable=SC2016 # The inner shell expands this.
  unshare --mount --pid --fork --kill-child sh -ec '
    mount --bind "$1" "$1" && cd "$1" && shift
    mount -t proc proc proc && mount --rbind /dev dev && mount --rbind /sys sys
    pivot_root . mnt && umount --lazy /mnt && cd / && exec env -i "$@"' sh "$1" \
    "${proxies[@]}" HOME=/root PATH=/usr/sbin:/usr/bin "${@:2}"
}
