#!/usr/bin/env bash
# Plants an error for each linter in a small checkout, and expects .ci/run to fail before the tests.
#   lint_test.sh SOURCE_DIR
source "$(dirname "$0")/lint_checkout.sh"
succeeds .ci/run
prints 'clang-tidy: 0 cached, 3 passed'
prints 'the tests ran'

# A pass is cached by content, whatever the time stamps say.
touch core/*
succeeds .ci/run
prints 'clang-tidy: 3 cached, 0 passed'

# A change in an included file, even an exempt one, invalidates the cached pass.
sed -i 's/= long/= long*/' core/old.hpp
printf 'inline int* planted() { return 0; }\n' >core/planted.hpp
printf 'int   planted();\n' >tests/planted.cpp
printf 'package raft\nfunc   planted(x int) int { x = x; return x }\n' >raft/planted.go
write_script tests/planted 'cd /nowhere'
printf 'import os\n' >tests/planted.py
printf '#!/usr/bin/perl\nopen FILE, "name";\n' >tests/planted-perl
echo core/moved.cpp >>.ci/lint-exempt
for _ in first_run failures_are_not_cached; do
  fails .ci/run
  for linter in .ci/lint-exempt clang-format clang-tidy gofmt 'go vet' perlcritic shellcheck flake8; do
    prints "^lint: failed: $linter$"
  done
  prints 'core/new.cpp:.*modernize-use-nullptr'
  prints 'core/planted.hpp:.*modernize-use-nullptr'
  does_not_print 'old\.(hpp|go|py):|tests/untyped.py|the tests ran'
done
