"""Installs the charts on a real API server, on loopback and without a kubelet: `cargo xtask kubernetes`.

No pod runs. Traefik reads the chart's Ingresses and routes, and sends their traffic to a local gateway.
"""

import json
import os
import secrets
import shutil
from pathlib import Path

from helm import CHART, EVERYTHING, GUIDE, ROOT
from servers import PORTS, TIMEOUT, Gateway, Servers, must, verify
from tap import finish, report, run

# The release that Traefik 3.7 needs.
GATEWAY_API = "sigs.k8s.io/gateway-api@v1.5.1"
DIGEST = "sha256:" + "0" * 64


class Cluster:
    """etcd and an API server, whose default namespace enforces the pod security level `restricted`."""

    def __init__(self, servers):
        self.servers = servers
        self.folder = folder = servers.folder
        etcd, peer = (f"http://127.0.0.1:{next(PORTS)}" for _ in range(2))
        urls = [f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}"]
        urls += [f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]
        servers.start("etcd", ["etcd", "--unsafe-no-fsync", *urls], {"PATH": os.environ["PATH"]})
        port, token = next(PORTS), secrets.token_hex()
        self.url, self.ca_file = f"https://127.0.0.1:{port}", folder / "apiserver.crt"
        (folder / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
        must(["openssl", "genrsa", "-out", folder / "accounts.pem", "2048"])
        options = {
            "etcd-servers": etcd,
            "bind-address": "127.0.0.1",
            "advertise-address": "127.0.0.1",
            "secure-port": port,
            "endpoint-reconciler-type": "none",
            # The cache waits for progress notifications, which etcd 3.4 lacks.
            "watch-cache": "false",
            "cert-dir": folder,
            "token-auth-file": "tokens.csv",
            "authorization-mode": "RBAC",
            "service-account-issuer": self.url,
            "service-account-key-file": "accounts.pem",
            "service-account-signing-key-file": "accounts.pem",
        }
        self.config = folder / "kubeconfig"
        # Nothing is inherited that could lead to another cluster.
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "KUBECONFIG": str(self.config)}
        flags = [f"--{key}={value}" for key, value in options.items()]
        servers.start("apiserver", ["kube-apiserver", *flags], self.env)
        config = {
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.ca_file)}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "default"}}],
            "current-context": "test",
        }
        self.config.touch(0o600)
        self.config.write_text(json.dumps(config))
        for path in ["/readyz", "/api/v1/namespaces/default"]:
            servers.until(f"{path} is served", lambda: self.attempt(f"kubectl get --raw {path}")[0] == 0, TIMEOUT)
        self.run("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
        self.run("kubectl create serviceaccount default")

    def attempt(self, line, *arguments, stdin=None, runner=run):
        command = [*line.split(), *arguments, f"--kubeconfig={self.config}"]
        return runner(command, input=stdin if isinstance(stdin, str) else json.dumps(stdin), env=self.env)

    def run(self, line, *arguments, stdin=None):
        return self.attempt(line, *arguments, stdin=stdin, runner=must)

    def get(self, name):
        return json.loads(self.run(f"kubectl get {name} --output=json"))

    def create(self, version, kind, metadata, **fields):
        self.run("kubectl create -f -", stdin={"apiVersion": version, "kind": kind, "metadata": metadata, **fields})

    def await_kinds(self, *kinds):
        self.servers.until(f"{kinds} exist", lambda: {*kinds} <= {*self.attempt("kubectl api-resources")[1].split()})

    def define(self, group, version, kind):
        """Stands in for an operator's definition of a kind, and validates nothing."""
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        plural = f"{kind.lower()}s"
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
        spec["versions"] = [{"name": version, "served": True, "storage": True, "schema": schema}]
        self.create("apiextensions.k8s.io/v1", "CustomResourceDefinition", {"name": f"{plural}.{group}"}, spec=spec)
        self.await_kinds(kind)

    def upgrade(self, values):
        """Installs or upgrades the gateway's chart, and returns its notes."""
        return self.run("helm upgrade --install beegate --values -", CHART, stdin=values)

    def refusal(self, spec):
        """Why a pod is not admitted. Pod security only warns about Deployments."""
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec}
        code, _, error = self.attempt("kubectl create --dry-run=server -f -", stdin=pod)
        return error if code else ""

    def check_pod(self, deployment, what):
        spec = self.get(f"deployment/{deployment}")["spec"]["template"]["spec"]
        refusal = self.refusal(spec)
        report(not refusal, f"{what} is admitted", refusal)
        return spec


