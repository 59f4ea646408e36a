"""Makes the images of the manual: runs TEST_BINARY with our own models and saves them in TEST_ARTIFACTS."""

import base64
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from browser import Browser
from dev_cluster import busy_cluster
from launcher import TIMEOUT, Gateway, gateway, request
from pages import ARTIFACTS, Page, eventually

ROOT = Path(__file__).resolve().parents[4]
CLAIMS = ROOT / "tests/interop/resources/page"
WIDTH = 1280
BOTTOM = "return document.querySelector(arguments[0]).getBoundingClientRect().bottom + scrollY"


def deploy(broker: Gateway, *files: Path) -> None:
    options = ["--address", broker.grpc, "--timeout", f"{TIMEOUT}s"]
    subprocess.run([os.environ["TEST_BINARY"], "deploy", *files, *options], check=True)


def work(broker: Gateway, job_type: str, result: str = "completion", **body: Any) -> None:
    """Activates a job, and completes or fails it."""
    poll = {"type": job_type, "worker": "shop", "timeout": 60_000, "maxJobsToActivate": 1}
    (job,) = request(f"{broker.rest}/v2/jobs/activation", poll)["jobs"]
    request(f"{broker.rest}/v2/jobs/{job['jobKey']}/{result}", body)


def start(broker: Gateway, process: str, **variables: Any) -> str:
    creation = {"processDefinitionId": process, "variables": variables}
    return str(request(f"{broker.rest}/v2/process-instances", creation)["processInstanceKey"])


def shoot(page: Page, name: str, url: str, shown: dict[str, str], last: str) -> None:
    """Saves the page down to the element `last`, once the elements with these ids have these texts."""
    page.browser.open("about:blank")
    page.browser.open(url)
    eventually(f"{name} has loaded", lambda: page.text("link") == "live", TIMEOUT)
    for element, text in shown.items():
        eventually(f"{name} shows '{text}'", lambda: text in page.text(element), TIMEOUT)
    page.browser.run("document.activeElement.blur()")
    page.quiet(name)
    # Twice the pixels keep text sharp on dense displays.
    clip = {"x": 0, "y": 0, "width": WIDTH, "height": round(page.browser.run(BOTTOM, last)) + 8, "scale": 2}
    shot = page.browser.devtools("Page.captureScreenshot", clip=clip)
    (ARTIFACTS / f"{name}.png").write_bytes(base64.b64decode(shot["data"]))


def orders(page: Page, broker: Gateway) -> None:
    waiting = start(broker, "order", orderId="o-1042", amount=250)
    work(broker, "charge-card")
    work(broker, "insure-parcel")
    shown = {"waits-rows": "parcel-received", "instance-diagram": "Charge card"}
    shoot(page, "instance", f"{broker.rest}/#instances/{waiting}", shown, "#instance")

    failed = start(broker, "order", orderId="o-1043", amount=480)
    work(broker, "charge-card")
    work(broker, "insure-parcel", "failure", retries=0, errorMessage="the insurer is closed")
    shown = {"waits-rows": "the insurer is closed", "instance-diagram": "Charge card", "incident-count": "1"}
    shoot(page, "incident", f"{broker.rest}/#instances/{failed}", shown, "#instance")


def task(page: Page, broker: Gateway) -> None:
    start(broker, "claim", customer="Harbour Bakery", amount=1250, damage="water", seenOn="2026-03-12")
    key = request(f"{broker.rest}/v2/user-tasks/search", {})["items"][0]["userTaskKey"]
    shoot(page, "task", f"{broker.rest}/#tasks/{key}", {"task-fields": "Amount to pay"}, "#task")


def admin(page: Page) -> None:
    """The map, after a leader was killed."""
    with busy_cluster("shop", "shop", "shop", "billing", "billing", "shipping") as cluster:
        cluster.fault("kill broker 1")
        shoot(page, "admin", cluster.admin, {"map-brokers": "missing", "map-grid": " ms"}, "#live-map")


def main() -> None:
    ARTIFACTS.mkdir(parents=True, exist_ok=True)
    with gateway() as broker, tempfile.TemporaryDirectory() as logs, Browser(Path(logs, "driver.log")) as browser:
        deploy(broker, ROOT / "src/cli/arguments/order.bpmn", CLAIMS / "claim.bpmn", CLAIMS / "claim-check.form")
        browser.prefer(color_scheme="light", reduced_motion="reduce")
        page = Page(browser, "manual")
        # The page of an instance fills the window.
        browser.size(WIDTH, 800)
        orders(page, broker)
        browser.size(WIDTH, 1400)
        task(page, broker)
        admin(page)


if __name__ == "__main__":
    main()
