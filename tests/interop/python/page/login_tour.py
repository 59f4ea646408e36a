"""Tests the processes page of TEST_BINARY in headless Chromium, as a user with a password and two tenants."""

import base64
import tempfile
from pathlib import Path

from checks import check
from explanations_tour import go, has, listed
from fidelity_tour import RELOAD
from instance_tour import value
from launcher import Gateway, gateway, request
from pages import Page, eventually, tour
from processes_tour import DROP, MODELS, press, write

# Each password is `s3cret`.
CONFIGURATION = """
[multi_tenancy]
enabled = true
[authentication]
mode = "basic"
[[authentication.users]]
name = "ann"
password_hash = "$pbkdf2-sha256$i=10000$c2FsdCBvZiBhIHRlc3QhIQ$Bd9zTFsV5i1NGllii26TVQwoU6pzeYdlYDwzL0+5IVY"
tenants = ["<default>", "acme"]
[[authentication.users]]
name = "bo"
password_hash = "$pbkdf2-sha256$i=10000$c2FsdCBvZiBhIHRlc3QhIQ$Bd9zTFsV5i1NGllii26TVQwoU6pzeYdlYDwzL0+5IVY"
tenants = ["<default>", "acme"]
"""
AS_ANN = {"Authorization": f"Basic {base64.b64encode(b'ann:s3cret').decode()}"}
CLAIM = [[name, (MODELS / name).read_text()] for name in ("claim.bpmn", "claim-check.form")]


def logs_in(page: Page) -> None:
    # Behind the browser's own prompt, the page would get no response.
    page.live("token needed")
    page.browser.write("ann:wrong")
    page.browser.press("ENTER")
    has(page, "a wrong password is reported", "login-why", "did not accept this password")
    page.browser.write("ann:s3cret")
    page.browser.press("ENTER")
    page.live()


def deploys_to_tenants(page: Page) -> None:
    page.browser.run(DROP, CLAIM)
    has(page, "a deployment asks for its tenant", "dialog", "Deploy to which tenant?")
    write(page, "#dialog input", "other")
    press(page, "dialog", "Deploy")
    has(page, "a wrong one can be corrected", "dialog-wrong", "not authorized")
    write(page, "#dialog input", "acme")
    press(page, "dialog", "Deploy")
    has(page, "the process is listed with its tenant", "processes-rows", "Insurance claim (tenant acme)")
    page.browser.run(DROP, CLAIM)
    press(page, "dialog", "Deploy")
    eventually("the default tenant gets its own", lambda: page.rows("processes-rows") == 2)


def starts_in_the_default_tenant(page: Page, own: Gateway) -> None:
    for _ in range(2):
        request(f"{own.rest}/v2/process-instances", {"processDefinitionId": "claim", "tenantId": "acme"}, AS_ANN)
    press(page, "processes-rows", "Insurance claim")
    press(page, "process", "Start…")
    press(page, "dialog", "Start")
    has(page, "an instance starts in the default tenant", "waits-rows", "Check the claim")
    shapes = "return document.querySelectorAll('#instance-diagram [data-id]').length"
    eventually("its model is loaded with the password too", lambda: page.browser.run(shapes) == 6)
    go(page, "#processes")
    press(page, "processes-rows", "2")
    eventually("a count leads to the instances of its tenant", lambda: len(listed(page)) == 2)
    check(page.text("instances-h") == "Instances of tenant acme", "which the heading names")


def keeps_a_draft_for_its_user(page: Page) -> None:
    go(page, "#tasks")
    press(page, "tasks-rows", "Check the claim")
    has(page, "a task has its form", "task-fields", "Amount to pay")
    for user, expected in [("ann", "private"), ("bo", "")]:
        write(page, "#task-fields input", "private")
        # As if a token had expired.
        page.browser.run("sessionStorage.setItem('beegate-token', 'ann:expired');" + RELOAD)
        page.live("token needed")
        page.browser.write(f"{user}:s3cret")
        page.browser.press("ENTER")
        page.live()
        has(page, f"{user} logs in", "task-fields", "Amount to pay")
        check(value(page, "#task-fields input") == expected, f"and finds '{expected}' in the form")
    write(page, "#task-fields input", "private")


def claims_and_assigns(page: Page) -> None:
    press(page, "task", "Claim")
    has(page, "a user claims in their own name", "task-state", "assigned to bo")
    press(page, "task", "Release")
    has(page, "and releases the task", "task-state", "unassigned")
    write(page, "#assignee", "ann")
    press(page, "assign-form", "Assign")
    has(page, "a free task can be assigned to another user", "task-state", "assigned to ann")


def signs_out(page: Page) -> None:
    page.focus("#sign-out")
    page.browser.press("ENTER")
    page.live("token needed")
    check(listed(page) == [] and page.browser.run("return sessionStorage.length") == 0, "signing out leaves no data")


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "users.toml")
        file.write_text(CONFIGURATION)
        with gateway(config=file) as own, tour("login") as page:
            page.browser.open(f"{own.rest}/")
            logs_in(page)
            deploys_to_tenants(page)
            starts_in_the_default_tenant(page, own)
            keeps_a_draft_for_its_user(page)
            claims_and_assigns(page)
            signs_out(page)


if __name__ == "__main__":
    main()