def check_lifecycle(cluster):
    def state():
        deployment, secret = cluster.get("deployment/beegate secret/beegate-fleet")["items"]
        spec = deployment["spec"]
        return spec["replicas"], spec["template"]["spec"]["containers"][0]["image"], secret["data"]

    notes = cluster.upgrade({})
    replicas, image, secret = state()
    report(replicas == 3, "the chart installs three replicas", notes)
    report("no alerts" in notes and "not counted" in notes, "the notes say that alerts and counts are missing", notes)
    refusal = cluster.refusal(cluster.check_pod("beegate", "its pod") | {"securityContext": {}})
    report("restricted" in refusal, "without its security context it is not", refusal)
    cluster.run("kubectl create --dry-run=server -f -", stdin=cluster.run("helm get hooks beegate"))
    cluster.run("kubectl scale deployment/beegate --replicas=5")
    for tag in ["second", "third"]:
        cluster.upgrade({"replicaCount": None, "image": {"tag": tag}})
    report(state() == (5, "beegate:third", secret), "upgrades keep the scaled replicas and the fleet's secret")
    cluster.run("helm rollback beegate")
    report(state() == (5, "beegate:second", secret), "so does a rollback")
    cluster.run("helm rollback beegate 1 --force-conflicts")
    report(state() == (3, image, secret), "a forced one restores replicaCount")


def check_fleet_secret(cluster: Cluster) -> None:
    """Syncs the chart as Argo CD does, and upgrades a release whose Secret is mutable."""

    def sync() -> tuple[int, str, str]:
        manifest = cluster.run("helm template synced --show-only templates/secret.yaml", CHART)
        return cluster.attempt("kubectl apply -f -", stdin=manifest)

    first, second = sync(), sync()
    report(first[0] == 0 and "immutable" in second[2], "a second sync does not replace the secret", str(second))
    cluster.run("kubectl delete secret synced-beegate-fleet")
    older = shutil.copytree(CHART, cluster.folder / "older")
    template = older / "templates/secret.yaml"
    template.write_text(template.read_text().replace("immutable: true", ""))
    cluster.run("helm install older", older)
    cluster.run("helm upgrade older", CHART)
    code, _, error = cluster.attempt("helm rollback older")
    report(code == 0, "a release with a mutable Secret can be upgraded and rolled back", error)
    cluster.run("helm uninstall older")


def check_backlog_secret(cluster: Cluster) -> None:
    """Checks when the notes warn that `backlog.existingSecret` gives the gateways no credentials."""
    is_named = "backlog.existingSecret names" in cluster.upgrade(GUIDE)
    report(is_named, "the notes warn about a missing Secret for the backlog")
    for keys, config, is_usable in [
        (["username", "password"], "", False),
        (["username", "password"], "workers.backlog.interval = '10s'", False),
        (["CAMUNDA_BASIC_AUTH_USERNAME", "CAMUNDA_BASIC_AUTH_PASSWORD"], "", True),
        (["CAMUNDA_CLIENT_ID", "CAMUNDA_CLIENT_SECRET", "CAMUNDA_OAUTH_URL"], "", True),
        (["CAMUNDA_BASIC_AUTH_PASSWORD"], "workers.backlog.user = 'demo'", True),
    ]:
        cluster.create("v1", "Secret", {"name": "credentials"}, stringData=dict.fromkeys(keys, "text"))
        notes = cluster.upgrade(GUIDE | {"config": config})
        verdict = "accept" if is_usable else "warn about"
        report(("not counted" in notes) != is_usable, f"they {verdict} the keys {keys} with {config!r}", notes)
        cluster.run("kubectl delete secret credentials")


