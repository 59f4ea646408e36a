"""Tests the modes `oidc` and `identity` with a real Keycloak on loopback: `cargo xtask keycloak`."""

import base64
import json
import os
import shutil
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import urlencode

from servers import PORTS, TIMEOUT, Gateway, Servers, fetch, must
from tap import finish, report

VERSION = "26.7.3"
ALGORITHMS = ["RS256", "ES256", "PS256", "PS384", "PS512", "EdDSA"]
PORT = next(PORTS)
BACKEND = f"http://127.0.0.1:{PORT}/auth/realms/camunda"
# The second realm calls itself by an address where nothing listens, as one behind an ingress does.
PUBLIC = f"http://127.0.0.1:{next(PORTS)}/auth"
TOKEN_PATH = "/protocol/openid-connect/token"


def environment(folder):
    return os.environ | {
        # Keycloak looks for SSSD on the system's bus. This address leads nowhere.
        "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={folder}/no-bus",
        # The optimising compiler costs more than it saves in so short a run.
        "JAVA_OPTS": "-Xms256m -Xmx768m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
    }


def install():
    """Downloads and builds Keycloak, unless the cache has it."""
    home = Path(os.environ["XTASK_CACHE"]) / f"keycloak-{VERSION}"
    if not home.exists():
        with tempfile.TemporaryDirectory(dir=home.parent) as folder:
            artifact = f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{VERSION}:tar.gz"
            must(["mvn", "-B", "-q", "dependency:copy", artifact, f"-DoutputDirectory={folder}"], cwd=folder)
            must(["tar", "xzf", f"keycloak-quarkus-dist-{VERSION}.tar.gz"], cwd=folder)
            built = Path(folder) / home.name
            must([built / "bin/kc.sh", "build", "--db=dev-mem", "--http-relative-path=/auth"], env=environment(folder))
            built.rename(home)
    return home


