#!/usr/bin/env bash
# kvhost leaves the build that uses it alone.   enclosing.sh PREFIX CXX_COMPILER SOURCE_DIR
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
project=$(dirname "$0")/enclosing

cmake -S "$project" -B "$work/package" -DCMAKE_CXX_COMPILER="$2" -DCMAKE_PREFIX_PATH="$1"
cmake -S "$project" -B "$work/source" -DCMAKE_CXX_COMPILER="$2" -DKVHOST_SOURCE="$3"
