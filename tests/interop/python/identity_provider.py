"""A mock of Keycloak and Camunda Identity: keys and discovery for one realm, and tenants.

    identity_provider.py PORT

It uses the first key in tests/keys. A token of the user `good` has access to the tenants `t1` and
`<default>`; the lookup fails for all other users. Configure gateways with

    CAMUNDA_IDENTITY_ISSUERBACKENDURL=http://127.0.0.1:PORT/realm
    CAMUNDA_IDENTITY_BASEURL=http://127.0.0.1:PORT
    CAMUNDA_IDENTITY_AUDIENCE=zeebe-api

`tokens` creates the tokens that the recordings refer to. RSA signing uses only the standard
library, which is good enough for public test keys.
"""

import base64
import hashlib
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

KEYS = Path(__file__).resolve().parents[2] / "keys"
AUDIENCE = "zeebe-api"
USER = "good"
TENANTS = [{"tenantId": "t1", "name": "Tenant 1"}, {"tenantId": "<default>", "name": "Default"}]
HOUR = 3600
# The DER-encoded identifier of SHA-256, which PKCS #1 signs together with the digest.
SHA256 = bytes.fromhex("3031300d060960864801650304020105000420")


class Key:
    """An RSA key pair with an id."""

    def __init__(self, kid: str, file: str) -> None:
        self.kid = kid
        # PKCS #8 is a sequence of a version, an algorithm, and the key as PKCS #1.
        _, _, inner = der((KEYS / file).read_bytes())[0]
        self.modulus, self.public, self.private = der(inner)[0][1:4]

    def sign(self, message: bytes) -> bytes:
        size = (self.modulus.bit_length() + 7) // 8
        digest = SHA256 + hashlib.sha256(message).digest()
        padded = b"\0\1" + b"\xff" * (size - len(digest) - 3) + b"\0" + digest
        signed = pow(int.from_bytes(padded, "big"), self.private, self.modulus)
        return signed.to_bytes(size, "big")

    def token(self, **claims) -> str:
        header = {"alg": "RS256", "typ": "JWT", "kid": self.kid}
        signed = ".".join(encoded(json.dumps(part).encode()) for part in (header, claims))
        return f"{signed}.{encoded(self.sign(signed.encode()))}"

    def published(self) -> dict:
        number = {"n": self.modulus, "e": self.public}
        return {"kty": "RSA", "kid": self.kid, "use": "sig", "alg": "RS256"} | {
            name: encoded(value.to_bytes((value.bit_length() + 7) // 8, "big"))
            for name, value in number.items()
        }


def der(data: bytes) -> list:
    """Decodes DER: integers as integers, sequences as lists, everything else as bytes."""
    found, at = [], 0
    while at < len(data):
        tag, size, at = data[at], data[at + 1], at + 2
        if size & 0x80:
            more = size & 0x7F
            size, at = int.from_bytes(data[at:at + more], "big"), at + more
        value, at = data[at:at + size], at + size
        if tag == 0x02:
            found.append(int.from_bytes(value, "big"))
        else:
            found.append(der(value) if tag == 0x30 else value)
    return found


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def decoded(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


def signer() -> Key:
    return Key("k1", "test-only-rsa-1.pk8")


def tokens() -> dict:
    """The tokens used by the recordings, by name."""
    now = int(time.time())
    claims = {"sub": USER, "aud": AUDIENCE, "exp": now + HOUR}
    good, other = signer(), "test-only-rsa-2.pk8"
    return {
        "tok_good": good.token(**claims),
        "tok_expired": good.token(**claims | {"exp": now - HOUR}),
        "tok_wrongaud": good.token(**claims | {"aud": "another"}),
        "tok_wrongkid": Key("k2", other).token(**claims),
        "tok_badsig": Key("k1", other).token(**claims),
        "tok_noten": good.token(**claims | {"sub": "noten"}),
    }


class Provider(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        base = f"http://{self.headers['Host']}"
        if self.path == "/realm/protocol/openid-connect/certs":
            self.respond(200, {"keys": [signer().published()]})
        elif self.path == "/realm/.well-known/openid-configuration":
            keys = f"{base}/realm/protocol/openid-connect/certs"
            self.respond(200, {"issuer": f"{base}/realm", "jwks_uri": keys})
        elif self.path == "/api/tenants/for-token":
            token = self.headers.get("Authorization", "").removeprefix("Bearer ")
            user = json.loads(decoded(token.split(".")[1]))["sub"]
            self.respond(200, TENANTS) if user == USER else self.respond(500, {})
        else:
            self.respond(404, {})

    def respond(self, status: int, body) -> None:
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Provider).serve_forever()
