#!/usr/bin/env bash
# Runs the tests of Kubernetes, nghttp2, Traefik and CoreDNS. Unless KVHOST_PROGRAMS lists
# the directories of these programs, it installs them from conda-forge into build/tools.
# Arguments go to ctest.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

if [[ -z ${KVHOST_PROGRAMS:-} ]]; then
  if ! command -v micromamba >/dev/null; then
    echo "SKIPPED: install micromamba, or set KVHOST_PROGRAMS"
    exit 77
  fi
  export KVHOST_PROGRAMS=$root/build/tools/programs/bin
  if [[ ! -e $KVHOST_PROGRAMS/../complete ]]; then
    rm -rf "$root/build/tools/programs"
    micromamba create --quiet --yes --prefix "$root/build/tools/programs" --override-channels \
      --channel conda-forge kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-node=1.34 \
      traefik=3.7 coredns=1.8 libnghttp2=1.68
    touch "$KVHOST_PROGRAMS/../complete"
  fi
fi
exec "$root/scripts/test" --release "$@"
