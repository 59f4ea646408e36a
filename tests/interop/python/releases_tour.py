"""Tests what the page and the commands of BEEGATE_BINARY offer with brokers of Camunda 8.8.

An embedded broker serves all of it. For a gateway in another process, that broker is a cluster.
"""

import os
import subprocess

from checks import check
from explanations_tour import VISIBLE_BUTTONS, go, has
from launcher import Gateway, gateway, member
from pages import Page, tour
from processes_tour import MODELS


def command(through: Gateway, *arguments: str) -> str:
    addresses = ["--address", through.grpc, "--rest-address", through.rest]
    done = subprocess.run([os.environ["BEEGATE_BINARY"], *arguments, *addresses], capture_output=True, text=True)
    return (done.stderr if done.returncode else done.stdout).strip()


def offers(page: Page, through: Gateway, instance: str) -> dict[str, bool]:
    """Whether the page offers each function that came after 8.8."""
    page.browser.open(f"{through.rest}/#instances/{instance}")
    has(page, "a connector waits", "waits-rows", "Get the weather", "Complete…")
    found = {
        "suspension": "Suspend" in page.browser.run(VISIBLE_BUTTONS),
        "response": "Respond…" in page.text("waits-rows"),
        "expression": page.browser.run("return !document.getElementById('expression').hidden"),
    }
    go(page, "#instances")
    has(page, "its instance is listed", "instances-rows", instance)
    return found | {"filter": "suspended" in page.text("instances-state")}


def explains_the_order_of_conditions(page: Page, own: Gateway) -> None:
    print(command(own, "deploy", str(MODELS / "loan.bpmn"), str(MODELS / "risk.dmn")))
    instance = command(own, "start", "loan", "--variables", '{"loanId": "r-1", "amount": 200}')
    print(command(own, "jobs", "--instance", instance, "--complete", "{}"))
    page.browser.open(f"{own.rest}/#instances/{instance}")
    has(page, "of two true conditions, the last one wins", "gateways", "not taken: a later condition is true")


def main() -> None:
    with (
        gateway("broker.camunda_version=8.8", f"broker.seed={MODELS / 'assistant.bpmn'}") as own,
        gateway(*member(own, "front"), f"rest.reads_from={own.rest}", "authentication.mode=none") as front,
        tour("releases") as page,
    ):
        instance = command(own, "start", "assistant")
        print(command(own, "jobs", "--instance", instance, "--tool", 'weather={"city": "Oslo"}'))
        check(all((found := offers(page, own, instance)).values()), "the embedded broker has every function", found)
        check(not any((found := offers(page, front, instance)).values()), "a cluster of 8.8 has none", found)
        for arguments, needed in [
            (["clock", "advance", "1h"], "this needs Camunda 8.9 or later"),
            (["jobs", "--instance", instance, "--response", "{}"], "this needs Camunda 8.9 or later"),
            (["instances", "suspend", instance], "this needs Camunda 8.10 or later"),
            (["evaluate", "1", "--instance", instance], "needs brokers of version 8.10"),
        ]:
            check(needed in (error := command(front, *arguments)), f"`{arguments[0]}` names its release", error)
        explains_the_order_of_conditions(page, own)


if __name__ == "__main__":
    main()
