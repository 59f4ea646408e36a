"""Tests that the page of TEST_BINARY keeps every function if its embedded broker follows Camunda 8.8.

The package `searches` tests what it offers in front of a cluster.
"""

import os
import subprocess

from checks import check
from explanations_tour import VISIBLE_BUTTONS, go, has
from launcher import Gateway, gateway
from pages import Page, tour
from processes_tour import MODELS


def command(through: Gateway, *arguments: str) -> str:
    addresses = ["--address", through.grpc, "--rest-address", through.rest]
    done = subprocess.run([os.environ["TEST_BINARY"], *arguments, *addresses], capture_output=True, text=True)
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
        tour("releases") as page,
    ):
        instance = command(own, "start", "assistant")
        print(command(own, "jobs", "--instance", instance, "--tool", 'weather={"city": "Oslo"}'))
        check(all((found := offers(page, own, instance)).values()), "the embedded broker has every function", found)
        explains_the_order_of_conditions(page, own)


if __name__ == "__main__":
    main()
