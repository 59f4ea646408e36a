"""Tests the admin page of a fleet in trouble: job types without workers, pauses, and a frozen broker.

TEST_BINARY is the binary to start. Screenshots go to TEST_ARTIFACTS.
"""

import signal
import threading
from contextlib import ExitStack, suppress
from pathlib import Path

import grpc
from checks import check
from launcher import TIMEOUT, Gateway, gateway, member, request
from page_checks import CONTRAST, OVERFLOW, STRUCTURE
from pages import ARTIFACTS, HOSTILE, Page, eventually, tour
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

JOB = "one-task-job"
PARTITIONS = 12
PROCESS = (Path(__file__).resolve().parents[2] / "resources" / "one_task.bpmn").read_bytes()
HIDDEN_WIDTHS = """return [...document.querySelectorAll('#workers .scroll')]
  .map((one) => one.scrollWidth - one.clientWidth)"""


def create(stub: GatewayStub, stop: threading.Event) -> None:
    while not stop.wait(0.2):
        with suppress(grpc.RpcError):
            stub.CreateProcessInstance(pb.CreateProcessInstanceRequest(bpmnProcessId="one-task", version=-1))


def work(stub: GatewayStub) -> None:
    with suppress(grpc.RpcError):
        for job in stub.StreamActivatedJobs(pb.StreamActivatedJobsRequest(type=JOB, worker=HOSTILE, timeout=60_000)):
            stub.CompleteJob(pb.CompleteJobRequest(jobKey=job.key))


def shows(page: Page, id: str, text: str) -> None:
    eventually(f"#{id} shows '{text}'", lambda: text in page.text(id), TIMEOUT)


def workers(page: Page, other: Gateway, stub: GatewayStub) -> None:
    shows(page, "problems", f"No worker for {JOB}")
    threading.Thread(target=work, args=(stub,), daemon=True).start()
    shows(page, "worker-rows", HOSTILE)
    eventually("a worker at another gateway ends it", lambda: "No worker" not in page.text("problems"), TIMEOUT)
    check(page.browser.run("return window.pwned === undefined"), "a worker's name stays text")
    link = lambda: page.browser.run("return document.querySelector('#map-fleet a')?.href")
    eventually("a link leads to the other gateway", lambda: link() == f"{other.admin}/", TIMEOUT)


def rules(page: Page, other: Gateway) -> None:
    kinds = lambda: [(rule["kind"], rule["jobs_per_second"]) for rule in request(f"{other.admin}/job-types")["rules"]]
    page.tab("Workers")
    page.focus("#type-rows button")
    page.browser.press("ENTER")
    page.browser.dialog("accept")
    shows(page, "notices", "is paused.")
    shows(page, "problems", f"Paused: {JOB}")
    check("`" not in page.text("problems"), "a command in a next step is code", page.text("problems"))
    right = page.browser.run("return document.querySelector('#worker-rows button').getBoundingClientRect().right")
    check(right < 1366, "Disconnect fits a laptop's screen", right)
    page.browser.size(700, 900)
    check(max(hidden := page.browser.run(HIDDEN_WIDTHS)) == 0, "no column is cut off at 700 px", hidden)
    page.browser.screenshot(ARTIFACTS / "trouble-narrow.png", whole=False)
    page.browser.size(1366, 900)
    check(kinds() == [("pause", None)], "the button pauses the job type at the other gateway, too", kinds())
    page.focus("#rule-type")
    page.browser.write(JOB)
    page.browser.press("TAB", "L", "TAB", "2", ".", "5", "ENTER")
    shows(page, "rule-rows", "limited to 2.5/s")
    page.browser.screenshot(ARTIFACTS / "trouble-workers.png", whole=False)
    shows(page, "notices", "is limited to 2.5/s.")
    is_ready = lambda: page.browser.run("return !document.getElementById('rule-apply').ariaDisabled")
    eventually("the form is ready for another rule", is_ready, TIMEOUT)
    page.focus("#rule-kind")
    page.browser.press("C", "TAB", "9", "s", "ENTER")
    shows(page, "rule-rows", "protected (grace=9s after=3 rate=50)")
    shows(page, "rule-rows", "when all gateways stop")
    check(max(hidden := page.browser.run(HIDDEN_WIDTHS)) == 0, "three rules hide no column at 1366 px", hidden)
    for left, done in (
        ([("limit", 2.5), ("breaker", None)], "is resumed."),
        ([("breaker", None)], "no longer has this limit."),
        ([], "is not protected."),
    ):
        page.focus("#rule-rows button")
        page.browser.press("ENTER")
        page.browser.dialog("accept")
        shows(page, "notices", done)
        eventually("a button removes a rule", lambda: kinds() == left and page.rows("rule-rows") == len(left), TIMEOUT)


