#!/usr/bin/env bash
# Runs an operator's tasks on a large database; see tests/system/scale/operator_tasks.py. It uses
# the programs in KVHOST_BUILD, or else builds the release.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

if [[ -z ${KVHOST_BUILD:-} ]]; then
  "$root/scripts/install-deps" --node python3 time util-linux
  "$root/scripts/build" --without-etcd
fi
KVHOST_BUILD=$(realpath "${KVHOST_BUILD:-$root/build/release}")
# /tmp is often in memory.
export KVHOST_BUILD TMPDIR=${TMPDIR:-/var/tmp} PYTHONDONTWRITEBYTECODE=1
cd "$root/tests/system/scale"
exec python3 ../harness/run.py operator_tasks.OperatorTasks
