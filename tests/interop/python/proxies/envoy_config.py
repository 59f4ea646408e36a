"""Translates our rendered Helm chart into Envoy's configuration, as three controllers would.

The rules and defaults were read in the source of Contour, Envoy Gateway and Istio of August 2026.
What a controller leaves unset has Envoy's default, such as 15 s for a call and 1,024 open calls.
"""

import json
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

Json = dict[str, Any]
CHART = Path(__file__).resolve().parents[4] / "deploy/helm/beegate"
HOSTS = {"grpc": {"host": "grpc.example"}, "rest": {"host": "rest.example"}}
VALUES = {
    "ingress": {"className": "contour", "externalTls": True, "trustedProxies": ["127.0.0.1"], **HOSTS},
    "gatewayApi": {"parentRefs": [{"name": "public"}], **HOSTS},
    "backendTrafficPolicy": {"enabled": True},
}
# Envoy's limits, with their names in a policy of Envoy Gateway.
LIMITS = {
    "max_connections": "maxConnections",
    "max_pending_requests": "maxPendingRequests",
    "max_requests": "maxParallelRequests",
}


class Chart:
    """The chart's objects. An `api` is `grpc` or `rest`."""

    def __init__(self, helm: list[str]) -> None:
        command = [*helm, "template", "beegate", str(CHART), "--values", "-"]
        manifest = subprocess.check_output(command, input=json.dumps(VALUES), text=True)
        self.objects = {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(manifest) if one}

    def annotations(self, kind: str, name: str) -> Json:
        return self.objects[kind, name]["metadata"].get("annotations", {})

    def uses_http2(self, api: str) -> bool:
        (port,) = [port for port in self.objects["Service", "beegate"]["spec"]["ports"] if port["name"] == api]
        return port.get("appProtocol") == "kubernetes.io/h2c"

    def route(self, api: str) -> Json:
        return self.objects["GRPCRoute" if api == "grpc" else "HTTPRoute", f"beegate-{api}"]

    def route_timeout(self, api: str) -> str | None:
        return self.route(api)["spec"]["rules"][0].get("timeouts", {}).get("request")

    def policy(self, api: str) -> Json:
        route = self.route(api)
        target = {"group": "gateway.networking.k8s.io", "kind": route["kind"], "name": route["metadata"]["name"]}
        for one in self.objects.values():
            if one["kind"] == "BackendTrafficPolicy" and target in one["spec"]["targetRefs"]:
                return one["spec"]
        return {}


@dataclass
class Hop:
    """The settings of one proxy on a call's way. Envoy treats None as unset."""

    route: Json
    limits: Json
    downstream: Json = field(default_factory=dict)
    upstream_windows: Json = field(default_factory=dict)
    upstream_idle: str | None = None
    buffer_bytes: int | None = None
    source: str = "127.0.0.1"


def duration(text: str | None) -> str | None:
    if text is None:
        return None
    if text == "infinity":
        return "0s"
    seconds = int(text[:-1]) * {"s": 1, "m": 60, "h": 3600}[text[-1]]
    return f"{seconds}s"


def windows(settings: Json) -> Json:
    """The HTTP/2 windows of Envoy Gateway."""

    def size(text: str) -> int:
        return int(text[:-2]) << {"Ki": 10, "Mi": 20, "Gi": 30}[text[-2:]]

    return {
        "initial_stream_window_size": size(settings.get("initialStreamWindowSize", "64Ki")),
        "initial_connection_window_size": size(settings.get("initialConnectionWindowSize", "1Mi")),
    }


def contour(chart: Chart, api: str) -> list[Hop]:
    timeout = chart.annotations("Ingress", f"beegate-{api}").get("projectcontour.io/response-timeout")
    if timeout == "0s":  # Contour takes zero for the default.
        timeout = None
    service = chart.annotations("Service", "beegate")
    limits = {name: service.get("projectcontour.io/" + name.replace("_", "-")) for name in LIMITS}
    return [Hop({"timeout": duration(timeout)}, limits, {"common_http_protocol_options": {"idle_timeout": "60s"}})]


