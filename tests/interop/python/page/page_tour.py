"""Tests the admin port's page in headless Chromium, while many kinds of client are connected.

Addresses come from the environment. TEST_TOUR_GRPC, TEST_TOUR_REST and TEST_TOUR_ADMIN
belong to a gateway with its embedded broker. TEST_PAGE_GUARDED is the admin URL of another
gateway, which requires TEST_PAGE_TOKEN. Screenshots go to TEST_ARTIFACTS.
"""

import json
import os
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

import grpc
from checks import check
from page_checks import AXE, CONTRAST, FOCUSABLE, OVERFLOW, STRUCTURE
from pages import HOSTILE, Page, eventually, tour
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

HERE = Path(__file__).resolve().parent
ADMIN = os.environ["TEST_TOUR_ADMIN"]
REST = os.environ["TEST_TOUR_REST"]
GUARDED = os.environ["TEST_PAGE_GUARDED"]
TOKEN = os.environ["TEST_PAGE_TOKEN"]


def fetch(url: str, **headers: str):
    """Returns the status and the JSON body, if any."""
    request = urllib.request.Request(url, headers=headers)
    try:
        with urllib.request.urlopen(request, timeout=10) as response:
            return response.status, json.loads(response.read())
    except urllib.error.HTTPError as error:
        return error.code, None


class Load:
    """Clients that wait, work and fail while the page is tested."""

    def __init__(self) -> None:
        options = [("grpc.primary_user_agent", HOSTILE)]
        self.channel = grpc.insecure_channel(os.environ["TEST_TOUR_GRPC"], options)
        self.stub = GatewayStub(self.channel)

    def start(self) -> None:
        process = (HERE.parents[1] / "resources" / "one_task.bpmn").read_bytes()
        resource = pb.Resource(name="one_task.bpmn", content=process)
        self.stub.DeployResource(pb.DeployResourceRequest(resources=[resource]))
        for _ in range(30):
            self.create()
        jobs = self.stub.ActivateJobs(pb.ActivateJobsRequest(
            type="one-task-job", worker=HOSTILE, timeout=60_000, maxJobsToActivate=1,
        ))
        job = next(iter(jobs)).jobs[0]
        self.stub.FailJob(pb.FailJobRequest(jobKey=job.key, retries=0, errorMessage=HOSTILE))
        poll = pb.ActivateJobsRequest(
            type="nobody-does-this", worker="parked", timeout=1000, maxJobsToActivate=1,
            requestTimeout=300_000,
        )
        stream = pb.StreamActivatedJobsRequest(type=HOSTILE, worker=HOSTILE, timeout=1000)
        for calls in (self.stub.ActivateJobs(poll), self.stub.StreamActivatedJobs(stream)):
            threading.Thread(target=drain, args=(calls,), daemon=True).start()

    def create(self) -> None:
        self.stub.CreateProcessInstance(pb.CreateProcessInstanceRequest(
            bpmnProcessId="one-task", version=-1,
        ))

    def refuse(self) -> None:
        """Makes a call that fails: partition 1 has no instance with this key."""
        nobody = pb.CancelProcessInstanceRequest(processInstanceKey=(1 << 51) + 999_999)
        try:
            self.stub.CancelProcessInstance(nobody)
        except grpc.RpcError:
            return
        raise AssertionError("an instance that does not exist was cancelled")


def drain(calls) -> None:
    try:
        for _ in calls:
            pass
    except grpc.RpcError:
        pass  # The tour is over.


TABLES = [
    "limits", "role-rows", "members", "partition-rows", "actor-rows", "session-rows", "stream-rows",
    "level-rows", "config-rows", "slow-rows", "fleet-rows", "mapping-rows", "event-rows", "caller-rows",
]
# The sections of each tab.
VIEWS = {
    "Map": ["live-map", "problems"], "Events": ["events"], "Overview": ["overview"], "Workers": ["workers"],
    "Cluster": ["cluster", "partitions"], "Fleet": ["fleet"], "Actors": ["actors"], "Sessions": ["sessions"],
    "Requests": ["requests"], "Access": ["access", "callers"], "Settings": ["config", "levels"],
}
SHOWN = "return [...document.querySelectorAll('section')].filter((one) => one.checkVisibility()).map((one) => one.id)"
ON_SCREEN = """const { top, height } = document.getElementById(arguments[0]).getBoundingClientRect();
return height > 0 && top >= document.querySelector('header').getBoundingClientRect().bottom && top < innerHeight"""


