#!/usr/bin/env bash
# scripts/install-deps against a mock package manager.   install_deps_test.sh SOURCE_DIR
# shellcheck disable=SC2016 # The mocks expand their own variables.
source "$(dirname "$0")/lib.sh"
install_deps=$checkout/scripts/install-deps
export KVHOST_OS_RELEASE=$work/os-release

# apt's locks are private to this test.
apt_root=$work/apt
mkdir -p "$apt_root"/{lists,archives,dpkg,etc/{apt.conf,preferences,sources.list}.d}
touch "$apt_root/dpkg/status"
write_script "$work/mocks/apt-config" "cd $apt_root && printf \"v='%s'\\n\" \$PWD/lists/ \$PWD/archives/ \$PWD/dpkg/status"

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

# lock FILE [COMMAND]: fails if the fcntl lock is taken, and otherwise holds it during the command.
cat >"$work/mocks/lock" <<'PERL'
#!/usr/bin/perl
use Fcntl;
$^F = 1024;
open my $file, ">>", shift or die;
fcntl $file, F_SETLK, my $lock = pack "s x62", F_WRLCK or exit 1;
exec @ARGV if @ARGV;
PERL
chmod +x "$work/mocks/lock"
# holder LOCK: prints its pid, and ends when a script has announced that it waits for that lock.
write_script "$work/mocks/holder" 'echo $$; exec >&- 2>&-
  for _ in $(seq 200); do grep -qs "waiting .*$1," '"$work"'/out && break; sleep 0.1; done
  sleep "${2:-0}"'
# hold LOCK [SECONDS_AFTER_THE_ANNOUNCEMENT]
hold() {
  : >"$work/out"
  read -r holder < <(exec lock "$apt_root/$1" holder "$@")
}

# As the real one, this apt-get fails if one of its locks is taken. When its update ends, another
# process takes the next lock.
write_script "$work/mocks/apt-get" 'echo "apt-get $*" >&2
  cd '"$apt_root"'
  case $1 in update) locks=lists/lock ;; *) locks="dpkg/lock-frontend dpkg/lock archives/lock" ;; esac
  for lock in $locks; do lock $lock || exit 100; done
  if [ $1 = update ]; then { lock archives/lock holder archives/lock & } | read -r _; fi'
hold lists/lock 1.5
succeeds "$install_deps" --node
prints "waiting .* $apt_root/lists/lock, which process $holder \(holder\) holds"
prints "waiting .* $apt_root/archives/lock"
[[ $(grep -c waiting "$work/out") -eq 2 ]] || fail "each wait must be announced once"

# The time limit also applies through sudo, which clears the environment.
write_script "$work/mocks/id" 'echo 1000'
write_script "$work/mocks/sudo" 'exec env -i PATH="$PATH" "$@"'
for lock in dpkg/lock-frontend dpkg/lock; do
  hold "$lock"
  fails env KVHOST_APT_WAIT_SECONDS=0 "$install_deps" --node
  kill "$holder"
  wait "$holder" || true
  prints "gave up .* $apt_root/$lock, which process $holder "
  does_not_print '^apt-get'
done

fails env KVHOST_APT_WAIT_SECONDS=30m "$install_deps" --node
prints "must be a number of seconds, not '30m'"

write_script "$work/mocks/apt-get" 'echo "apt-get $*" >&2; exit 100'
fails "$install_deps" --node
[[ $(grep -c '^apt-get' "$work/out") -eq 1 ]] || fail "a failure was retried"
does_not_print waiting

# The real apt-get starts with its locks, so no other process can take them after the wait. It reads
# its configuration before it locks anything, and a FIFO stops it there.
rm "$work"/mocks/apt-{get,config}
if command -v apt-get >/dev/null && [[ $(head -c 2 "$(command -v apt-get)") != '#!' ]]; then
  export APT_CONFIG=$apt_root/config
  cat >"$APT_CONFIG" <<CONFIG
Dir "$apt_root"; Dir::Etc "etc"; Dir::State "$apt_root"; Dir::Cache "$apt_root";
Dir::State::status "$apt_root/dpkg/status";
CONFIG
  mkfifo "$apt_root/fifo"
  for step in 'update lists/lock' 'install dpkg/lock-frontend dpkg/lock archives/lock'; do
    read -r command locks <<<"$step"
    hold "${locks##* }"
    timeout 60 "$checkout/scripts/run-apt-get" "$command" -qq -c "$apt_root/fifo" >"$work/out" 2>&1 &
    apt=$!
    # shellcheck disable=SC2086 # The locks are a list.
    (cd "$apt_root" && timeout 60 sh -c 'exec 3>fifo; for lock; do ! lock $lock || exit; done' sh $locks) ||
      fail "apt-get $command has started without its locks"
    wait "$apt" || fail "apt-get $command has failed"
  done
fi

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
