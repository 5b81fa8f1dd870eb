# Three raft nodes with TLS and logins. Each node sees only its own volume. The authorities' keys
# and the root token are in the volume "cluster", which no node mounts.
#   docker compose up --build --detach
#   docker compose run --rm kvctl put greeting hello
name: kvhost

x-container: &container
  image: kvhost
  pull_policy: never
  read_only: true
  tmpfs: ["/tmp:exec,mode=1777"]
  cap_drop: [ALL]

x-node: &node
  <<: *container
  command: ["--config", "node/node.toml"]
  restart: unless-stopped
  stop_grace_period: 1m
  depends_on:
    init: {condition: service_completed_successfully}

services:
  # Writes the cluster's files on the first start, and copies each node's into its volume.
  init:
    image: kvhost
    pull_policy: never
    build:
      context: ../../build/packages
      dockerfile: ../../deploy/container/Containerfile
      args: {BASE: "${KVHOST_BASE:-debian:12-slim}"}
    user: root
    volumes: ["cluster:/var/lib/kvhost", "node1:/mnt/node1", "node2:/mnt/node2", "node3:/mnt/node3"]
    entrypoint:
      - sh
      - -ec
      - |
        test -d cluster || kvctl init cluster --hosts node1,node2,node3 >/dev/null
        chown -R kvhost: cluster
        for node in node1 node2 node3; do
          if [ -d /mnt/$$node/node ]; then continue; fi
          cp -aT cluster/$$node /mnt/$$node/unfinished
          chown kvhost: /mnt/$$node
          mv /mnt/$$node/unfinished /mnt/$$node/node
        done
  node1:
    <<: *node
    volumes: ["node1:/var/lib/kvhost"]
    ports: ["127.0.0.1:8080:8080"]
  node2:
    <<: *node
    volumes: ["node2:/var/lib/kvhost"]
    ports: ["127.0.0.1:8081:8080"]
  node3:
    <<: *node
    volumes: ["node3:/var/lib/kvhost"]
    ports: ["127.0.0.1:8082:8080"]
  kvctl:
    <<: *container
    profiles: [tools]
    volumes: ["cluster:/var/lib/kvhost"]
    environment: {KVCTL_ENDPOINT: "node1:9090,node2:9090,node3:9090"}
    entrypoint: [kvctl, --cacert, cluster/ca.crt, --token-file, cluster/root.token]

volumes:
  cluster:
  node1:
  node2:
  node3:
