#!/usr/bin/env bash
# scripts/install-deps against a mock package manager.   install_deps_test.sh SOURCE_DIR
source "$(dirname "$0")/lib.sh"
install_deps=$checkout/scripts/install-deps
export KVHOST_OS_RELEASE=$work/os-release

write_script "$work/mocks/id" 'echo 0'
write_script "$work/mocks/apt-get" 'echo "apt-get $*" >&2'
write_script "$work/mocks/dpkg-query" 'case "$*" in *" cmake") echo "ii ";; *) exit 1;; esac'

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
does_not_print '[ -]redis'
fails "$install_deps" --nodes
does_not_print apt-get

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
