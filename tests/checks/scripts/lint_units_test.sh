#!/usr/bin/env bash
# Files are checked together as a unit, which with --each-file hides nothing that a file alone shows.
#   lint_units_test.sh SOURCE_DIR
source "$(dirname "$0")/lint_checkout.sh"
succeeds .ci/run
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
prints 'header.hpp:.*modernize-use-nullptr'
prints 'source.cpp:.*modernize-use-nullptr'

# A pass in a unit does not spare a file the check by itself.
fails scripts/cached_clang_tidy.py --each-file build/lint core/unit/*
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
fails scripts/lint --each-file
prints "no_include.cpp:.*undeclared identifier 'lib'"
