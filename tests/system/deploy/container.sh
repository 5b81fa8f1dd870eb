#!/usr/bin/env bash
# Builds the image on a base from debootstrap, and runs the compose file under Podman. It needs root,
# a Debian mirror and Docker Compose 2.24 or newer, so only scripts/check-release runs it.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../package/debian_root.sh"
# Debian 12's Docker Compose is too old.
PATH=$PATH:$root/build/tools/compose/bin
if ! command -v docker-compose >/dev/null; then
  if ! command -v micromamba >/dev/null; then
    echo "SKIPPED: the containers need docker-compose on the PATH, or micromamba to install it"
    exit 77
  fi
  micromamba create --quiet --yes --prefix "$root/build/tools/compose" --override-channels \
    --channel conda-forge 'docker-compose>=2.24'
fi
new_root 12 "$work/root"
"$root/scripts/install-deps" --node podman buildah runc netavark aardvark-dns iptables
"$root/scripts/package" --debian "$work/packages" >/dev/null

# This engine has its own storage and socket. Unlike crun, runc works with both versions of cgroups.
export CONTAINERS_CONF=$work/containers.conf CONTAINERS_STORAGE_CONF=$work/storage.conf
export DOCKER_HOST=unix://$work/podman.sock
cat >"$CONTAINERS_CONF" <<END
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
END
cat >"$CONTAINERS_STORAGE_CONF" <<END
[storage]
driver = "overlay"
graphroot = "$work/storage"
runroot = "$work/run"
END
# The containers reach only each other.
cat >"$work/isolated.yaml" <<'END'
networks: {default: {internal: true}}
services: {node1: {ports: !reset []}, node2: {ports: !reset []}, node3: {ports: !reset []}}
END
compose() {
  timeout 300 docker-compose --progress quiet --project-name kvhost-test \
    --file "$root/deploy/container/compose.yaml" --file "$work/isolated.yaml" "$@"
}
# Under Podman, `compose run --rm` succeeds even if the command fails, so the engine is asked.
kvctl() {
  local code
  compose run --name kvctl --no-TTY kvctl --timeout 60s "$@" || true
  code=$(timeout 60 podman wait kvctl) && podman rm --volumes kvctl >/dev/null && return "$code"
}
start_cluster() {
  local deadline=$((SECONDS + 120))
  compose up --detach --no-build
  until kvctl count >/dev/null; do ((SECONDS < deadline)); done
}

tar --create --directory "$work/root" . | podman import --quiet - localhost/base
podman build --quiet --network host --pull=never --build-arg BASE=localhost/base --tag kvhost \
  --file "$root/deploy/container/Containerfile" "$work/packages"
podman system service --time 0 "$DOCKER_HOST" &
engine=$!
clean_up() {
  if [[ $1 -ne 0 ]]; then compose logs --tail 20 || true; fi
  compose down --volumes --timeout 5 || true
  if kill "$engine"; then wait "$engine" || true; fi
  umount --quiet "$work/storage/overlay" || true
  rm -rf --one-file-system "$work"
}
trap 'clean_up $?' EXIT
timeout 30 sh -c "until test -S '$work/podman.sock'; do sleep 0.1; done"

start_cluster
kvctl put apple red
if kvctl get absent; then echo "the failure of a command goes unnoticed" && exit 1; fi
# shellcheck disable=SC2016 # The container's shell expands this.
compose exec --no-TTY node1 sh -ec '
  test "$(id -un)" = kvhost
  grep -E "^\S+ / \S+ ro," /proc/mounts >/dev/null
  test "$(find /var/lib/kvhost -name "*.key" -o -name "*.token" | sort | xargs -n 1 basename | xargs)" \
    = "peer.key server.key"
  echo confined' | grep -x confined
kvctl backup create :local:/var/lib/kvhost/far --name monday
kvctl backup verify :local:/var/lib/kvhost/far/monday
for node in node1 node2 node3; do
  compose stop "$node"
  kvctl put "without-$node" written
  compose start "$node"
done
compose down
start_cluster
test "$(kvctl get apple)/$(kvctl get without-node3)" = red/written
echo "the containers served through a remote backup, three failures and a restart"