def client(name, algorithm, audience="zeebe-api"):
    config = {"included.custom.audience": audience, "access.token.claim": "true"}
    mapper = {"name": "aud", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper", "config": config}
    return {
        "clientId": name,
        "secret": "secret",
        "serviceAccountsEnabled": True,
        "attributes": {"access.token.signed.response.alg": algorithm},
        "protocolMappers": [mapper],
    }


def start(servers):
    home = shutil.copytree(install(), servers.folder / "keycloak")
    clients = [client(name, name) for name in [*ALGORITHMS, "HS256"]] + [client("portal", "RS256", "billing")]
    hidden = {"clients": clients[:1], "attributes": {"frontendUrl": PUBLIC}}
    (home / "data/import").mkdir(parents=True)
    for name, realm in [("camunda", {"clients": clients}), ("hidden", hidden)]:
        realm |= {"realm": name, "enabled": True, "accessTokenLifespan": 3600}
        (home / f"data/import/{name}-realm.json").write_text(json.dumps(realm))
    command = [home / "bin/kc.sh", "start", "--optimized", "--cache=local", "--import-realm", "--http-enabled=true"]
    command += ["--http-host=127.0.0.1", f"--http-port={PORT}", f"--hostname=http://127.0.0.1:{PORT}/auth"]
    return servers.start("keycloak", command, environment(servers.folder))


def token(name, realm=BACKEND):
    form = {"grant_type": "client_credentials", "client_id": name, "client_secret": "secret"}
    status, body = fetch(realm + TOKEN_PATH, body=urlencode(form).encode())
    assert status == 200, body
    return json.loads(body)["access_token"]


def part(jwt, index):
    return json.loads(base64.urlsafe_b64decode(jwt.split(".")[index] + "=="))


def check_tokens(servers, gateway):
    # Keycloak creates a key when an algorithm is first used, so these are also rotations.
    for algorithm in ALGORITHMS:
        signed = token(algorithm)
        servers.until(f"{algorithm} is accepted", lambda: gateway.call(signed)[0] == 200)
        forged = signed.rsplit(".", 1)[0] + "." + token(algorithm).rsplit(".", 1)[1]
        seen = part(signed, 0)["alg"], gateway.call(forged)[0]
        report(seen == (algorithm, 401), f"{algorithm} is accepted, but not with another token's signature", str(seen))
    status, body = gateway.call(token("HS256"))
    report(status == 401 and "algorithm is not accepted" in body, "HS256 is refused for its algorithm", body)

    oauth = {"CAMUNDA_CLIENT_ID": "EdDSA", "CAMUNDA_CLIENT_SECRET": "secret", "CAMUNDA_OAUTH_URL": BACKEND + TOKEN_PATH}
    code, out = gateway.verify(oauth, "--run-process")
    report(code == 0 and "WARN" not in out, "verify runs a process with client credentials", out)
    foreign = token("portal")
    code, out = gateway.verify({"CAMUNDA_OAUTH_TOKEN": foreign})
    expiry = datetime.fromtimestamp(part(foreign, 1)["exp"], UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    shown = all(claim in out for claim in (BACKEND, "billing", expiry)) and foreign not in out
    report(code == 1 and shown, "verify shows a refused token's issuer, audience and expiry", out)


def check_addresses(servers):
    hidden = BACKEND.replace("camunda", "hidden")
    for mode, more in [("oidc", {"issuer": f"{PUBLIC}/realms/hidden"}), ("identity", {})]:
        gateway = Gateway(servers, mode=mode, issuer_backend_url=hidden, **more)
        status, body = gateway.call(token("RS256", hidden))
        report(status == 200, f"mode {mode} gets its keys from issuer_backend_url", body + gateway.log.read_text())
    status, body = Gateway(servers, mode="oidc", issuer=BACKEND + "/").call(token("RS256"))
    report(status == 200, "the issuer may have a final slash", body)
    for issuer, cause in [(hidden, "names the issuer"), (BACKEND.replace("/auth", ""), "status 404")]:
        gateway = Gateway(servers, mode="oidc", issuer=issuer)
        refused = gateway.call(token("RS256"))[0]
        status, body = gateway.probe("joined")
        report((refused, status) == (503, 503) and cause in body, f"it does not join with the issuer {issuer}", body)
        url = issuer + "/.well-known/openid-configuration"
        servers.until("the log has the URL", lambda: url in gateway.log.read_text())


def main():
    with Servers() as servers:
        gateway = Gateway(servers, mode="oidc", issuer=BACKEND, keys_cooldown="100ms", keys_refresh="1s")
        seen = gateway.probe("joined")[0], gateway.probe("ready")[0]
        report(seen == (503, 503), "it is not ready before Keycloak starts", str(seen))
        keycloak = start(servers)
        servers.until("Keycloak has started", lambda: "Listening on" in servers.logs[keycloak].read_text(), TIMEOUT)
        servers.until("it serves its realm", lambda: fetch(BACKEND)[0] == 200, TIMEOUT)
        check_addresses(servers)
        servers.until("the gateway joins without a call", lambda: gateway.probe("joined")[0] == 200)
        check_tokens(servers, gateway)

        unused, logged = token("PS256"), len(gateway.log.read_text())
        servers.stop(keycloak)
        servers.until("the outage is noticed", lambda: "identity_keys_not_fetched" in gateway.log.read_text()[logged:])
        seen = gateway.probe("joined")[0], gateway.probe("ready")[0], gateway.call(unused)[0]
        report(seen == (200, 200, 200), "in an outage it stays ready, and accepts tokens", str(seen))
        code, out = Gateway(servers, mode="oidc", issuer=BACKEND).verify({"CAMUNDA_OAUTH_TOKEN": unused})
        explained = "Unavailable" in out and "issuer_backend_url" in out
        report(code == 1 and explained, "a gateway that starts in the outage is unavailable, and verify says why", out)
    finish()


if __name__ == "__main__":
    main()
