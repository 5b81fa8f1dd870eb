# Three raft nodes with TLS and logins. This file has not been tested with a container engine.
#   docker compose up --build --detach
#   docker compose exec node1 kvctl --cacert cluster/ca.crt --token-file cluster/root.token put greeting hello
name: kvhost

x-node: &node
  image: kvhost
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m
  volumes: ["cluster:/var/lib/kvhost"]
  depends_on:
    init: {condition: service_completed_successfully}

services:
  # Writes the configuration, the certificates and the root token on the first start.
  init:
    image: kvhost
    build:
      context: ../../build/packages
      dockerfile: ../../deploy/container/Containerfile
    volumes: ["cluster:/var/lib/kvhost"]
    entrypoint: ["sh", "-c", "test -d cluster || kvctl init cluster --hosts node1,node2,node3"]
  node1:
    <<: *node
    command: ["--config", "cluster/node1/node.toml"]
    ports: ["127.0.0.1:8080:8080"]
  node2:
    <<: *node
    command: ["--config", "cluster/node2/node.toml"]
    ports: ["127.0.0.1:8081:8080"]
  node3:
    <<: *node
    command: ["--config", "cluster/node3/node.toml"]
    ports: ["127.0.0.1:8082:8080"]

volumes:
  cluster:
