"""Validates the spans that a gateway exports against the official OTLP messages.

Acts as an OpenTelemetry collector, makes gRPC and REST calls, and expects their spans. Every export
must be an ExportTraceServiceRequest without unknown fields. Addresses come from the environment:
TEST_TOUR_GRPC, TEST_TOUR_REST, and TEST_OTLP_PORT, to which the gateway exports.
"""

import base64
import json
import os
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import grpc
from checks import check
from google.protobuf.json_format import Parse
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

TIMEOUT = 60
PARENT = "00f067aa0ba902b7"
IDS = ("traceId", "spanId", "parentSpanId")

exports: list[tuple[str, str, bytes]] = []


class Collector(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        exports.append((self.path, self.headers["Content-Type"], body))
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    def log_message(self, *_: object) -> None:
        pass


def as_protobuf(node):
    """Converts ids from OTLP's hexadecimal to the base64 of protobuf JSON; nothing else differs."""
    if isinstance(node, dict):
        ids = {n: base64.b64encode(bytes.fromhex(node[n])).decode() for n in IDS if n in node}
        return {name: ids.get(name) or as_protobuf(value) for name, value in node.items()}
    return [as_protobuf(item) for item in node] if isinstance(node, list) else node


def spans() -> list[Span]:
    found = []
    for path, kind, body in list(exports):
        assert (path, kind) == ("/v1/traces", "application/json"), (path, kind)
        exported = json.dumps(as_protobuf(json.loads(body)))
        # Strict parsing: an unknown field is an error.
        request = Parse(exported, ExportTraceServiceRequest(), ignore_unknown_fields=False)
        for resource in request.resource_spans:
            names = {one.key: one.value.string_value for one in resource.resource.attributes}
            assert names["service.name"] == "beegate", names
            found += [span for scope in resource.scope_spans for span in scope.spans]
    return found


def traceparent(number: int) -> str:
    return f"00-{number:032x}-{PARENT}-01"


def calls() -> None:
    with grpc.insecure_channel(os.environ["TEST_TOUR_GRPC"]) as channel:
        stub = GatewayStub(channel)
        at = lambda number: [("traceparent", traceparent(number))]
        stub.Topology(pb.TopologyRequest(), metadata=at(1), timeout=TIMEOUT)
        try:
            stub.CompleteJob(pb.CompleteJobRequest(jobKey=1 << 51), metadata=at(2), timeout=TIMEOUT)
            raise AssertionError("there is no such job")
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.NOT_FOUND, error
    headers = {"traceparent": traceparent(3), "tracestate": "vendor=1"}
    rest = urllib.request.Request(f"{os.environ['TEST_TOUR_REST']}/v2/topology", headers=headers)
    with urllib.request.urlopen(rest, timeout=TIMEOUT) as response:
        assert response.status == 200, response.status


def main() -> None:
    collector = ThreadingHTTPServer(("127.0.0.1", int(os.environ["TEST_OTLP_PORT"])), Collector)
    threading.Thread(target=collector.serve_forever, daemon=True).start()
    calls()
    end = time.monotonic() + TIMEOUT
    while len({span.trace_id for span in spans()}) < 3:
        assert time.monotonic() < end, f"only {exports}"
        time.sleep(0.05)
    collector.shutdown()
    by_trace: dict[int, list[Span]] = {}
    for span in spans():
        check(len(span.trace_id) == 16 and len(span.span_id) == 8, f"{span.name}: ids have the right length")
        check(0 < span.start_time_unix_nano <= span.end_time_unix_nano, f"{span.name} ends after it began")
        by_trace.setdefault(int.from_bytes(span.trace_id), []).append(span)
    check(sorted(by_trace) == [1, 2, 3], "every call has a trace, and no other trace is exported")
    for number, kind, name in [(1, "rpc.method", "Topology"), (2, "rpc.method", "CompleteJob"),
                               (3, "http.route", "/v2/topology")]:
        root = [s for s in by_trace[number] if s.parent_span_id.hex() == PARENT]
        check(len(root) == 1 and root[0].kind == Span.SPAN_KIND_SERVER, f"{name} is a server span")
        attributes = {one.key: one.value for one in root[0].attributes}
        check(attributes[kind].string_value == name, f"{name} is in {kind}")
    check(by_trace[3][0].trace_state == "vendor=1", "the trace state is propagated")
    job = {span.name: span for span in by_trace[2]}
    check("queue" in job and "broker" in job, "a command has a queue span and a broker span")
    root = next(s for s in by_trace[2] if s.parent_span_id.hex() == PARENT)
    check(all(job[n].parent_span_id == root.span_id for n in ("queue", "broker")), "both are within the call's span")
    code = {one.key: one.value.int_value for one in root.attributes}["rpc.grpc.status_code"]
    check(code == 5 and root.status.code == Status.STATUS_CODE_UNSET, "NOT_FOUND is not a server error")
    partition = {one.key: one.value.int_value for one in job["broker"].attributes}
    check(partition["zeebe.partition"] == 1, "the broker's span names the partition")


if __name__ == "__main__":
    main()
