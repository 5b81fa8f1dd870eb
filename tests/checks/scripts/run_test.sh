#!/usr/bin/env bash
# scripts/run and `make build`, with the build under test in place of the release build.
#   run_test.sh SOURCE_DIR BUILD_DIR
if [[ ! -x $2/bin/kvhost ]]; then
  echo "SKIPPED: this build has no kvhost"
  exit 77
fi
source "$(dirname "$0")/lib.sh"
cp "$1/Makefile" "$checkout/"
write_script "$checkout/scripts/install-deps" 'echo "install-deps $*"'
write_script "$work/mocks/cmake" "mkdir -p '$checkout/build' && ln -sfn '$2' '$checkout/build/release'"

# scripts/run builds the transport etcd only for a configuration that lists it.
mv "$work/mocks/cmake" "$work/linking-cmake"
write_script "$work/mocks/cmake" "echo \"\$*\" >>'$work/cmake-calls'"
echo 'transport = [{ plugin = "http" }]' >"$work/plain.toml"
fails "$checkout/scripts/run" --config "$work/plain.toml"
prints '^install-deps --node$'
grep -q 'KVHOST_BUILD_ETCD=OFF' "$work/cmake-calls" || fail "the transport etcd is built unasked"
echo 'transport = [{ plugin = "etcd" }]' >"$work/plain.toml"
fails "$checkout/scripts/run" --config "$work/plain.toml"
prints '^install-deps --etcd$'
grep -q 'KVHOST_BUILD_ETCD=ON' "$work/cmake-calls" || fail "the transport etcd is not built"
mv "$work/linking-cmake" "$work/mocks/cmake"

# The estimate comes first, and only before the first build.
succeeds make -s -C "$checkout" build
[[ $(head -n 1 "$work/out") =~ takes\ about\ [0-9]+\ minutes ]] || fail "no estimate comes first"
prints '^install-deps --etcd$'
succeeds make -s -C "$checkout" build
does_not_print minutes

cd "$work"
for program in kvhost server; do
  succeeds "$checkout/bin/$program" --list-plugins
  prints 'lazy-leveled'
done
succeeds "$checkout/bin/kvctl" --version
succeeds "$checkout/scripts/run" --version
prints '^kvhost [0-9]'
does_not_print Paste

# The suggested commands use the default ports, so the node gets a network of its own.
if ! unshare --map-root-user --net true 2>/dev/null; then
  command -v unshare >/dev/null || fail "unshare is not installed"
  echo "SKIPPED: [kernel] the kernel does not allow user and network namespaces"
  exit 77
fi
cat >paste.sh <<'END'
ip link set lo up
checkout/scripts/run >node.log 2>&1 &
trap 'kill $! && wait $!' EXIT
until grep -qs '^ready' node.log; do kill -0 $! && sleep 0.05 || exit 1; done
sed -n '/Paste/,/^ready/s/^  //p' node.log | bash -e
END
succeeds timeout 120 unshare --map-root-user --net bash -e paste.sh
prints '^hello$'
prints '"value":"Saurab"'
