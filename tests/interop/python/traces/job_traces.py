"""Follows one trace from a creation or message to each worker, through a fleet of two gateways.

The client and the worker use the OpenTelemetry SDK. They and the gateways export to the Collector's
OTLP receiver in TEST_COLLECTOR, which prints what it accepts.
"""

import json
import os
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import grpc
from launcher import TIMEOUT, Gateway, gateway, member, request
from opentelemetry import propagate
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.trace import Tracer
from ports import free_port
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

JOB = "one-task-job"
PROCESS = (Path(__file__).resolve().parents[2] / "resources" / "one_task.bpmn").read_bytes()
BY_MESSAGE = b"""<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="t"><message id="m" name="go"/>
  <process id="by-message" isExecutable="true">
    <startEvent id="s"><messageEventDefinition messageRef="m"/></startEvent>
    <sequenceFlow id="f" sourceRef="s" targetRef="t"/>
    <serviceTask id="t"><extensionElements><zeebe:taskDefinition type="pushed"/></extensionElements></serviceTask>
  </process></definitions>"""

spans: list[dict[str, Any]] = []


def collect(collector: subprocess.Popen[str]) -> None:
    for line in collector.stdout or []:
        for resource in json.loads(line)["resourceSpans"]:
            spans.extend(span for scope in resource["scopeSpans"] for span in scope["spans"])


def wait_for(what: str, probe: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + TIMEOUT
    while not (found := probe()):
        assert time.monotonic() < deadline, f"{what}; the spans are {[span['name'] for span in spans]}"
        time.sleep(0.05)
    return found


def expect(trace_id: int, parents: dict[str, str]) -> dict[str, Any]:
    """Waits for the named spans of a trace, and checks the name of each one's parent."""
    of_trace = lambda: {span["name"]: span for span in spans if span["traceId"] == f"{trace_id:032x}"}
    wait_for(f"the trace has {list(parents)}", lambda: {*parents, *parents.values()} <= of_trace().keys())
    found = of_trace()
    for name, parent in parents.items():
        assert found[name]["parentSpanId"] == found[parent]["spanId"], (name, parent)
        print(f"ok - '{name}' is a child of '{parent}'", flush=True)
    return found


def headers() -> dict[str, str]:
    carrier: dict[str, str] = {}
    propagate.inject(carrier)
    return carrier


def polled(tracer: Tracer, first: GatewayStub, second: GatewayStub) -> None:
    """The worker fetches other variables, and completes the job at another gateway without a context."""
    with tracer.start_as_current_span("checkout") as root:
        creation = pb.CreateProcessInstanceRequest(bpmnProcessId="one-task", version=-1, variables='{"a":1,"b":2}')
        first.CreateProcessInstance(creation, metadata=list(headers().items()))
    poll = pb.ActivateJobsRequest(type=JOB, worker="w", timeout=60_000, maxJobsToActivate=1, fetchVariable=["a"])
    [job] = [job for response in second.ActivateJobs(poll) for job in response.jobs]
    variables = json.loads(job.variables)
    assert variables.keys() == {"a", "traceContext"}, variables
    with tracer.start_as_current_span("work", context=propagate.extract(variables["traceContext"])):
        first.CompleteJob(pb.CompleteJobRequest(jobKey=job.key))
    children = dict.fromkeys([f"activate {JOB}", "work", f"complete {JOB}"], "CreateProcessInstance")
    expect(root.get_span_context().trace_id, {"CreateProcessInstance": "checkout", **children})


def pushed(tracer: Tracer, first: Gateway, stub: GatewayStub) -> None:
    """A message over REST starts the instance, a stream gets the job, and the job times out."""
    jobs = stub.StreamActivatedJobs(pb.StreamActivatedJobsRequest(type="pushed", worker="w", timeout=1_000))
    streams = lambda: request(f"{first.admin}/actors/job-streams")["observed"]["registrations"]
    wait_for("the stream is registered", lambda: any(stream["brokers"] for stream in streams()))
    with tracer.start_as_current_span("notify") as root:
        message = {"name": "go", "correlationKey": ""}
        request(f"{first.rest}/v2/messages/publication", message, {**headers(), "tracestate": "vendor=1"})
    assert json.loads(next(jobs).variables)["traceContext"]["tracestate"] == "vendor=1"
    jobs.cancel()
    call = "POST /v2/messages/publication"
    found = expect(root.get_span_context().trace_id, {call: "notify", "activate pushed": call, "time out pushed": call})
    assert found["time out pushed"]["status"]["code"] == 2, found


def deploy(stub: GatewayStub, broker: Gateway) -> None:
    resources = [pb.Resource(name="a.bpmn", content=PROCESS), pb.Resource(name="b.bpmn", content=BY_MESSAGE)]
    stub.DeployResource(pb.DeployResourceRequest(resources=resources))
    engines = lambda: [partition["stats"]["engine"] for partition in request(f"{broker.admin}/broker")["partitions"]]
    wait_for("all partitions have both", lambda: all(engine["process_definitions"] == 2 for engine in engines()))


def main() -> None:
    address = f"127.0.0.1:{free_port()}"
    with ExitStack() as stack:
        collector = subprocess.Popen([os.environ["TEST_COLLECTOR"], address], stdout=subprocess.PIPE, text=True)
        stack.callback(collector.kill)
        assert collector.stdout and collector.stdout.readline() == "ready\n"
        threading.Thread(target=collect, args=(collector,), daemon=True).start()
        provider = TracerProvider()
        provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter(f"http://{address}/v1/traces")))
        tracing = [f"tracing.otlp_endpoint=http://{address}", "tracing.context_variable=traceContext"]
        broker = stack.enter_context(gateway())
        fleet = [stack.enter_context(gateway(*member(broker, name), *tracing)) for name in ("a", "b")]
        wait_for("the fleet has formed", lambda: all(len(request(f"{it.admin}/fleet")["members"]) == 2 for it in fleet))
        stubs = [GatewayStub(stack.enter_context(grpc.insecure_channel(one.grpc))) for one in fleet]
        deploy(stubs[0], broker)
        polled(provider.get_tracer("test"), *stubs)
        pushed(provider.get_tracer("test"), fleet[0], stubs[0])


if __name__ == "__main__":
    main()