def retried_jobs(page: Page, other: Gateway, stub: GatewayStub) -> None:
    page.tab("Workers")
    page.browser.size(1366, 900)
    request(f"{other.admin}/job-types/failing-job/protect", {"grace": "1h"})
    model = pb.Resource(name="b.bpmn", content=PROCESS.replace(b"one-task", b"failing"))
    stub.DeployResource(pb.DeployResourceRequest(resources=[model]))

    def is_shown() -> bool:
        # The deployment may not have reached every partition.
        with suppress(grpc.RpcError):
            stub.CreateProcessInstance(pb.CreateProcessInstanceRequest(bpmnProcessId="failing", version=-1))
        poll = pb.ActivateJobsRequest(type="failing-job", timeout=60_000, maxJobsToActivate=9, requestTimeout=-1)
        for response in stub.ActivateJobs(poll):
            for job in response.jobs:
                stub.FailJob(pb.FailJobRequest(jobKey=job.key, retries=1, errorMessage=HOSTILE))
        return HOSTILE in page.text("retrying-rows")

    eventually("retried jobs are listed, with their error as text", is_shown, TIMEOUT)
    page.browser.screenshot(ARTIFACTS / "trouble-retrying.png", whole=False)


def figures(page: Page) -> None:
    drawn = "return [...document.querySelectorAll('.charts path')].map((path) => path.getAttribute('d'))"
    eventually("all charts have a line", lambda: all("L" in (d or "") for d in page.browser.run(drawn)), TIMEOUT)
    page.browser.run("""document.querySelector("#actor-rows [data-key='leader-connection'] button").click()""")
    for table in ("partition-rows", "actor-rows"):
        names = page.browser.run(f"return [...document.querySelectorAll('#{table} th')].map((th) => th.textContent)")
        numbers = [int(name.split()[1].rstrip(",")) for name in names if name.lower().startswith("partition ")]
        check(numbers == sorted(numbers) and PARTITIONS in numbers, f"#{table} has the partitions in order", numbers)


def frozen(page: Page, broker: Gateway) -> None:
    broker.process.send_signal(signal.SIGSTOP)
    shows(page, "problems", "Broker 0 does not respond")
    page.focus("#problem-line")
    page.browser.press("ENTER")
    eventually("the line of problems leads to their list", lambda: page.current_tab() == "Map")
    check("Next: Check the broker's process" in page.text("problems"), "with the next step", page.text("problems"))
    page.browser.run("window.scrollTo({ top: 0, behavior: 'instant' })")
    bottom = page.browser.run("return document.querySelector('#problem-line').getBoundingClientRect().bottom")
    shows(page, "problem-line", "Broker 0 does not respond")
    check(bottom < 400, "at the top of the first screen", bottom)
    is_red = lambda: "serving" not in page.text("facts") and f"{PARTITIONS} of {PARTITIONS}" not in page.text("facts")
    eventually("the overview does not claim that all is well", is_red, TIMEOUT)
    page.browser.screenshot(ARTIFACTS / "trouble-frozen.png", whole=False)
    for scheme in ("dark", "light"):
        page.browser.prefer(color_scheme=scheme)
        check(not (poor := page.browser.run(CONTRAST, 50)), f"problems are legible in the {scheme} theme", poor[:5])
        page.browser.screenshot(ARTIFACTS / f"trouble-failing-{scheme}.png", whole=False)
    check(not (wrong := page.browser.run(STRUCTURE)), "the structure is in order", wrong)
    page.browser.size(360, 740)
    check(not (wide := page.browser.run(OVERFLOW)), "nothing is wider than a phone", wide)
    broker.process.send_signal(signal.SIGCONT)
    shows(page, "facts", f"{PARTITIONS} of {PARTITIONS}")
    eventually("the problem goes away", lambda: "does not respond" not in page.text("problems"), TIMEOUT)


def main() -> None:
    with ExitStack() as stack:
        broker = stack.enter_context(gateway(f"broker.partitions={PARTITIONS}"))
        settings = lambda name: [*member(broker, name), "cluster.request_timeout=3s"]
        first, second = [stack.enter_context(gateway(*settings(name))) for name in ("first", "second")]
        stubs = [GatewayStub(stack.enter_context(grpc.insecure_channel(one.grpc))) for one in (first, second)]
        page = stack.enter_context(tour("trouble", 1366))
        page.browser.open(f"{first.admin}/")
        shows(page, "verdict", "No problems")
        stubs[0].DeployResource(pb.DeployResourceRequest(resources=[pb.Resource(name="a.bpmn", content=PROCESS)]))
        stop = threading.Event()
        stack.callback(stop.set)
        threading.Thread(target=create, args=(stubs[0], stop), daemon=True).start()
        workers(page, second, stubs[1])
        rules(page, second)
        figures(page)
        frozen(page, broker)
        retried_jobs(page, second, stubs[1])
        page.quiet("at the end")


if __name__ == "__main__":
    main()