def filled(page: Page) -> None:
    page.live()
    for table in TABLES:
        if table == "slow-rows":
            continue  # Nothing needs to be slow.
        eventually(f"the table {table} is filled", lambda: page.rows(table) > 0)
    eventually("a request's latency is shown", lambda: "≈" in page.text("partition-rows"))
    eventually("the parked poll is counted", lambda: "1 poll " in page.text("sessions-note"))
    eventually("the job stream is counted", lambda: "1 job stream." in page.text("sessions-note"))
    eventually("a job stream's type is text", lambda: HOSTILE in page.text("stream-rows"))
    eventually("a user agent is text", lambda: HOSTILE in page.text("session-rows"))
    images = "return [document.querySelectorAll('main img').length, window.pwned === undefined]"
    check(page.browser.run(images) == [0, True], "no text of a client became markup")
    labels = page.browser.run("return [...document.querySelectorAll('#limits th')].map((one) => one.textContent)")
    check("Request bodies" in labels and "–" not in labels, "each limit says what it counts", labels)
    check("/" not in page.text("limits"), "derived limits that affect no call are left out", page.text("limits"))
    sources = page.text("config-rows")
    check("--set" in sources and "default" in sources, "each value shows its source")
    fleet = page.text("fleet-rows")
    check("this gateway" in fleet and "in no fleet" in page.text("fleet-note"), "it is alone", fleet)
    address = "return document.getElementById('processes-page').href"
    check(page.browser.run(address) == f"{REST}/", "a link leads to the page with processes")
    page.quiet("after loading")


def views(page: Page) -> None:
    browser = page.browser
    check(browser.run(SHOWN) == VIEWS["Map"], "the page opens with the map")
    for label, sections in VIEWS.items():
        page.tab(label)
        check(browser.run(SHOWN) == sections, "it shows only its sections", browser.run(SHOWN))
        check(browser.run(ON_SCREEN, "problem-line"), "below the line of problems")
    browser.run("history.back()")
    eventually("Back returns to the previous view", lambda: browser.run(SHOWN) == VIEWS["Access"])
    for label, sections in VIEWS.items():
        for section in sections:
            browser.open(f"{ADMIN}/#{section}")
            is_open = lambda: page.current_tab() == label and browser.run(ON_SCREEN, f"{section}-h")
            eventually(f"a link to #{section} opens {label}", is_open)
    for fragment, label in (("partitions", "Cluster"), ("map", "Map"), ("no-such-view", "Map")):
        browser.open("about:blank")
        browser.open(f"{ADMIN}/#{fragment}")
        page.live()
        check(browser.run(SHOWN) == VIEWS[label], f"from another page, #{fragment} opens {label}")


def admin_link(page: Page) -> None:
    page.browser.open(f"{REST}/")
    address = "const link = document.getElementById('admin-page'); return link.checkVisibility() && link.href"
    eventually("the page with processes links back", lambda: page.browser.run(address) == f"{ADMIN}/")
    eventually("and counts the incident on its tab", lambda: page.text("incident-count") == "1")
    tunnelled = fetch(f"{REST}/page/links.json", Host="127.0.0.1:1")
    check(tunnelled == (200, {"admin": None}), "there is no link through a tunnel from another port", tunnelled)


def tap(page: Page, load: Load) -> None:
    page.tab("Requests")
    page.focus("#tap-start")
    page.browser.press("ENTER")
    eventually("Enter on Watch opens a tap", lambda: "watching" == page.text("tap-state"))
    check(page.focused() == "tap-start", "the focus stays on the button")
    load.refuse()
    eventually(
        "a call made meanwhile is shown",
        lambda: "CancelProcessInstance" in page.text("tap-rows"),
    )
    shown = page.text("tap-rows")
    check("NOT_FOUND" in shown and HOSTILE in shown, "with its status and its client", shown)
    check(page.browser.run("return window.pwned === undefined"), "whose name stays text")
    for _ in range(5):
        load.create()
    eventually("more calls follow", lambda: page.rows("tap-rows") >= 6)
    page.focus("#tap-start")
    page.browser.press("SPACE")
    eventually("Space stops it", lambda: page.text("tap-state") == "not watching")


