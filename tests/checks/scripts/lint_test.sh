#!/usr/bin/env bash
# Plants an error for each linter in a small checkout, and expects .ci/run to fail before the tests.
#   lint_test.sh SOURCE_DIR
for program in git clang clang-format clang-tidy go shellcheck flake8 mypy tsc; do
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
succeeds .ci/run
prints 'clang-tidy: 0 cached, 3 passed'
prints 'the tests ran'

# A pass is cached by content, whatever the time stamps say.
touch core/*
succeeds .ci/run
prints 'clang-tidy: 3 cached, 0 passed'

# Files are checked together as a unit, which must hide nothing that a file alone would show.
mkdir core/unit
cd core/unit
printf '#pragma once\nnamespace lib {\nint used();\nstruct Late {};\n}  // namespace lib\n' >lib.hpp
printf '#include "../unit/header.hpp"\n#include "lib.hpp"\nusing lib::used;\n' >a.cpp
printf 'int a = used();\nstruct Late {};\nstatic int clash;\n' >>a.cpp
printf '#include <string>\n#include <vector>\nstd::vector<std::string> b;\n' >b.cpp
printf 'static int clash;\n' >clash.cpp
printf '#pragma once\ninline int* in_header() { return 0; }\n' >header.hpp
printf 'int* in_source = 0;\n' >source.cpp
printf '#include "lib.hpp"\nusing lib::used;\n' >using.cpp
printf '#include "lib.hpp"\nnamespace alias = lib;\n' >alias.cpp
printf '#include "lib.hpp"\nstruct Late;\n' >forward.cpp
printf '#ifndef A\n#ifndef A\n#endif\n#endif\n' >twice.cpp
printf 'int no_include = lib::used();\n' >no_include.cpp
printf 'inline int no_header() { return lib::used(); }\n' >no_include.hpp
printf '#include <string>\nstd::vector<std::string> no_vector;\n' >no_vector.cpp
cd ../..
fails scripts/cached_clang_tidy.py build/lint core/unit/*
prints 'unit does not compile: clash.cpp$'
prints 'header.hpp:.*modernize-use-nullptr'
prints 'source.cpp:.*modernize-use-nullptr'
prints 'using.cpp:.*misc-unused-using-decls'
prints 'alias.cpp:.*misc-unused-alias-decls'
prints 'forward.cpp:.*bugprone-forward-declaration-namespace'
prints 'twice.cpp:.*readability-redundant-preprocessor'
prints "no_include.cpp:.*undeclared identifier 'lib'"
prints "no_include.hpp:.*undeclared identifier 'lib'"
prints "no_vector.cpp:.*'vector'"
prints 'clang-tidy: 0 cached, 4 passed, 9 failed'
rm -r core/unit

# A change in an included file, even an exempt one, invalidates the cached pass.
sed -i 's/= long/= long*/' core/old.hpp
printf 'inline int* planted() { return 0; }\n' >core/planted.hpp
printf 'int   planted();\n' >tests/planted.cpp
printf 'package raft\nfunc   planted(x int) int { x = x; return x }\n' >raft/planted.go
write_script tests/planted 'cd /nowhere'
printf 'import os\n' >tests/planted.py
cp tests/untyped.py core/planted.py
echo core/moved.cpp >>.ci/lint-exempt
printf 'function untyped(x) {}\n' >core/planted.js
for _ in first_run failures_are_not_cached; do
  fails .ci/run
  for linter in .ci/lint-exempt clang-format clang-tidy gofmt 'go vet' shellcheck flake8 mypy; do
    prints "^lint: failed: $linter$"
  done
  prints '^lint: failed: tsc$'
  prints 'core/new.cpp:.*modernize-use-nullptr'
  prints 'core/planted.hpp:.*modernize-use-nullptr'
  does_not_print 'old\.(hpp|go|py):|tests/untyped.py|the tests ran'
done
