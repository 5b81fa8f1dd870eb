"""The authenticator `jwt`, with tokens and key files as identity providers issue them."""
import base64
import hashlib
import hmac
import json
import re
import time

from secure import OK, Http, Redis, SecureFieldTest, Tcp, basic, bearer, openssl, token

# The curve of each algorithm, and the bytes of a coordinate.
CURVES = {"ES256": ("P-256", 32), "ES384": ("P-384", 48), "ES512": ("P-521", 66)}


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def sign(alg, key, signed):
    if alg == "EdDSA":
        key.with_suffix(".in").write_bytes(signed)
        return openssl("pkeyutl", "-sign", "-rawin", "-inkey", key, "-in", key.with_suffix(".in"))
    pss = ("-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest")
    signature = openssl("dgst", f"-sha{alg[2:]}", "-sign", key,
                        *(pss if alg.startswith("PS") else ()), stdin=signed)
    if not alg.startswith("ES"):
        return signature
    numbers = re.findall(rb"INTEGER +:(\w+)",
                         openssl("asn1parse", "-inform", "DER", stdin=signature))
    return b"".join(int(number, 16).to_bytes(CURVES[alg][1], "big") for number in numbers)


def jwk(alg, key, /, **members):
    """The public half of a key file as a JSON Web Key."""
    der = openssl("pkey", "-in", key, "-pubout", "-outform", "DER")
    if alg == "EdDSA":
        return {"kty": "OKP", "crv": "Ed25519", "x": base64url(der[-32:])} | members
    if alg in CURVES:
        curve, size = CURVES[alg]
        return {"kty": "EC", "crv": curve, "x": base64url(der[-2 * size:-size]),
                "y": base64url(der[-size:])} | members
    modulus = openssl("rsa", "-in", key, "-noout", "-modulus").decode().split("=")[1]
    return {"kty": "RSA", "n": base64url(bytes.fromhex(modulus)), "e": "AQAB"} | members


