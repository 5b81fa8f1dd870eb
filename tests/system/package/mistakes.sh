#!/usr/bin/env bash
# Each likely mistake in a plugin's source gets exactly one compile error, which explains it.
#   mistakes.sh PREFIX CXX_COMPILER
# shellcheck disable=SC1091,SC2154
source "$(dirname "$0")/lib.sh"

cat >"$work/good.cpp" <<'END'
#include <kvhost/plugin.hpp>
class Mine final : public kvhost::Service {
 public:
  static kvhost::Result<std::unique_ptr<Mine>> create(kvhost::Context&, const kvhost::Config&) { return std::make_unique<Mine>(); }
  static constexpr auto kOptions = kvhost::options(kvhost::number("ratio", "2").min("1.1").doc("a ratio"));
};
KVHOST_PLUGIN("org.example.mine", "1.0.0", kvhost::service<Mine>("mine", "does nothing"));
END
compile() { LC_ALL=C "$compiler" -std=c++20 -fsyntax-only -I"$prefix/include" "$1" 2>"$work/errors"; }
compile "$work/good.cpp" || fail "the correct plugin does not compile: $(cat "$work/errors")"

# expect SED_SCRIPT TEXT
expect() {
  sed "$1" "$work/good.cpp" >"$work/bad.cpp"
  if compile "$work/bad.cpp"; then fail "$1 compiles"; fi
  if [[ $(grep -c 'error:' "$work/errors") != 1 ]] || ! grep -q "error:.*kvhost: .*$2" "$work/errors"; then
    fail "$1 must give one error with '$2': $(cat "$work/errors")"
  fi
}
expect 's/create(kvhost::Context&, /create(/' 'needs a public'
expect 's/kvhost::service</kvhost::transport</' 'not of the kind'
expect 's/("mine"/("My Service"/' 'name'
expect 's/"ratio"/"The Ratio"/' 'name'
expect 's/min("1.1")/min(1.1)/' 'fractional bound'
# Only GCC can list a class's bases, which this check needs.
if "$compiler" --version | grep -q 'Free Software'; then
  expect 's/  static constexpr auto kOptions/ private: &/' 'kOptions must be a public'
fi
