"""Runs the official clients with TLS and tokens behind Envoy, as each controller configures it for our chart.

TEST_PROGRAMS is a JSON object with the commands of the clients, the proxies and Helm. A client gets a token in
TOKEN, the proxies' certificate in the file CERTIFICATE, and an argument `NAME,GRPC_PORT,REST_PORT` for each proxy.
Through each, it streams the jobs of the type NAME and awaits the result of the process NAME. It then prints `done`,
and keeps its streams open. Java's client also has a mode for refused calls, which run through HAProxy and nginx too.
"""

import asyncio
import json
import os
import subprocess
import threading
import time
from contextlib import AsyncExitStack, ExitStack
from http.server import ThreadingHTTPServer

import grpc
from envoy_config import CONTROLLERS
from identity_provider import AUDIENCE, Provider, signer
from launcher import TIMEOUT, gateway, request, until
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub
from tls_proxies import PROGRAMS, Proxies, Proxy

# Longer than Envoy's default timeout of 15 s.
LONG_SECONDS = 20
# Enough for a JVM on a busy machine.
CLIENT_TIMEOUT = 300
# How many results each client awaits through a proxy. Java's uses both gRPC and REST.
RESULTS = {"java": 2, "node": 1, "python": 1}
MODEL = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="test">
  <process id="{name}" isExecutable="true">
    <startEvent id="start"/><sequenceFlow id="first" sourceRef="start" targetRef="wait"/>
    <intermediateCatchEvent id="wait">
      <timerEventDefinition><timeDuration>PT{seconds}S</timeDuration></timerEventDefinition>
    </intermediateCatchEvent>
    <sequenceFlow id="second" sourceRef="wait" targetRef="task"/>
    <serviceTask id="task"><extensionElements><zeebe:taskDefinition type="{name}"/></extensionElements></serviceTask>
  </process>
