# shellcheck shell=bash
# Makes a small checkout that passes the linters, and enters it. $1 is the source directory.
for program in git clang clang-format clang-tidy go perlcritic shellcheck flake8 mypy tsc; do
  if ! command -v "$program" >/dev/null; then
    echo "SKIPPED: $program is not installed (scripts/install-deps --lint)"
    exit 0
  fi
done
source "$(dirname "$0")/lib.sh"
export XDG_CACHE_HOME=$work/cache
cp -R "$1"/{.ci,.clang-format,.clang-tidy,.flake8,.gitignore,CMakePresets.json} "$checkout/"
cd "$checkout"
write_script scripts/install-deps :
write_script scripts/test 'echo "the tests ran"'
git init -q
mkdir core tests raft

# Exempt files are not checked, not even through a new file that includes them or shares a package.
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.25)
project(planted CXX)
add_library(planted core/new.cpp)
target_include_directories(planted PRIVATE .)
END
printf 'inline int*   old_pointer() { return 0; }\nusing Pointer = long;\n' >core/old.hpp
printf '#include "old.hpp"\nPointer none() { return 0; }\n' >core/new.cpp
printf '#pragma once\n#include "core/old.hpp"\n' >core/new.hpp
printf 'int in_c(void);\n' >core/new.h
printf 'package raft\nfunc   old(x int) int { x = x; return x }\n' >raft/old.go
printf 'package raft\n' >raft/new.go
printf 'import os\n' >core/old.py
printf 'def untyped(x):\n    return x\n' >tests/untyped.py
find scripts .ci/run {core,raft}/old.* -type f >.ci/lint-exempt