def envoy_gateway(chart: Chart, api: str) -> list[Hop]:
    policy = chart.policy(api)
    timeouts = policy.get("timeout", {}).get("http", {})
    hop = Hop(
        route={"timeout": duration(chart.route_timeout(api) or timeouts.get("requestTimeout"))},
        limits={name: policy.get("circuitBreaker", {}).get(key) for name, key in LIMITS.items()},
        downstream={"http2_protocol_options": {**windows({}), "max_concurrent_streams": 100}},
        upstream_windows=windows(policy.get("http2", {})),
        upstream_idle=duration(timeouts.get("connectionIdleTimeout")),
        buffer_bytes=32768,
    )
    return [hop]


def istio(chart: Chart, api: str) -> list[Hop]:
    """Istio's gateway and the pod's sidecar, without mutual TLS between them."""
    limits = dict.fromkeys(LIMITS, 2**32 - 1)
    downstream = {"stream_idle_timeout": "0s"}
    outbound = {
        "timeout": duration(chart.route_timeout(api) or "0s"),
        "retry_policy": {"retry_on": "connect-failure,refused-stream,unavailable,cancelled", "num_retries": 2},
    }
    inbound = {"timeout": "0s", "retry_policy": {"retry_on": "reset-before-request", "num_retries": 2}}
    return [Hop(outbound, limits, downstream), Hop(inbound, limits, downstream, source="127.0.0.6")]


CONTROLLERS = {"contour": contour, "envoy-gateway": envoy_gateway, "istio": istio}


def extension(kind: str, **fields: Any) -> Json:
    return {"name": kind, "typed_config": {"@type": f"type.googleapis.com/envoy.extensions.{kind}", **fields}}


def address(port: int) -> Json:
    return {"socket_address": {"address": "127.0.0.1", "port_value": port}}


def listener(hop: Hop, port: int, target: int, certificate: Path | None, log: Path) -> Json:
    """Forwards to the cluster for the port `target`. With a certificate, it ends TLS and offers HTTP/2."""
    route = {"match": {"prefix": "/"}, "route": {"cluster": str(target), **hop.route}}
    manager = extension(
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix=str(port),
        route_config={"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [route]}]},
        access_log=[extension("access_loggers.file.v3.FileAccessLog", path=str(log))],
        http_filters=[extension("filters.http.router.v3.Router")],
        **hop.downstream,
    )
    chain: Json = {"filters": [manager]}
    if certificate:
        pair = {"certificate_chain": {"filename": str(certificate)}, "private_key": {"filename": f"{certificate}.key"}}
        tls = {"tls_certificates": [pair], "alpn_protocols": ["h2", "http/1.1"]}
        chain["transport_socket"] = extension("transport_sockets.tls.v3.DownstreamTlsContext", common_tls_context=tls)
    return {"address": address(port), "filter_chains": [chain], "per_connection_buffer_limit_bytes": hop.buffer_bytes}


def cluster(hop: Hop, target: int, http2: bool) -> Json:
    protocol = {"http2_protocol_options": hop.upstream_windows} if http2 else {"http_protocol_options": {}}
    kind = "upstreams.http.v3.HttpProtocolOptions"
    idle = {"idle_timeout": hop.upstream_idle}
    options = extension(kind, explicit_http_config=protocol, common_http_protocol_options=idle)
    endpoint = {"endpoint": {"address": address(target)}}
    return {
        "name": str(target),
        "connect_timeout": "10s",
        "load_assignment": {"cluster_name": str(target), "endpoints": [{"lb_endpoints": [endpoint]}]},
        "typed_extension_protocol_options": {f"envoy.extensions.{kind}": options["typed_config"]},
        "circuit_breakers": {"thresholds": [hop.limits]},
        "per_connection_buffer_limit_bytes": hop.buffer_bytes,
        "upstream_bind_config": {"source_address": {"address": hop.source, "port_value": 0}},
    }