</definitions>"""


class Site:
    """An identity provider, a broker, and a gateway that requires tokens."""

    def __init__(self, stack: ExitStack) -> None:
        provider = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Provider))
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        issuer = f"http://127.0.0.1:{provider.server_port}/realm"
        self.token = signer().token(iss=issuer, sub="worker", aud=AUDIENCE, exp=int(time.time()) + 3600)
        self.broker = stack.enter_context(gateway())
        settings = [
            f"cluster.initial_contact_points={self.broker.contact}", "authentication.mode=oidc",
            f"authentication.issuer={issuer}", f"authentication.audience={AUDIENCE}",
            "proxies.trusted=127.0.0.1", "grpc.proxy_protocol=accept", "rest.proxy_protocol=accept",
        ]
        self.gateway = stack.enter_context(gateway(*settings))
        self.proxies = Proxies(stack, self.gateway)

    def deploy(self, name: str, seconds: int) -> None:
        model = pb.Resource(name=f"{name}.bpmn", content=MODEL.format(name=name, seconds=seconds).encode())
        with grpc.insecure_channel(self.broker.grpc) as channel:
            GatewayStub(channel).DeployResource(pb.DeployResourceRequest(resources=[model]), timeout=TIMEOUT)

    def count(self, kind: str, process: str) -> int:
        search = {"filter": {"processDefinitionId": process}, "page": {"limit": 1}}
        return request(f"{self.broker.rest}/v2/{kind}/search", search)["page"]["totalItems"]

    def streams(self) -> dict:
        return request(f"{self.gateway.admin}/actors/job-streams")["observed"]

    def has_stream(self, job_type: str) -> bool:
        return any(stream["type"] == job_type and stream["brokers"] for stream in self.streams()["registrations"])

    def connect(self, proxy: Proxy) -> grpc.aio.Channel:
        """A connection of its own, on which an unread stream takes only 64 KiB."""
        tls = grpc.ssl_channel_credentials(self.proxies.certificate.read_bytes())
        credentials = grpc.composite_channel_credentials(tls, grpc.access_token_call_credentials(self.token))
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0)]
        return grpc.aio.secure_channel(f"localhost:{proxy.grpc}", credentials, options)

    async def run_client(self, stack: ExitStack, library: str, proxies: list[Proxy], mode: str = "results") -> None:
        """Returns when the client is done. It keeps running until the stack ends."""
        command = PROGRAMS[library] + [f"{proxy.name}-{library},{proxy.grpc},{proxy.rest}" for proxy in proxies]
        env = {**os.environ, "TOKEN": self.token, "CERTIFICATE": str(self.proxies.certificate), "MODE": mode}
        client = subprocess.Popen(command, env=env, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        stack.callback(stack.enter_context(client).kill)
        line = await asyncio.wait_for(asyncio.to_thread(client.stdout.readline), CLIENT_TIMEOUT)
        assert line == "done\n", f"the client for {library} failed: {line}"


async def check_long_calls(site: Site, envoys: list[Proxy]) -> None:
    names = {f"{proxy.name}-{library}": count for proxy in envoys for library, count in RESULTS.items()}
    for name in names:
        site.deploy(name, LONG_SECONDS)
    with ExitStack() as clients:
        await asyncio.gather(*(site.run_client(clients, library, envoys) for library in RESULTS))
        for name, count in names.items():
            assert site.count("process-instances", name) == count, f"{name} has repeated a creation"
            assert site.has_stream(name), f"{name} has no stream"
        # The libraries also poll and reconnect, which would hide a stream that was cut off.
        for proxy in envoys:
            ended = site.proxies.access_log(proxy.name).read_text()
            assert "StreamActivatedJobs" not in ended, ended
            print(f"ok - {proxy.name}: streams and awaited results last {LONG_SECONDS} s", flush=True)


async def check_many_polls(site: Site, proxy: Proxy) -> None:
    poll = pb.ActivateJobsRequest(
        type=proxy.name, worker="idle", timeout=1000, maxJobsToActivate=1, requestTimeout=LONG_SECONDS * 1000
    )
    async with AsyncExitStack() as channels:
        calls = []
        for _ in range(11):
            stub = GatewayStub(await channels.enter_async_context(site.connect(proxy)))
            calls += [stub.ActivateJobs(poll, timeout=CLIENT_TIMEOUT) for _ in range(100)]
        for call in calls:
            assert [job async for response in call for job in response.jobs] == []
    print(f"ok - {proxy.name}: {len(calls)} polls wait for {LONG_SECONDS} s", flush=True)


async def check_unread_streams(site: Site, proxy: Proxy) -> None:
    """Forty streams get 12 MB of jobs. That fills Envoy Gateway's default window, but not Contour's or Istio's."""
    name, jobs = f"{proxy.name}-unread", 240
    site.deploy(name, 0)
    async with site.connect(proxy) as worker, site.connect(proxy) as other:
        subscription = pb.StreamActivatedJobsRequest(type=name, worker="full", timeout=600_000)
        streams = [GatewayStub(worker).StreamActivatedJobs(subscription) for _ in range(40)]
        await asyncio.to_thread(until, f"{name} has a stream", lambda: site.has_stream(name))
        before = site.streams()["accepted"]
        stub, variables = GatewayStub(other), json.dumps({"text": "x" * 50_000})
        creation = pb.CreateProcessInstanceRequest(bpmnProcessId=name, version=-1, variables=variables)
        for _ in range(jobs):
            await stub.CreateProcessInstance(creation, timeout=TIMEOUT)
        until("all jobs exist", lambda: site.count("jobs", name) == jobs)
        until("most jobs were pushed", lambda: site.streams()["accepted"] - before > jobs / 2)
        await stub.CreateProcessInstance(creation, timeout=TIMEOUT)
        assert not any(stream.done() for stream in streams), "an unread stream has ended"
    print(f"ok - {proxy.name}: a worker that stops reading stalls no other client", flush=True)


async def check_refusals(site: Site, envoys: list[Proxy]) -> None:
    proxies = [*envoys, site.proxies.haproxy("tcp"), site.proxies.haproxy("http"), site.proxies.nginx()]
    with ExitStack() as clients:
        await site.run_client(clients, "java", proxies, "refusals")
    for proxy in envoys:
        log = site.proxies.access_log(proxy.name)
        until("Java's client has used HTTP/2", lambda: '/v2/process-instances HTTP/2" 401' in log.read_text())
    for proxy in proxies:
        print(f"ok - {proxy.name}: Java's client gets the refusals of its large calls", flush=True)


async def main() -> None:
    began = time.monotonic()
    with ExitStack() as stack:
        site = Site(stack)
        envoys = [site.proxies.envoy(controller) for controller in CONTROLLERS]
        await asyncio.gather(check_long_calls(site, envoys), *(check_many_polls(site, proxy) for proxy in envoys))
        for proxy in envoys:
            await check_unread_streams(site, proxy)
        await check_refusals(site, envoys)
    print(f"behind Envoy: {time.monotonic() - began:.1f} s")


if __name__ == "__main__":
    asyncio.run(main())