class JsonWebTokens(SecureFieldTest):
    def setUp(self):
        super().setUp()
        self.keys = self.folder / "keys.pem"
        self.key = self.new_key("first")
        self.keys.write_bytes(openssl("pkey", "-in", self.key, "-pubout"))
        self.one = self.secure(self.node())
        self.options = {"key_file": str(self.keys), "issuer": "idp", "audience": "kv"}
        self.one.config["security.authenticator"].append({"plugin": "jwt", "options": self.options})

    def new_key(self, name, algorithm=("RSA",)):
        openssl("genpkey", "-out", self.folder / name, "-algorithm", *algorithm)
        return self.folder / name

    def jwt(self, key=None, alg="RS256", header=None, **changes):
        claims = {"iss": "idp", "aud": ["other", "kv"], "sub": "jane", "roles": ["orders"],
                  "exp": int(time.time()) + 3600} | changes
        claims = {name: value for name, value in claims.items() if value is not None}
        header = {"alg": alg, "typ": "JWT"} | (header or {})
        signed = ".".join(base64url(json.dumps(part).encode())
                          for part in (header, claims)).encode()
        if alg == "HS256":
            signature = hmac.digest(self.keys.read_bytes(), signed, hashlib.sha256)
        else:
            signature = b"" if alg == "none" else sign(alg, key or self.key, signed)
        return f"{signed.decode()}.{base64url(signature)}"

    def test_only_a_valid_token_is_accepted(self):
        http = self.keep(Http(self.one.start().wait_ready().host))
        self.assertEqual(http("GET", "/orders/1", bearer(self.jwt())).status, 404)
        self.assertEqual(http("GET", "/private", basic("jane", self.jwt())).status, 403)
        self.assertEqual(http("GET", "/private", bearer(token("root"))).status, 404)
        self.assertIn("none of the user's roles",
                      http("GET", "/orders/1", bearer(self.jwt(roles=["typo"]))).body)
        head, _, signature = self.jwt().split(".")
        forged = ".".join([head, self.jwt(roles=["root"]).split(".")[1], signature])
        bad = ((self.jwt(alg="none"), "not signed with RS256"), (forged, "signature"),
               (self.jwt(alg="HS256"), "not signed with RS256"),
               (self.jwt(self.new_key("other")), "signature"), (self.jwt(exp=1), "expired"),
               (self.jwt(exp=None), "no expiry"), (self.jwt(nbf=2**40), "not valid yet"),
               (self.jwt(iss="other"), "issuer"), (self.jwt(aud="other"), "audience"),
               (self.jwt(sub=None), "does not name a user"), (self.jwt(sub="a\nb"), "invalid user"))
        clients = [self.keep(Redis(self.one.host)) for _ in bad]
        for client, (jwt, _) in zip(clients, bad):
            client.send(["AUTH", jwt])
        for client, (_, cause) in zip(clients, bad):
            self.assertRegex(client.reply(), f"^WRONGPASS .*{cause}")
        self.assertEqual(http("GET", "/orders/1", basic("root", self.jwt())).status, 401)

    def test_an_expired_login_loses_its_connection_and_its_cursors(self):
        self.one.start().wait_ready()
        jwt = self.jwt(exp=int(time.time()) + 4)
        http = self.keep(Http(self.one.host))
        self.assertEqual(http("GET", "/orders/1", bearer(jwt)).status, 404)
        tcp = self.keep(Tcp(self.one.host, jwt))
        self.assertEqual(tcp(0x15, Tcp.range("orders/", "orders0"))[0], OK)
        self.assertIn(b"expired", tcp.rest())
        self.assertIn("expired", http("GET", "/orders/1", bearer(jwt)).body)
        self.assertEqual(http("GET", "/orders/1", bearer(self.jwt())).status, 404)
        self.assertEqual(self.one.metric("kvhost_store_cursors"), 0)

    def test_keys_rotate(self):
        self.one.start().wait_ready()
        old = self.keep(Redis(self.one.host, self.jwt()))
        second = self.new_key("second")
        second_public = openssl("pkey", "-in", second, "-pubout")
        self.keys.write_bytes(self.keys.read_bytes() + second_public)
        self.assertTrue(self.reload(self.one))
        new = self.keep(Redis(self.one.host, self.jwt(second)))
        self.assertEqual(old("PING"), "PONG")
        self.keys.write_bytes(second_public)
        self.assertTrue(self.reload(self.one))
        self.assertIn(b"revoked", old.rest())
        self.assertEqual(new("ACL", "WHOAMI"), "jane")

    def test_elliptic_curves_and_nested_roles(self):
        key = self.new_key("ec", ("EC", "-pkeyopt", "ec_paramgen_curve:P-256"))
        self.keys.write_bytes(key.read_bytes())
        self.assertIn("not a valid public key", self.check_config(self.one)[1])
        self.keys.write_bytes(openssl("pkey", "-in", key, "-pubout"))
        self.assertIn('does not fit algorithm = "RS256"', self.check_config(self.one)[1])
        self.options |= {"algorithm": "ES256", "roles_claim": "realm.roles"}
        jwt = self.jwt(key, "ES256", roles=None, realm={"roles": ["orders"]})
        jane = self.keep(Redis(self.one.start().wait_ready().host, jwt))
        self.assertEqual(jane("SET", "orders/1", "v"), "OK")

    def log_in(self, jwt):
        return self.keep(Redis(self.one.host))("AUTH", jwt)

    def test_the_type_of_a_token(self):
        self.one.start().wait_ready()
        for kind in ("at+jwt", "application/AT+JWT", "jwt", "JOSE"):
            self.assertEqual(self.log_in(self.jwt(header={"typ": kind})), "OK", kind)
        self.assertIn("type (typ)", self.log_in(self.jwt(header={"typ": "logout+jwt"})))

    def test_a_token_is_valid_from_the_moment_of_its_nbf(self):
        self.one.start().wait_ready()
        for _ in range(3):
            self.assertEqual(self.log_in(self.jwt(nbf=time.time())), "OK")

    def test_claims_with_dots_and_scopes(self):
        self.options |= {"user_claim": "kubernetes.io.serviceaccount.name", "roles_claim": "scope"}
        jwt = self.jwt(scope="openid orders", kubernetes={"io": {}},
                       **{"kubernetes.io": {"serviceaccount": {"name": "shop"}}})
        shop = self.keep(Redis(self.one.start().wait_ready().host, jwt))
        self.assertEqual(shop.pipeline(["ACL", "WHOAMI"], ["SET", "orders/1", "v"]), ["shop", "OK"])

    def test_a_key_set_selects_by_kid(self):
        before = self.keep(Redis(self.one.start().wait_ready().host, self.jwt()))
        second, third = self.new_key("second"), self.new_key("third")
        self.keys.write_text("\ufeff" + json.dumps({"keys": [
            {"kty": "future", "kid": "a"}, jwk("RS256", third, kid="enc", use="enc"),
            jwk("RS256", third, kid="pss", alg="PS256"),
            jwk("RS256", third, kid="wrap", key_ops=["wrapKey"]),
            jwk("RS256", self.key, kid="a", use="sig", alg="RS256"),
            jwk("RS256", second, kid="b")]}, indent=2))
        self.assertTrue(self.reload(self.one))
        self.assertEqual(before("PING"), "PONG")
        for key, header, reply in ((self.key, {"kid": "a"}, "^OK"), (second, {"kid": "b"}, "^OK"),
                                   (second, {}, "^OK"), (second, {"kid": "a"}, "signature"),
                                   (third, {}, "signature"), (third, {"kid": "enc"}, r"\(kid\)")):
            self.assertRegex(self.log_in(self.jwt(key, header=header)), reply, header)
        self.keys.write_text(json.dumps(jwk("RS256", second, kid="b")))
        self.assertTrue(self.reload(self.one))
        self.assertIn(b"revoked", before.rest())

    def test_an_unusable_key_does_not_reject_its_set(self):
        good = jwk("RS256", self.key, use=None, alg=None, kid=None, key_ops=None, d=None)
        self.keys.write_text(json.dumps({"keys": [{"kty": "RSA", "x5c": ["AA"]}, 7, good]}))
        code, text = self.check_config(self.one)
        self.assertEqual(code, 0, text)
        self.one.start().wait_ready()
        self.assertEqual(self.log_in(self.jwt()), "OK")
        self.one.wait_for_log_match("(?s)key 1 is not a valid public key.*key 2 is not")

    def test_coordinates_without_leading_zeros(self):
        def coordinate(name):
            return base64.urlsafe_b64decode(public[name] + "==")
        # Every second coordinate on this curve begins with a zero byte.
        public = None
        while public is None or coordinate("x")[0] != 0:
            key = self.new_key("ec", ("EC", "-pkeyopt", "ec_paramgen_curve:P-521"))
            public = jwk("ES512", key)
        self.keys.write_text(json.dumps(public | {"x": base64url(coordinate("x").lstrip(b"\0")),
                                                  "y": base64url(b"\0" + coordinate("y"))}))
        self.options["algorithm"] = "ES512"
        self.assertEqual(self.check_config(self.one)[0], 0)
        self.one.start().wait_ready()
        self.assertEqual(self.log_in(self.jwt(key, "ES512")), "OK")

    def test_errors_in_a_key_set(self):
        good = jwk("RS256", self.key)
        weak = jwk("RS256", self.new_key("weak", ("RSA", "-pkeyopt", "rsa_keygen_bits:1024")))
        for content, cause in (
                (json.dumps({"keys": [good]})[:-2].encode(), "invalid JSON"),
                (json.dumps({"keys": [good]}).encode("utf-16"), "UTF-16"),
                ({"jwks_uri": "https://idp/keys"}, "jwks_uri"), ({"keys": 1}, 'list "keys"'),
                ({"keys": []}, "holds no key"), ({"keys": [7]}, "key 1 is not"),
                ({"keys": [good | {"n": "???"}]}, "key 1 is not a valid"),
                ({"keys": [good | {"e": "AQ"}]}, "key 1 is not a valid"),
                ({"keys": [good | {"d": "AQAB"}]}, "private"), ({"keys": [weak]}, "1024-bit"),
                ({"keys": [good | {"alg": "RS512"}]}, 'key 1 is for the algorithm "RS512"')):
            self.keys.write_bytes(
                content if isinstance(content, bytes) else json.dumps(content).encode())
            code, text = self.check_config(self.one)
            self.assertEqual(code, 78, text)
            self.assertIn(cause, text)

    def test_every_algorithm(self):
        self.one.start().wait_ready()
        keys = {f"{family}S{bits}": self.key for family in "RP" for bits in (256, 384, 512)}
        keys["EdDSA"] = self.new_key("EdDSA", ("ED25519",))
        for alg, (curve, _) in CURVES.items():
            keys[alg] = self.new_key(alg, ("EC", "-pkeyopt", f"ec_paramgen_curve:{curve}"))
        self.keys.write_text(json.dumps({"keys": [jwk(alg, key) for alg, key in keys.items()]}))
        for alg, key in keys.items():
            self.options["algorithm"] = alg
            self.assertTrue(self.reload(self.one))
            head, claims, signature = self.jwt(key, alg).split(".")
            self.assertEqual(self.log_in(f"{head}.{claims}.{signature}"), "OK", alg)
            other_claims = self.jwt(key, alg, roles=["root"]).split(".")[1]
            clients = [self.keep(Redis(self.one.host)) for _ in range(3)]
            for client, wrong in zip(clients, (f"{other_claims}.{signature}", f"{claims}.",
                                               f"{claims}.{signature}AAAA")):
                client.send(["AUTH", f"{head}.{wrong}"])
            for client in clients:
                self.assertIn("signature does not match", client.reply(), alg)
