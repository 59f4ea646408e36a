"""Makes the images of the manual: runs BEEGATE_BINARY with our own models and saves them in BEEGATE_ARTIFACTS."""

import base64
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from browser import Browser
from launcher import TIMEOUT, Gateway, gateway, request
from pages import ARTIFACTS, Page, eventually

ROOT = Path(__file__).resolve().parents[3]
CLAIMS = ROOT / "tests/interop/resources/page"
WIDTH = 1000
BOTTOM = "return document.querySelector(arguments[0]).getBoundingClientRect().bottom + scrollY"


def command(broker: Gateway, *arguments: str | Path) -> None:
    options = ["--address", broker.grpc, "--timeout", f"{TIMEOUT}s"]
    subprocess.run([os.environ["BEEGATE_BINARY"], *arguments, *options], check=True, stdout=subprocess.DEVNULL)


def start(broker: Gateway, process: str, **variables: Any) -> str:
    creation = {"processDefinitionId": process, "variables": variables}
    return str(request(f"{broker.rest}/v2/process-instances", creation)["processInstanceKey"])


def shoot(page: Page, name: str, url: str, shown: dict[str, str], last: str) -> None:
    """Saves the page down to the element `last`, once the elements with these ids have these texts."""
    page.browser.open("about:blank")
    page.browser.open(url)
    page.live()
    for element, text in shown.items():
        eventually(f"{name} shows '{text}'", lambda: text in page.text(element), TIMEOUT)
    page.browser.run("document.activeElement.blur()")
    page.quiet(name)
    # Twice the pixels keep text sharp on dense displays.
    clip = {"x": 0, "y": 0, "width": WIDTH, "height": round(page.browser.run(BOTTOM, last)) + 12, "scale": 2}
    shot = page.browser.devtools("Page.captureScreenshot", clip=clip)
    (ARTIFACTS / f"{name}.png").write_bytes(base64.b64decode(shot["data"]))


def orders(page: Page, broker: Gateway) -> None:
    waiting = start(broker, "order", orderId="o-1042", amount=250)
    command(broker, "jobs", "charge-card", "--complete", '{"charged": true}')
    command(broker, "jobs", "insure-parcel", "--complete", '{"insured": true}')
    shown = {"waits-rows": "parcel-received", "instance-diagram": "Charge card"}
    shoot(page, "instance", f"{broker.rest}/#instance/{waiting}", shown, "#waits-rows")

    failed = start(broker, "order", orderId="o-1043", amount=480)
    command(broker, "jobs", "charge-card", "--complete", '{"charged": true}')
    command(broker, "jobs", "insure-parcel", "--fail", "the insurer is closed")
    shown = {"incidents-rows": "the insurer is closed", "instance-diagram": "Charge card"}
    shoot(page, "incident", f"{broker.rest}/#instance/{failed}", shown, "#incidents-rows")


def task(page: Page, broker: Gateway) -> None:
    start(broker, "claim", customer="Harbour Bakery", amount=1250, damage="water", seenOn="2026-03-12")
    key = request(f"{broker.rest}/v2/user-tasks/search", {})["items"][0]["userTaskKey"]
    shoot(page, "task", f"{broker.rest}/#task/{key}", {"task-fields": "Amount to pay"}, "#task")


def main() -> None:
    ARTIFACTS.mkdir(parents=True, exist_ok=True)
    with gateway() as broker, tempfile.TemporaryDirectory() as logs, Browser(Path(logs, "driver.log")) as browser:
        command(broker, "deploy", ROOT / "docs/tour/order.bpmn", CLAIMS / "claim.bpmn", CLAIMS / "claim-check.form")
        browser.size(WIDTH, 1400)
        browser.prefer(color_scheme="light", reduced_motion="reduce")
        page = Page(browser, "manual")
        orders(page, broker)
        task(page, broker)
        shoot(page, "admin", broker.admin, {}, "#workers")


if __name__ == "__main__":
    main()
