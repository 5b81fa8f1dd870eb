"""Traefik and CoreDNS follow the keys of a cluster, also after a failover."""
import contextlib
import http.client
import json
import socket
import struct

from etcd_api import ETCD, EtcdFieldTest
from nodes import PATIENCE_S, SUBNET, Node
from programs import Program
from requirements import conda_program

HOST = f"{SUBNET}.100"


def fetch(site):
    """Returns the status and the body of /v1/status behind the proxy."""
    with contextlib.closing(http.client.HTTPConnection(HOST, 18000, PATIENCE_S)) as connection:
        connection.request("GET", "/v1/status", headers={"Host": site})
        reply = connection.getresponse()
        return reply.status, reply.read()


def resolve(name):
    """Returns the response code, and the address if there is exactly one."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.settimeout(2)
        server.connect((HOST, 15353))
        server.send(struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, 1, 1))
        reply = server.recv(512)
    _, flags, _, answers = struct.unpack_from("!4H", reply)
    return flags & 15, socket.inet_ntoa(reply[-4:]) if answers == 1 else None


class RaftDiscovery(EtcdFieldTest):  # release check
    strategy = "raft"

    def test_traefik_routes_by_the_keys(self):
        traefik = conda_program("traefik")
        nodes = self.cluster(3)
        route = {"traefik/http/routers/shop/rule": "Host(`localhost`)",
                 "traefik/http/routers/shop/service": "shop"}

        def route_to(node):
            node.put_all(route | {"traefik/http/services/shop/loadbalancer/servers/0/url":
                                  f"http://{node.host}:18080"})

        def reaches(node):
            status, body = fetch("localhost")
            return status == 200 and json.loads(body)["node"]["id"] == node.id
        route_to(first := self.leader(nodes))
        proxy = Program(
            self, traefik, "--global.checknewversion=false", "--global.sendanonymoususage=false",
            f"--entrypoints.web.address={HOST}:18000",
            "--providers.providersthrottleduration=100ms",
            "--providers.etcd.endpoints=" + ",".join(f"{node.host}:{ETCD}" for node in nodes))
        proxy.wait_until(lambda: reaches(first), "Traefik has the route")
        _, others = self.replace_leader(nodes, Node.kill)
        route_to(others[0])
        proxy.wait_until(lambda: reaches(others[0]), "Traefik has the new server")
        others[0].put("traefik/http/routers/shop/rule".replace("/", "%2F"), "Host(`other`)")
        proxy.wait_until(lambda: fetch("localhost")[0] == 404, "Traefik has dropped the route")

    def test_coredns_answers_until_the_lease_ends(self):
        coredns = conda_program("coredns")
        nodes = self.cluster(3)
        endpoints = " ".join(f"http://{node.host}:{ETCD}" for node in nodes)
        (self.folder / "Corefile").write_text(
            f"shop.test:15353 {{\n bind {HOST}\n errors\n"
            f" etcd {{\n  endpoint {endpoints}\n }}\n}}\n")
        server = Program(self, coredns)
        lease = nodes[0].kvctl("lease", "grant", "1h").stdout.strip()
        nodes[0].kvctl("put", "/skydns/test/shop/web/1", '{"host":"192.0.2.7"}', "--lease", lease)
        for stop in (None, Node.kill):
            others = self.replace_leader(nodes, stop)[1] if stop else nodes
            server.wait_until(lambda: resolve("web.shop.test") == (0, "192.0.2.7"), "it resolves")
        others[0].write("DELETE", f"/v1/leases/{lease}")
        server.wait_until(lambda: resolve("web.shop.test") == (3, None), "the name is gone")
