#!/usr/bin/env bash
# Runs the commands of docs/formats/encryption.md on the fixture, without any code of kvhost.
# usage: openssl_test.sh SOURCE_DIRECTORY
set -euo pipefail

command -v openssl >/dev/null || { echo "SKIPPED: openssl is not installed"; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$1/tests/data/fixtures/v2-encrypted/killed/." "$work"
cd "$work"

fail() { echo "$1" >&2; exit 1; }

if grep -r -a -q -e vvvvvvvv -e key1 .; then fail "the fixture contains plain text"; fi
awk '/^```/ { inside = /bash$/; next } inside' "$1/docs/formats/encryption.md" >page.sh
bash -euxo pipefail page.sh
for value in 'value 0vvvv' 'value 39vvvv' 'the empty key'; do
  grep -a -q "$value" blocks.bin || fail "the decrypted table lacks: $value"
done
grep -a -q 'key1.*value [0-9]*v\{60\}' <(tr -c '[:print:]' . <record.bin) ||
  fail "the decrypted record lacks its key or value"