def levels(page: Page) -> None:
    page.tab("Settings")
    page.focus("#level-module")
    page.browser.write("beegate::net")
    page.browser.press("TAB")
    page.browser.write("D")
    page.browser.press("TAB")
    page.browser.press("ENTER")
    eventually("a level is set by keyboard", lambda: "DEBUG" in page.text("notices"))
    level = lambda: fetch(f"{ADMIN}/loggers/beegate%3A%3Anet")[1].get("configuredLevel")
    check(level() == "DEBUG", "the gateway has it")
    select = "select[aria-label='Level of beegate::net']"
    there = "return Boolean(document.querySelector(arguments[0]))"
    eventually("the module has a row of its own", lambda: page.browser.run(there, select))
    page.focus(select)
    page.browser.write("W")
    eventually("its row changes it, too", lambda: level() == "WARN")


def end_session(page: Page) -> None:
    page.tab("Sessions")
    options = [("grpc.primary_user_agent", "to-be-ended")]
    with grpc.insecure_channel(os.environ["TEST_TOUR_GRPC"], options) as channel:
        request = pb.StreamActivatedJobsRequest(type="ended", worker="ended", timeout=1000)
        stream = GatewayStub(channel).StreamActivatedJobs(request, timeout=120)
        eventually("a new session is listed", lambda: "to-be-ended" in page.text("session-rows"))
        sessions = fetch(f"{ADMIN}/sessions")[1]["sessions"]
        number = next(one["id"] for one in sessions if "to-be-ended" in (one["user_agent"] or ""))

        def press_end(choice: str) -> None:
            page.focus(f"#session-rows tr[data-key='{number}'] button")
            page.browser.press("ENTER")
            page.browser.dialog(choice)

        press_end("dismiss")
        check("ended" not in page.text("notices") and not stream.done(), "ending needs a confirmation")
        press_end("accept")
        eventually("the page reports the end", lambda: "was ended" in page.text("notices"))
        check(stream.code() == grpc.StatusCode.OK, "its job stream ends", stream.details())
        eventually("its row disappears", lambda: "to-be-ended" not in page.text("session-rows"))
        check(HOSTILE in page.text("session-rows"), "other sessions stay")


def tab_stops(page: Page) -> None:
    browser = page.browser
    browser.run("for (const one of document.querySelectorAll('[data-stop]')) delete one.dataset.stop")
    count = browser.run(FOCUSABLE)
    page.focus(".skip")
    reached = set()
    for _ in range(count + 2):
        number = browser.run("return Number(document.activeElement.dataset.stop ?? -1)")
        if number in reached:
            break
        reached.add(number)
        outline = "return getComputedStyle(document.activeElement).outlineStyle"
        if number >= 0 and browser.run(outline) == "none":
            raise AssertionError(f"no visible focus on stop {number}")
        browser.press("TAB")
    missing = set(range(count)) - reached
    named = "return arguments[0].map((n) => document.querySelector(`[data-stop='${n}']`).outerHTML)"
    left_out = browser.run(named, list(missing)) if missing else []
    check(not missing, f"Tab reaches all {count} controls, each with a visible focus", left_out)


def keyboard(page: Page) -> None:
    browser = page.browser
    browser.open(f"{ADMIN}/")
    page.live()
    eventually("the configuration is there", lambda: page.rows("config-rows") > 0)
    browser.press("TAB")
    skip = "return document.activeElement.className + ' ' + document.activeElement.offsetLeft"
    check(browser.run(skip).startswith("skip"), "the first stop is the link that skips")
    check(int(browser.run(skip).split()[1]) >= 0, "which is visible then")
    # Problems come and go with their links, so the page must not update during the count.
    toggle_updates = "document.getElementById('pause').click()"
    browser.run(toggle_updates)
    page.live("paused")
    for label in VIEWS:
        page.tab(label)
        tab_stops(page)
    browser.run(toggle_updates)
    page.tab("Actors")
    page.focus(".skip")
    browser.press("ENTER")
    eventually("the skip link leads to the content", lambda: page.focused() == "main")
    check(page.current_tab() == "Actors", "of the same view")
    page.focus("#actor-rows button")
    before = page.rows("actor-rows")
    browser.press("ENTER")
    eventually("Enter unfolds actors", lambda: page.rows("actor-rows") > before)
    expanded = "return document.activeElement.getAttribute('aria-expanded')"
    check(browser.run(expanded) == "true", "the button reports that state")


