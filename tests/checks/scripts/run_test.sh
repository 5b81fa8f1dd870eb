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
# The mock of CMake provides the programs, and the plugins of the target that it is asked for.
release=$checkout/build/release
default_plugins=$(sed -n '/^add_dependencies(kvhost_default_node/,/)/p' "$1/plugins/CMakeLists.txt" |
  tr '\n)' '  ' | cut -d ' ' -f 4-)
write_script "$work/mocks/cmake" "case \$* in
  *kvhost_default_node) names='$default_plugins' ;;
  *kvhost_node) names='*' ;;
  *) exit ;;
esac
mkdir -p '$release/bin' '$release/lib/kvhost/plugins'
cp -u '$2/bin/kvhost' '$2/bin/kvctl' '$release/bin/'
cd '$2/lib/kvhost/plugins' && for name in \$names; do
  ln -sf \"\$PWD/\${name%.so}\"* '$release/lib/kvhost/plugins/'
done"

# The default build serves the README's configuration, and names the way to the other plugins.
succeeds "$checkout/scripts/build" --default
prints '^install-deps --default$'
prints "not built yet.*$checkout/scripts/build$"
# shellcheck disable=SC2016 # The backticks are those of Markdown.
sed -n '/^```toml/,/^```$/{/^```/!p}' "$1/README.md" >"$work/readme.toml"
succeeds "$checkout/bin/kvhost" --config "$work/readme.toml" --check-config
printf '%s\n' 'transport = [{ plugin = "etcd" }]' 'history.retention = "1h"' >"$work/etcd.toml"
fails "$checkout/bin/kvhost" --config "$work/etcd.toml" --check-config
prints "To build them, run $checkout/scripts/build .plugin-unknown"

# Arguments build all plugins, and later builds keep them up to date.
succeeds "$checkout/scripts/run" --config "$work/etcd.toml" --check-config
prints '^install-deps --etcd$'
succeeds "$checkout/scripts/build" --default
prints '^install-deps --etcd$'
fails "$checkout/bin/kvhost" --set compaction.plugin=unknown --check-config
does_not_print 'not built'
fails "$checkout/scripts/build" --defualt
prints '^usage'
rm -r "$release"

# The estimate comes first, and only before the first build.
succeeds make -s -C "$checkout" build
[[ $(head -n 1 "$work/out") =~ takes\ [0-9]+\ to\ [0-9]+\ minutes ]] || fail "no estimate comes first"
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
rm -r "$release"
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
