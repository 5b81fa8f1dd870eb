#!/usr/bin/env bash
# Every installed header, and the sources and tests of every project template, compile with a
# compiler that the manual names.   installed_sources.sh PREFIX CXX_COMPILER COMMAND…
# shellcheck source=tests/system/package/lib.sh
source "$(dirname "$0")/lib.sh"
command=("${@:3}")

cd "$work"
# A copy gives the compiler cache the same paths in every checkout.
cp -r "$prefix/include" .
check() { "${launcher[@]}" "${command[@]}" -Iinclude -fsyntax-only "$@"; }
echo '#include <vector>' >probe.cpp
check -std=c++20 probe.cpp || skip "${command[*]} is not installed"

find include -type f -printf '#include <%P>\n' | sort >headers.cpp
check -std=c++20 headers.cpp || fail "the installed headers do not compile"
grep '\.h>' headers.cpp >headers.c
check -x c -std=c11 headers.c || fail "the installed C headers do not compile"

for kind in authenticator compaction filter keys metrics replication service transport; do
  kvctl plugin new "$kind" "my-$kind" >/dev/null
  for file in "my-$kind"/{src,test}/*.cpp; do
    check -std=c++20 -I"my-$kind/src" "$file" || fail "$file does not compile"
  done
done