def refreshes(page: Page) -> None:
    browser = page.browser
    page.tab("Settings")
    page.focus("#config-filter")
    browser.write("limits.")
    keys = "return [...document.querySelectorAll('#config-rows th')].map((cell) => cell.textContent)"
    eventually("a filter leaves what matches", lambda: {"limits." in key for key in browser.run(keys)} == {True})
    row = "const r = document.querySelector('#partition-rows tr'); return r === (window.row ??= r)"
    browser.run(row)
    browser.run("document.querySelector('#config .scroll').scrollTop = 20")
    level = urllib.request.Request(
        f"{ADMIN}/loggers/added_meanwhile", b'{"configuredLevel": "WARN"}', {"Content-Type": "application/json"},
    )
    urllib.request.urlopen(level, timeout=10).close()
    eventually("a refresh redraws the view", lambda: "added_meanwhile" in page.text("level-rows"))
    state = """return [document.activeElement.id, document.activeElement.value,
        document.querySelector('#config .scroll').scrollTop]"""
    kept = browser.run(state)
    check(kept == ["config-filter", "limits.", 20], "focus, text and the table's scroll position stay", kept)
    check(browser.run(row), "rows keep their elements")
    page.tab("Overview")
    page.focus("#pause")
    browser.press("ENTER")
    page.live("paused")
    uptime = page.text("facts")
    time.sleep(2.5)
    check(page.text("facts") == uptime, "paused, nothing changes")
    browser.press("ENTER")
    page.live()


def anchoring(page: Page) -> None:
    browser = page.browser
    page.tab("Workers")
    # Browsers keep the content in place only on a page that is scrolled.
    browser.size(1400, 500)
    page.focus("#rule-type")
    top = "return document.getElementById('rule-type').getBoundingClientRect().top"
    before = browser.run(top)
    with grpc.insecure_channel(os.environ["TEST_TOUR_GRPC"]) as channel:
        request = pb.StreamActivatedJobsRequest(type="added-above", worker="added-above", timeout=1000)
        stream = GatewayStub(channel).StreamActivatedJobs(request, timeout=120)
        eventually("a refresh adds rows above the field", lambda: "added-above" in page.text("type-rows"))
        after = browser.run(top)
        stream.cancel()
    # Rows have fractional heights, and the browser compensates for them in whole pixels.
    check(abs(after - before) < 2, "the field stays where it is", [before, after])
    browser.size(1400, 900)


def away(page: Page) -> None:
    page.quiet("before the gateway is unreachable")
    conditions = {"latency": 0, "downloadThroughput": -1, "uploadThroughput": -1}
    page.browser.devtools("Network.enable")
    page.browser.devtools("Network.emulateNetworkConditions", offline=True, **conditions)
    eventually("an unreachable gateway is reported", lambda: "does not respond" in page.text("lost"))
    check(page.text("link") == "no response", "in the header, too")
    page.shoot("away")
    page.browser.devtools("Network.emulateNetworkConditions", offline=False, **conditions)
    page.live()
    hidden = "return document.getElementById('lost').hidden"
    check(page.browser.run(hidden), "and the banner disappears when it is back")
    page.browser.console()  # Requests that failed on purpose.


def themes(page: Page) -> None:
    browser = page.browser
    ground = "return getComputedStyle(document.body).backgroundColor"
    grounds = {}
    for scheme in ("light", "dark"):
        browser.prefer(color_scheme=scheme)
        grounds[scheme] = browser.run(ground)
        # Controls may still be in the transition from the previous theme.
        browser.run("for (const one of document.getAnimations()) if (one instanceof CSSTransition) one.finish()")
        for label in VIEWS:
            page.tab(label)
            poor = browser.run(CONTRAST, 30)
            check(not poor, f"every text has contrast enough in the {scheme} theme", poor[:5])
            page.shoot(f"{label.lower()}-{scheme}")
    check(grounds["light"] != grounds["dark"], "the system's theme is followed")
    page.focus("#theme")
    browser.write("L")
    eventually("the switch overrules the system", lambda: browser.run(ground) == grounds["light"])
    browser.open(f"{ADMIN}/")
    check(browser.run(ground) == grounds["light"], "and is remembered")
    page.live()
    browser.run("localStorage.clear(); delete document.documentElement.dataset.theme")
    browser.prefer(reduced_motion="reduce")
    motion = browser.run("return getComputedStyle(document.documentElement).scrollBehavior")
    check(motion == "auto", "reduced motion disables smooth scrolling")


