#!/usr/bin/env bash
# For each thing that a plugin must not do, a plugin that does it, and the check that says so.
#   unfit.sh PREFIX CXX_COMPILER SOURCE
source "$(dirname "$0")/lib.sh"
source=$3

# expect FAULT CHECK WORDS
expect() {
  build_plugin "$source" "$work/$1.so" "$compiler" -D"$1" -pthread
  if kvctl plugin validate "$work/$1.so" --check "$2" --junit "$work/$1.xml" >"$work/out" 2>&1; then
    cat "$work/out"
    fail "$1 passes the check $2"
  fi
  grep -q "$3" "$work/out" || { cat "$work/out"; fail "$1: nothing is said of '$3'"; }
  grep -q '<failure message=' "$work/$1.xml" || fail "$1: the JUnit file tells of no failure"
  echo "$1: found by $2"
}

expect STARTS_WHEN_LOADED load 'threads are still running'
expect READS_IN_ENTRY entry 'system call'
expect LIES_ABOUT_SIZE table 'size'
expect BAD_DEFAULT options 'not one of the choices'
expect CRASHES create 'signal'
expect LEAKS_FILES create 'is still open'
expect SILENT services 'without an error message'
expect TAKES_BUSY legal-jobs 'running job'
expect PASSES_OLDER legal-jobs 'would change order with'
grep -q 'file [0-9]*: keys .*, input of the job' "$work/out" || fail "the tree is not shown"
expect MOODY same-plan 'for the same tree'
expect NEVER_RESTS converges 'without a write'
expect NEVER_MERGES bounded-runs 'plans no merge'
expect IGNORES_STRIDES newer-tree 'stride'

# A strategy of which each node goes its own way: nodes that do not agree are found.
source=$(dirname "$source")/unfit_strategy.cpp
expect LONELY partition 'was acknowledged but was applied 0 times'
expect HASTY partition 'was reported as not executed, but was applied'

source=$(dirname "$source")/unfit_authenticator.cpp
expect ACCEPTS_EMPTY wrong-credentials 'was accepted'
expect QUOTES_SECRET wrong-credentials 'contains the secret'
expect FORGETS_LOGIN logins-end '0 times'

# Each fault is one change to a new project.
# expect_of_project KIND SED_SCRIPT WORDS [VALIDATE_OPTION…]
expect_of_project() {
  rm -rf "$work/faulty"
  (cd "$work" && kvctl plugin new "$1" faulty >/dev/null)
  sed -i "$2" "$work/faulty/src/faulty.cpp"
  build_plugin "$work/faulty/src/faulty.cpp" "$work/faulty.so" "$compiler" -pthread
  if kvctl plugin validate "$work/faulty.so" "${@:4}" >"$work/out" 2>&1; then fail "$2 passes"; fi
  grep -q "$3" "$work/out" || { cat "$work/out"; fail "$2: nothing is said of '$3'"; }
}
samples=(--check samples --samples "$work/faulty/samples.toml")
expect_of_project transport 's/if (entry.found) text/if (entry.found) std::abort(); &/' 'signal' "${samples[@]}"
expect_of_project transport 's/"DELETED/"GONE/' 'got "GONE."; expected "DELETED."' "${samples[@]}"
expect_of_project service 's/store_.close_session(call_.session);//' 'still has 1 session' --check service-stop
echo "current = \"$work/faulty/test/sample.key\"" >"$work/keys.toml"
keys=(--options "$work/keys.toml" --check)
expect_of_project keys 's/return \*key;/return text;/' 'not their encoding' "${keys[@]}" keys
expect_of_project keys 's/return \*key;/return std::string(32, 0);/' 'is not random' "${keys[@]}" keys
expect_of_project keys 's/return \*key;/return std::string("a passphrase, with 32 CHARACTERS");/' \
  'is a constant' "${keys[@]}" keys
expect_of_project keys 's/return \*key;/{ static char n; return key->substr(1) + ++n; }/' \
  'returned other keys' "${keys[@]}" same-keys
expect_of_project keys 's/path + ": expected/text + ": expected/' 'contains a key' "${keys[@]}" secret-keys
expect_of_project keys 's/return made;/KVHOST_TRY(made->load().status()); &/' \
  'Fetch the keys in load' "${keys[@]}" no-early-fetch
source=$3

# Who ends kvctl ends the check that it runs: a plugin that hangs is not left behind.
build_plugin "$source" "$work/HANGS.so" "$compiler" -DHANGS -pthread
kvctl plugin validate "$work/HANGS.so" --check create >"$work/out" 2>&1 &
validator=$!
check=""
for _ in $(seq 100); do
  check=$(pgrep -P "$validator" || true)
  [[ -n $check ]] && break
  sleep 0.1
done
[[ -n $check ]] || fail "HANGS: the check has not begun"
kill -TERM "$validator"
wait "$validator" || true
for _ in $(seq 50); do
  [[ -e /proc/$check ]] || break
  sleep 0.1
done
if [[ -e /proc/$check ]]; then
  kill -9 "$check"
  fail "HANGS: the check outlives kvctl"
fi
echo "HANGS: ends with kvctl"
