#!/usr/bin/env bash
# scripts/install-deps against a mock package manager.   install_deps_test.sh SOURCE_DIR
# shellcheck disable=SC2016 # The mocks expand their own variables.
source "$(dirname "$0")/lib.sh"
install_deps=$checkout/scripts/install-deps
export KVHOST_OS_RELEASE=$work/os-release

write_script "$work/mocks/id" 'echo 0'
write_script "$work/mocks/apt-get" 'echo "apt-get $*" >&2'
write_script "$work/mocks/dpkg-query" 'case "$*" in *" cmake") echo "ii ";; *) exit 1;; esac'

# apt_lacks PATTERN: apt offers every package that does not match.
apt_lacks() {
  write_script "$work/mocks/apt-cache" 'shift 3; for name; do
    case $name in '"$1"') version="(none)";; *) version=1.0;; esac
    printf "%s:\n  Installed: (none)\n  Candidate: %s\n" "$name" "$version"
  done'
}
apt_lacks nothing

# On Debian 12 it names the missing packages before it installs them. A node gets no test tools.
printf 'ID=debian\nVERSION_ID="12"\n' >"$KVHOST_OS_RELEASE"
succeeds "$install_deps" --node
prints '^apt-get install .* ninja-build make .* libspdlog-dev '
does_not_print 'cmake|[ -]redis|clang|catch2|iptables|strace|protobuf'
[[ $(grep -m 1 -E 'ninja-build|^apt-get' "$work/out") != apt-get* ]] || fail "apt-get ran unannounced"

succeeds "$install_deps" liblua5.4-dev
prints '^apt-get install .* ninja-build .* redis-tools .* liblua5.4-dev$'
prints '^apt-get install .* lintian .* etcd-client '
# These packages would start a service.
does_not_print ' (etcd-server|patroni|postgresql[-0-9]*|prometheus)( |$)'
succeeds "$install_deps" --etcd
prints '^apt-get install .* libnghttp2-dev libprotobuf-dev protobuf-compiler$'
succeeds "$install_deps" --lint
prints '^apt-get install .* clang-tidy '
# go vet compiles the tests' Redis client, but the linters need no server and no other client.
prints '^apt-get install .* golang-gopkg-redis.v5-dev'
does_not_print ' redis'
does_not_print '[-]redis([^.]|$)'
fails "$install_deps" --nodes
does_not_print apt-get
succeeds "$install_deps" --default
prints '^apt-get install .* libboost-json1.81-dev '
does_not_print 'golang|protobuf'
succeeds "$install_deps" --all-plugins
prints '^apt-get install .* golang-etcd-server-dev .* protobuf-compiler$'

# The packages depend on what apt offers, whatever the release is called.
printf 'ID=ubuntu\nID_LIKE=debian\n' >"$KVHOST_OS_RELEASE"
apt_lacks '*1.8[12]-dev | mold'
succeeds "$install_deps" --node
prints '^apt-get install .* libboost1.83-dev .* libboost-json1.83-dev '
prints 'does not offer these packages: mold$'
does_not_print '^apt-get .*mold'
apt_lacks 'libboost*'
write_script "$work/compiler-without-boost" '! grep -q boost'
fails env CXX="$work/compiler-without-boost" "$install_deps" --node
prints 'MISSING +Boost'

# A newer Boost that is installed is completed instead of replaced.
apt_lacks nothing
write_script "$work/mocks/dpkg-query" 'case libboost1.88-dev in $3) echo "ii ";; *) exit 1;; esac'
succeeds "$install_deps" --node
prints '^apt-get install .* pkg-config libboost-filesystem1.88-dev '

write_script "$work/mocks/apt-get" 'echo "Removing libboost1.74-dev (1.74.0) ..."'
succeeds "$install_deps" --node
prints 'removed the conflicting package libboost1.74-dev$'

write_script "$work/mocks/dpkg-query" 'echo "ii "'
succeeds "$install_deps"
does_not_print .

# On another system it lists the requirements, and fails only if one of them is missing.
printf 'ID=fedora\nVERSION_ID=41\n' >"$KVHOST_OS_RELEASE"
write_script "$work/mocks/ninja" :
succeeds "$install_deps" --node
prints 'found +Boost 1.81'
does_not_print 'apt-get|MISSING'

write_script "$work/compiler-without-lz4" '! grep -q lz4.h'
fails env CXX="$work/compiler-without-lz4" "$install_deps" --node
prints 'MISSING +LZ4'
prints 'found +Zstandard'