def accessible(page: Page) -> None:
    wrong = page.browser.run(STRUCTURE)
    check(not wrong, "headings, landmarks, tables and ids are in order", wrong)
    nodes = []
    for label in VIEWS:
        page.tab(label)
        nodes += page.browser.devtools("Accessibility.getFullAXTree")["nodes"]
    mute, roles = [], set()
    for node in nodes:
        role = node.get("role", {}).get("value", "")
        roles.add(role)
        if not node.get("ignored") and role in AXE and not node.get("name", {}).get("value"):
            mute.append(role)
    check(not mute, "every control, table and region has a name", mute)
    for role in ("banner", "navigation", "main", "contentinfo", "table", "status"):
        check(role in roles, f"there is a {role}")


def sizes(page: Page) -> None:
    for name, width, height in (("narrow", 360, 740), ("half", 700, 900), ("4k", 3840, 2160)):
        page.browser.size(width, height)
        page.browser.prefer(color_scheme="dark" if name == "narrow" else "light")
        for label in VIEWS:
            page.tab(label)
            wide = page.browser.run(OVERFLOW)
            check(not wide, f"nothing is wider than {width} px", wide)
        cut_off = "const tabs = document.querySelector('nav'); return tabs.scrollWidth > tabs.clientWidth"
        check(not page.browser.run(cut_off), "all tabs are visible")
        page.shoot(name)
    page.browser.size(1400, 900)


def guarded(page: Page) -> None:
    status, _ = fetch(f"{GUARDED}/actors")
    check(status == 401, "a request without the token is rejected")
    status, actors = fetch(f"{GUARDED}/actors", Authorization=f"Bearer {TOKEN}")
    check(status == 200 and actors, "a request with the token succeeds")
    page.browser.open(f"{GUARDED}/")
    page.live("token needed")
    check(page.focused() == "token", "the page asks for it, ready to type")
    page.browser.run("""const send = fetch; window.sent = [];
        window.fetch = (path, options) => { sent.push(path); return send(path, options); }""")
    time.sleep(2.5)
    check(not (sent := page.browser.run("return window.sent")), "and does not poll meanwhile", sent)
    page.browser.write("not-the-right-one")
    page.browser.press("ENTER")
    eventually("a wrong token is reported", lambda: "did not accept" in page.text("login-why"))
    page.browser.write(TOKEN)
    page.browser.press("ENTER")
    page.live()
    eventually("and shows everything", lambda: page.rows("partition-rows") > 0)
    kept = page.browser.run("return [sessionStorage.getItem('beegate-token'), document.cookie, location.search]")
    check(kept == [TOKEN, "", ""], "the token is in the session's storage and nowhere else", kept)
    check(page.browser.run("return !document.querySelector('footer a[href]')"), "no link leads to a refusal")
    page.tab("Requests")
    page.browser.run("sessionStorage.setItem('beegate-token', 'old'); document.getElementById('tap-start').click()")
    page.live("token needed")
    page.browser.write(TOKEN)
    page.browser.press("ENTER")
    eventually("live requests resume with a new token", lambda: page.text("tap-state") == "watching")
    page.browser.console()  # 401 is an error to the console.


def main() -> None:
    load = Load()
    load.start()
    with tour("page", 1400) as page:
        # A smooth scroll outlasts the step that started it, and would move what later steps measure.
        page.browser.prefer(reduced_motion="reduce")
        page.browser.open(f"{ADMIN}/")
        filled(page)
        page.take(views, lambda page: tap(page, load))
        page.take(levels, end_session, keyboard, refreshes, anchoring, accessible, themes, sizes)
        away(page)
        admin_link(page)
        guarded(page)
    load.channel.close()


if __name__ == "__main__":
    main()
