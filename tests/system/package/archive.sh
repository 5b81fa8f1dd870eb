#!/usr/bin/env bash
# Unpacks the archive of a build, and runs it here and in a root that has nothing but glibc.
#   archive.sh PREFIX COMPILER BUILD
source "$(dirname "$0")/lib.sh"
command -v patchelf >/dev/null || skip "patchelf is not installed; run scripts/install-test-tools"

package=$(dirname "$0")/../../../scripts/package
export KVHOST_PACKAGE_BUILD=$3
touch "$work/kvhost-0.0.1-linux-other.tar.gz"
archive=$("$package" --archive "$work")
[[ -e $work/kvhost-0.0.1-linux-other.tar.gz ]] || fail "an earlier archive was deleted"
if "$package" "$work" --archive; then fail "a misplaced flag was ignored"; fi
moved="$work/root/any place"
mkdir -p "$moved" "$work"/root/{proc,tmp,dev}
tar -xf "$archive" --strip-components=1 -C "$moved"
diff <(ls "$prefix/lib/kvhost/plugins") <(ls "$moved/lib/kvhost/plugins")
grep -E 'glibc 2\.[0-9]+ ' "$moved/README"

# A frame of the stripped program is decoded by its build id alone.
tar -xf "$work"/kvhost-*-symbols-*.tar.xz -C "$work"
for file in "$moved"/bin/* "$moved"/lib/kvhost/plugins/*.so*; do
  id=$(LC_ALL=C readelf --notes "$file" | sed -n 's/^ *Build ID: //p')
  symbols=$work/.build-id/${id:0:2}/${id:2}.debug
  [[ -s $symbols ]] || fail "the symbols of $file are missing"
  if [[ $file != */kvhost ]]; then continue; fi
  offset=$(nm "$3/bin/kvhost" | sed -n 's/ [Tt] main$//p')
  addr2line -Cfe "$symbols" "$offset" | grep 'host/main.cpp:[1-9]' || fail "the symbols have no lines"
done

for manual in {"$prefix","$moved"}/share/doc/kvhost; do
  ls "$manual"/{LICENSE,copyright,third-party/{libtomlplusplus-dev,common-licenses/Apache-2.0}.gz}
done
libraries=("$moved"/lib/kvhost/{bundled,fallback}/*)
packages=$(dpkg-query --search "${libraries[@]/#*\//*-linux-gnu/}" | sed '/^diversion /d; s/:.*//')
for package in $packages; do
  [[ -s $moved/share/doc/kvhost/third-party/$package.gz ]] || fail "the license of $package is missing"
done

# Plugins that were built on a newer system need its C++ runtime and C libraries.
ldd "$moved/bin/kvhost" >"$work/libraries"
grep 'libboost_json.*/bundled/' "$work/libraries"
if grep -E '/fallback/|/bundled/lib(lz4|zstd)' "$work/libraries"; then fail "the archive hides a library of the system"; fi

[[ $EUID -eq 0 ]] || skip "a root with only glibc needs root privileges"
unshare --mount true || skip "[kernel] mount namespaces are not allowed"
dpkg-query --listfiles libc6 | grep -E '/(ld-linux[^/]*|lib[a-z]+)\.so\.[0-9]$' |
  cat - <(patchelf --print-interpreter "$moved/bin/kvhost") | sort -u | xargs cp --parents -t "$work/root"
mkdir "$work/bin"
for program in kvhost kvctl; do
  cat >"$work/bin/$program" <<SCRIPT
#!/bin/sh
exec unshare --mount sh -ec 'cd "$work/root"; mount --rbind /proc proc; mount --rbind /dev dev
  exec chroot . "/any place/bin/$program" "\$@"' sh "\$@"
SCRIPT
  chmod +x "$work/bin/$program"
done
PATH=$work/bin:$PATH

for plugin in "$moved"/lib/kvhost/plugins/*.so; do
  kvctl plugin schema "${plugin#"$work/root"}" >/dev/null || fail "$plugin does not load"
done
# The Debian package is installed too.
mkdir -p "$work/root/usr/lib/kvhost"
cp -r "$prefix/lib/kvhost/plugins" "$work/root/usr/lib/kvhost/"
kvctl init /secure >/dev/null
sed -i -E 's/127.0.0.1:[0-9]+/127.0.0.1:0/' "$work/root/secure/node1/node.toml"
start_background_node /secure/node1/node.toml
login=(--cacert /secure/ca.crt --token-file /secure/root.token)
kvctl "${login[@]}" put apple red
[[ $(kvctl "${login[@]}" get apple) == red ]] || fail "the node lost a key"
grep -q /fallback/libssl "/proc/$!/maps" || fail "the node does not use the archive's OpenSSL"
grep -q memfd:transport-resp "/proc/$!/maps" || fail "the node does not run a private copy of its plugin"