def check_alerts(cluster):
    cluster.create("v1", "Secret", {"name": "credentials"}, stringData={"CAMUNDA_CLIENT_ID": "beegate"})
    kinds = ["ServiceMonitor", "PrometheusRule"]
    for kind in kinds:
        cluster.define("monitoring.coreos.com", "v1", kind)
    off = {"serviceMonitor": {"enabled": False}, "prometheusRule": {"enabled": False}}
    for values, wanted in [(GUIDE, kinds), (GUIDE | off, [])]:
        notes = cluster.upgrade(values)
        found = [one["kind"] for one in cluster.get(",".join(kinds))["items"]]
        warns = "WARNING" in notes
        report(found == wanted and warns != bool(wanted), f"with the Prometheus Operator it creates {wanted}", notes)
    cluster.run("kubectl delete secret credentials")


def check_values(cluster):
    cluster.run("kubectl create priorityclass gateways --value=1000")
    zones = {"topologyKey": "topology.kubernetes.io/zone", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    values = {
        "image": {"digest": DIGEST},
        "autoscaling": {"enabled": True},
        "serviceAccount": {"create": True, "annotations": {"role": "gateway"}},
        "priorityClassName": "gateways",
        "topologySpreadConstraints": [zones],
    }
    cluster.run("kubectl scale deployment/beegate --replicas=4")
    cluster.upgrade(EVERYTHING | values)
    pod = cluster.check_pod("beegate", "its pod with all values")
    seen = pod["containers"][0]["image"], pod["serviceAccountName"], pod["priorityClassName"]
    report(seen == (f"beegate@{DIGEST}", "beegate", "gateways"), "it has the digest, account and priority", str(seen))
    target = cluster.get("hpa/beegate")["spec"]["scaleTargetRef"]
    deployment = cluster.get(f"{target['kind']}/{target['name']}")["spec"]
    report(deployment["replicas"] == 4, "the autoscaler's Deployment keeps its replicas")
    spread = pod["topologySpreadConstraints"]
    report(spread == [zones | {"labelSelector": deployment["selector"]}], "its pods spread over zones", str(spread))


def check_traffic(servers, cluster):
    """Runs a process through Traefik, with the token of a service account."""
    role = "--clusterrole=system:service-account-issuer-discovery"
    cluster.run(f"kubectl create clusterrolebinding keys {role} --group=system:unauthenticated")
    gateway = Gateway(servers, mode="oidc", issuer=cluster.url, ca_file=cluster.ca_file)
    servers.until("the gateway has the API server's keys", lambda: gateway.probe("joined")[0] == 200)
    token = {"CAMUNDA_OAUTH_TOKEN": cluster.run("kubectl create token default --audience=zeebe-api").strip()}
    # An address of type IPv4 must not be loopback.
    cluster.create(
        "discovery.k8s.io/v1",
        "EndpointSlice",
        {"name": "beegate", "labels": {"kubernetes.io/service-name": "beegate"}},
        addressType="FQDN",
        endpoints=[{"addresses": ["127.0.0.1"], "conditions": {"ready": True, "serving": True}}],
        ports=[{"name": "grpc", "port": gateway.grpc}, {"name": "rest", "port": gateway.rest}],
    )
    ports = {f"{kind}-{api}": next(PORTS) for kind in ["ingress", "route"] for api in ["grpc", "rest"]}
    module = json.loads(must(["go", "mod", "download", "-json", GATEWAY_API], cwd=cluster.folder))
    cluster.run("kubectl create -f", Path(module["Dir"]) / "config/crd/standard")
    cluster.await_kinds("Gateway", "GatewayClass", "GRPCRoute", "HTTPRoute")
    version, name = "gateway.networking.k8s.io/v1", {"name": "traefik"}
    cluster.create("networking.k8s.io/v1", "IngressClass", name, spec={"controller": "traefik.io/ingress-controller"})
    cluster.create(version, "GatewayClass", name, spec={"controllerName": "traefik.io/gateway-controller"})
    # Only `localhost` resolves everywhere, so ports separate what hosts usually do.
    listeners = [
        {"name": api, "port": ports[f"route-{api}"], "protocol": "HTTP", "allowedRoutes": {"kinds": [{"kind": kind}]}}
        for api, kind in [("grpc", "GRPCRoute"), ("rest", "HTTPRoute")]
    ]
    cluster.create(version, "Gateway", name, spec={"gatewayClassName": "traefik", "listeners": listeners})
    ingress = {"className": "traefik", "externalTls": True, "trustedProxies": ["127.0.0.1"]}
    routes = {"parentRefs": [name]}
    for api in ["grpc", "rest"]:
        routes[api] = {"host": "localhost"}
        annotations = {"traefik.ingress.kubernetes.io/router.entrypoints": f"ingress-{api}"}
        ingress[api] = routes[api] | {"annotations": annotations}
    cluster.upgrade({"replicaCount": None, "ingress": ingress, "gatewayApi": routes})
    command = ["traefik", "--global.checknewversion=false", "--global.sendanonymoususage=false"]
    command += ["--providers.kubernetesingress", "--providers.kubernetesgateway"]
    command += [f"--entrypoints.{entry}.address=127.0.0.1:{port}" for entry, port in ports.items()]
    servers.start("traefik", command, cluster.env)
    for kind in ["ingress", "route"]:
        target = f"localhost:{ports[f'{kind}-grpc']}", f"localhost:{ports[f'{kind}-rest']}", token
        servers.until(f"Traefik serves each {kind}", lambda: verify(*target)[0] == 0)
        code, out = verify(*target, "--run-process")
        report(code == 0 and "WARN" not in out, f"a service account runs a process through each {kind}", out)


def check_envoy_gateway(cluster: Cluster) -> None:
    """Upgrades a release that has routes, once Envoy Gateway is installed."""
    version, kind = "gateway.envoyproxy.io/v1alpha1", "BackendTrafficPolicy"
    cluster.define(*version.split("/"), kind)

    def merges() -> list[str | None]:
        cluster.run("helm upgrade beegate --reset-then-reuse-values", CHART)
        return [one["spec"].get("mergeType") for one in cluster.get(kind)["items"]]

    cluster.create(version, kind, {"name": "beegate-grpc"}, spec={})
    report(merges() == [None, "StrategicMerge"], "an upgrade keeps the user's policy of the same name")
    cluster.run(f"kubectl delete {kind} beegate-grpc")
    report(merges() == ["StrategicMerge"] * 2, "each route gets a policy that extends the Gateway's")


def check_others(cluster):
    parent = cluster.folder / "parent"
    shutil.copytree(CHART, parent / "charts/beegate")
    dependency = {"name": "beegate", "version": "*", "condition": "beegate.enabled"}
    chart = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]}
    (parent / "Chart.yaml").write_text(json.dumps(chart))
    cluster.run("helm install parent --set beegate.enabled=true", parent)
    cluster.check_pod("parent-beegate", "as a dependency, its pod")

    cluster.define("keda.sh", "v1alpha1", "ScaledObject")
    worker = CHART.with_name("worker")
    cluster.run("helm install worker --set image=worker:1,jobType=mail", worker)
    cluster.run("kubectl scale deployment/worker --replicas=7")
    cluster.run("helm upgrade worker --set image=worker:2,jobType=mail", worker)
    cluster.run("helm rollback worker")
    image = cluster.check_pod("worker", "the worker's pod")["containers"][0]["image"]
    seen = image, cluster.get("deployment/worker")["spec"]["replicas"]
    report(seen == ("worker:1", 7), "the worker keeps its replicas through an upgrade and a rollback", str(seen))

    cluster.run("helm uninstall beegate parent worker")
    left = cluster.run("kubectl get deployments,secrets,configmaps,ingresses,grpcroutes,httproutes --output=name")
    report(not left, "uninstalling leaves nothing", left)
    manifests = ROOT / "deploy/kubernetes"
    code, _, error = cluster.attempt("kubectl create --dry-run=server --warnings-as-errors -f", manifests)
    report(code == 0, "the plain manifests are accepted without a warning", error)


def main():
    with Servers() as servers:
        cluster = Cluster(servers)
        check_lifecycle(cluster)
        check_fleet_secret(cluster)
        check_backlog_secret(cluster)
        check_alerts(cluster)
        check_values(cluster)
        check_traffic(servers, cluster)
        check_envoy_gateway(cluster)
        check_others(cluster)
    finish()


if __name__ == "__main__":
    main()
