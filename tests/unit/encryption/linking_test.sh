#!/usr/bin/env bash
# Checks that a program which links only the engine needs no OpenSSL.
# usage: linking_test.sh ENGINE_PROGRAM ENCRYPTING_PROGRAM
set -euo pipefail

openssl_uses() { readelf --wide --dynamic --symbols "$1" | grep -c -E 'lib(crypto|ssl)|EVP_' || true; }

[[ $(openssl_uses "$2") != 0 ]] || { echo "the search does not find OpenSSL in $2" >&2; exit 1; }
[[ $(openssl_uses "$1") == 0 ]] || { echo "$1 needs OpenSSL" >&2; exit 1; }
