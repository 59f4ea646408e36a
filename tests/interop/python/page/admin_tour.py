"""Tests that the admin page changes only what its operator meant, and explains what has happened.

TEST_BINARY is the binary to start. Screenshots go to TEST_ARTIFACTS.
"""

import http.client
import re
import signal
import tempfile
import time
import urllib.error
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from checks import check
from launcher import TIMEOUT, Gateway, gateway, member, request
from pages import Page, eventually, tour

RULES = """
[[access.rules]]
effect = "deny"
operations = ["message"]
reason = "no signals"
"""
# Holds back the responses to the requests that start with `window.slow`, until the test calls `release()`.
HOLD = """
const send = fetch;
Object.assign(window, { held: [], sent: [], slow: null, release: () => held.splice(0).forEach((go) => go()) });
window.fetch = async (path, options) => {
  const line = `${options.method ?? 'GET'} ${path}`;
  sent.push(line);
  if (!slow || !line.startsWith(slow)) return send(path, options);
  const response = await send(path, { ...options, signal: undefined });
  await new Promise((go) => held.push(go));
  return response;
};
"""
# The first click of a double click, or the second.
CLICK = """document.querySelector(arguments[0])
  .dispatchEvent(new MouseEvent('click', { bubbles: true, cancelable: true, detail: arguments[1] }))"""
# The rates of a lane after each of some refreshes, which are 2 s apart.
RATES = """return import('/page/map-lanes.js').then(({ clientLanes }) => {
  const client = { frontend: 'rest', user_agent: 'script/1', polls: 0, open_polls: 0, open_streams: 0 };
  const now = performance.now();
  const rates = arguments[0].map(([open, calls], index) => {
    performance.now = () => now + index * 2000;
    const sessions = open.map(([id, commands, age_ms]) => ({ ...client, id, commands, age_ms }));
    return clientLanes({ sessions, closed: calls ? [{ ...client, connections: 1, calls }] : [] })[0].rate;
  });
  delete performance.now;
  return rates.slice(1);
})"""
HIDDEN_WIDTHS = "return [...document.querySelectorAll('.scroll')].map((one) => one.scrollWidth - one.clientWidth)"
# Agrees to every question, and keeps it.
AGREE = "window.questions = []; window.confirm = (question) => questions.push(question) > 0"


def shows(page: Page, id: str, pattern: str) -> None:
    eventually(f"#{id} shows '{pattern}'", lambda: re.search(pattern, page.text(id)), TIMEOUT)


def load(page: Page, gate: Gateway, fragment: str) -> None:
    page.browser.open("about:blank")
    page.browser.open(f"{gate.admin}/#{fragment}")
    eventually("the page is live", lambda: page.text("link") == "live", TIMEOUT)
    page.browser.run(HOLD + AGREE)


def hold(page: Page, start: str | None) -> None:
    page.browser.run("window.slow = arguments[0]", start)


def await_held(page: Page) -> None:
    eventually("a response is held back", lambda: page.browser.run("return held.length"), TIMEOUT)


def await_idle(page: Page) -> None:
    busy = "return document.querySelector('[aria-disabled=true]') !== null"
    eventually("no action is running", lambda: not page.browser.run(busy), TIMEOUT)


def click(page: Page, selector: str, number: int = 1) -> None:
    page.browser.run(CLICK, selector, number)


def submit_rule(page: Page, **fields: str) -> None:
    for name in ("type", "tenant", "duration"):
        page.browser.run(f"document.getElementById('rule-{name}').value = arguments[0]", fields.get(name, ""))
    page.focus("#rule-type")
    page.browser.press("ENTER")


def rules(gate: Gateway) -> list[str]:
    return sorted(f"{rule['job_type']} {rule['kind']}" for rule in request(f"{gate.admin}/job-types")["rules"])


def call(gate: Gateway, path: str, body: dict[str, str] | None = None, agent: str = "script/1") -> None:
    """Makes a call on a connection of its own. The page shows whether it has failed."""
    with suppress(urllib.error.HTTPError):
        request(f"{gate.rest}/v2/{path}", body, {"User-Agent": agent})


def address(page: Page, gate: Gateway) -> None:
    load(page, gate, "config")
    page.focus("#config-filter")
    page.browser.write("admin.port")
    page.focus(".skip")
    page.browser.press("ENTER")
    fragment = page.browser.run("return location.hash")
    check(fragment == "#config?filter=admin.port", "the address has the filter, also after the skip link", fragment)
    page.tab("Fleet")
    page.tab("Settings")
    shows(page, "config-count", "^1 of")
    load(page, gate, fragment[1:])
    shows(page, "config-count", "^1 of")
    page.browser.run("location.hash = 'config'")
    shows(page, "config-count", r"^(\d+) of \1$")


def repeated_clicks(page: Page, gate: Gateway) -> None:
    request(f"{gate.admin}/job-types/charge/pause", {})
    request(f"{gate.admin}/job-types/charge/limit", {"jobs_per_second": 2})
    load(page, gate, "workers")
    hold(page, "POST")
    for _ in range(2):
        click(page, "#rule-rows button")
    await_held(page)
    hold(page, None)
    page.browser.run("release()")
    eventually("the next row has moved up", lambda: page.rows("rule-rows") == 1, TIMEOUT)
    await_idle(page)
    click(page, "#rule-rows button", 2)
    questions = page.browser.run("return questions")
    check(questions == ["End the pause of charge?"], "three clicks ask once, and name the rule", questions)
    check(rules(gate) == ["charge limit"], "the limit stays", rules(gate))
    click(page, "#rule-rows button")
    eventually("a click of its own removes it", lambda: not rules(gate), TIMEOUT)


def quick_submissions(page: Page, gate: Gateway) -> None:
    load(page, gate, "workers")
    hold(page, "POST")
    for name in ("first", "first", "second"):
        submit_rule(page, type=name)
    await_held(page)
    hold(page, None)
    page.browser.run("release()")
    shows(page, "notices", "second is paused")
    await_idle(page)
    sent = page.browser.run("return sent.filter((line) => line.startsWith('POST'))")
    expected = ["POST /job-types/first/pause", "POST /job-types/second/pause"]
    check(sent == expected, "a busy form ignores a repetition, but not other input", sent)
    for name in ("first", "second"):
        request(f"{gate.admin}/job-types/{name}/resume", {})


def ambiguous_numbers(page: Page, gate: Gateway) -> None:
    load(page, gate, "workers")
    for kind, id in [("Limit t", "rate"), ("Limit j", "concurrent"), ("Limit ti", "timeouts")]:
        page.focus("#rule-kind")
        page.browser.write(kind)
        page.focus(f"#rule-{id}")
        for typed in ["1,000"] if id == "rate" else ["1,000", "1.000"]:
            page.browser.run("document.getElementById(arguments[0]).select()", f"rule-{id}")
            page.focus(f"#rule-{id}")
            page.browser.write(typed)
            submit_rule(page, type=id)
            advice = "1000, or 1.000" if id == "rate" else "a whole number"
            shows(page, "notices", f"of {id} failed: “{typed}” is ambiguous. Write {advice}")
            await_idle(page)
    check(not rules(gate), "no limit is set", rules(gate))
    load(page, gate, "requests?min_ms=1,000")
    click(page, "#tap-start")
    shows(page, "tap-state", "is ambiguous")
    page.focus("#tap-min")
    page.browser.run("document.activeElement.select()")
    page.browser.write("1000")
    shows(page, "tap-state", "^not watching$")


def rules_in_a_row(page: Page, gate: Gateway) -> None:
    load(page, gate, "workers")
    page.focus("#rule-reason")
    page.browser.write("outage")
    submit_rule(page, type="mail", duration="40s")
    shows(page, "notices", r"mail is paused.* The rule ends in [\d.]+ s")
    await_idle(page)
    page.focus("#rule-kind")
    page.browser.write("Limit t")
    page.focus("#rule-rate")
    page.browser.write("5")
    page.browser.press("ENTER")
    shows(page, "notices", "mail is limited to 5/s.* The rule (has no end|ends when all gateways stop)")
    (limit,) = [rule for rule in request(f"{gate.admin}/job-types")["rules"] if rule["kind"] == "limit"]
    check(not limit["expires_at"] and not limit["reason"], "a rule inherits nothing from the one before", limit)
    await_idle(page)
    while rules(gate):
        shown = page.rows("rule-rows")
        click(page, "#rule-rows button")
        eventually("a rule is removed", lambda: page.rows("rule-rows") < shown, TIMEOUT)
        await_idle(page)


def limit_of_timeouts(page: Page, gate: Gateway) -> None:
    load(page, gate, "workers")
    page.focus("#rule-kind")
    page.browser.write("Limit ti")
    page.focus("#rule-timeouts")
    page.browser.write("3")
    submit_rule(page, type="slow")
    shows(page, "rule-rows", "limited to 3 timeouts")
    check(rules(gate) == ["slow timeouts"], "the limit of timeouts is set", rules(gate))
    page.focus("#rule-rows button")
    page.browser.press("ENTER")
    eventually("its button removes it", lambda: not rules(gate), TIMEOUT)


def moving_rows(page: Page, gate: Gateway) -> None:
    order = lambda: page.browser.run("return [...document.querySelectorAll('#rule-rows th')].map((th) => th.innerText)")
    request(f"{gate.admin}/job-types/b/pause", {})
    load(page, gate, "workers")
    page.focus("#rule-apply")
    page.browser.press("TAB", "TAB")
    request(f"{gate.admin}/job-types/a/pause", {})
    eventually("a new row does not push away the one in use", lambda: order() == ["b", "a"], TIMEOUT)
    page.focus("#rule-type")
    eventually("afterwards they are in order", lambda: order() == ["a", "b"], TIMEOUT)
    for name in "ab":
        request(f"{gate.admin}/job-types/{name}/resume", {})


def late_responses(page: Page, gate: Gateway) -> None:
    load(page, gate, "workers")
    hold(page, "GET /workers")
    await_held(page)
    hold(page, None)
    submit_rule(page, type="late")
    shows(page, "rule-rows", "late")
    page.browser.run("release()")
    for _ in range(10):
        check("late" in page.text("rule-rows"), "an older response does not undo a change")
        time.sleep(0.05)
    await_idle(page)

    hold(page, "POST")
    submit_rule(page, type="late", tenant="all")
    await_held(page)
    page.tab("Cluster")
    page.browser.run("release()")
    shows(page, "notices", "pause of late failed: no job has the tenant all")
    check(rules(gate) == ["late pause"], "a rule for an impossible tenant is not set", rules(gate))
    request(f"{gate.admin}/job-types/late/resume", {})


def stale_notices(page: Page, gate: Gateway) -> None:
    load(page, gate, "workers")
    submit_rule(page, type="brief", duration="1h")
    shows(page, "notices", "brief is paused, but no worker or job")
    request(f"{gate.admin}/job-types/brief/resume", {})
    eventually("a notice goes with its rule", lambda: page.text("notices") == "", TIMEOUT)


def log_levels(page: Page, gate: Gateway) -> None:
    request(f"{gate.admin}/loggers/tour", {"configuredLevel": "OFF"})
    load(page, gate, "levels")
    hold(page, "POST")
    page.focus("select[aria-label='Level of tour']")
    page.browser.press("E")
    await_held(page)
    hold(page, None)
    page.browser.press("\ue015", "\ue015")  # Down, to INFO.
    page.browser.run("release()")
    level = lambda: request(f"{gate.admin}/loggers/tour")["configuredLevel"]
    eventually("the last of several quick choices counts", lambda: level() == "INFO", TIMEOUT)
    page.focus("#level-module")
    page.browser.write("io.atomix")
    page.browser.press("ENTER")
    shows(page, "notices", "io.atomix has the level DEBUG")
    request(f"{gate.admin}/loggers/io.atomix", {"configuredLevel": None})


def live_requests(page: Page, gate: Gateway) -> None:
    missing = {"processDefinitionId": "nobody"}
    load(page, gate, "requests")
    click(page, "#tap-start")
    shows(page, "tap-state", "^watching")
    call(gate, "topology")
    shows(page, "tap-rows", "/v2/topology")
    page.focus("#tap-status")
    page.browser.press("E")
    page.focus("#tap-method")
    page.browser.press(*"Process-Inst", "ENTER")
    shows(page, "tap-state", "^watching")
    call(gate, "topology")
    call(gate, "process-instances", missing)
    shows(page, "tap-rows", "404\\s+CREATE was rejected: NOT_FOUND\\s")
    check(page.rows("tap-rows") == 1, "a new filter applies at once, and Enter stops nothing", page.text("tap-rows"))
    check("Expected to" not in page.text("tap-rows"), "the broker's own text stays out")
    page.shoot("requests")

    click(page, "#pause")
    page.live("paused")
    call(gate, "process-instances", missing)
    time.sleep(1)
    check(page.rows("tap-rows") == 1, "paused, the rows stand still")
    click(page, "#pause")
    eventually("afterwards the call is there", lambda: page.rows("tap-rows") == 2, TIMEOUT)
    click(page, "#tap-start")
    page.focus("#tap-method")
    page.browser.press("x")
    shows(page, "tap-state", "the rows match the earlier filter")


def lost_gateway(page: Page, gate: Gateway) -> None:
    load(page, gate, "requests")
    conditions = {"latency": 0, "downloadThroughput": -1, "uploadThroughput": -1}
    page.browser.devtools("Network.enable")
    page.browser.devtools("Network.emulateNetworkConditions", offline=True, **conditions)
    click(page, "#tap-start")
    shows(page, "lost", r"does not respond \(no connection\)")
    shows(page, "tap-state", "^reconnecting: no connection")
    page.tab("Workers")
    submit_rule(page, type="lost")
    shows(page, "notices", "no connection, so the gateway may or may not have made the change")
    page.browser.devtools("Network.emulateNetworkConditions", offline=False, **conditions)
    page.tab("Requests")
    shows(page, "tap-state", "^watching")


def clients(page: Page, gate: Gateway) -> None:
    with ExitStack() as stack:
        for _ in range(10):
            connection = stack.enter_context(closing(http.client.HTTPConnection(gate.rest.removeprefix("http://"))))
            connection.request("GET", "/v2/topology", headers={"User-Agent": "pool/2"})
            connection.getresponse().read()
        for _ in range(3):
            call(gate, "topology", agent="curl/8")
        load(page, gate, "live-map")
        shows(page, "map-clients", r"curl\s+REST · 3 closed")
        shows(page, "map-clients", r"pool\s+REST · 10 sessions")
        # A new session, then it closes, then connections that no refresh has seen, then an old session is listed.
        old = [1, 9, 9000]
        readings = [([old], 0), ([old, [2, 8, 500]], 0), ([old], 10), ([], 25), ([[3, 7, 9000]], 25)]
        rates = page.browser.run(RATES, readings)
        check([round(rate) for rate in rates] == [4, 1, 3, 0], "each call counts once in its client's rate", rates)
        click(page, "[data-key='leader-connection 1']")
        observed = request(f"{gate.admin}/actors?kind=leader-connection")[0]["observed"]
        shows(page, "map-actor", r"address\s+127\.0\.0\.1:\d+")
        absent = [name for name in observed if name not in page.text("map-actor")]
        check(not absent, "an actor's panel has all that it publishes", absent)
        page.shoot("map")
        click(page, "[data-key='more pool']")
        is_filtered = lambda: page.browser.run("return location.hash") == "#sessions?filter=pool"
        eventually("the last chip opens the table of its client's sessions", is_filtered, TIMEOUT)
        eventually("which has all of them", lambda: page.rows("session-rows") == 10, TIMEOUT)
        page.shoot("sessions")
        page.focus("#session-rows tr:last-child a")
        page.browser.press("ENTER")
        shows(page, "map-actor", r"(?s)Session #\d+.*user_agent\s+pool/2")


def explanations(page: Page, gate: Gateway) -> None:
    call(gate, "signals/broadcast", {"signalName": "go"})
    load(page, gate, "access")
    shows(page, "access-rows", r"Rule 1\s+deny\s+operations: message\s+in effect\s+1\s+no signals")
    click(page, "#callers-denied")
    shows(page, "caller-rows", r"^anonymous\s+–\s+message\s+0\s+1\s[^\n]*$")
    page.shoot("access")
    page.tab("Events")
    for summary in ("The pause for brief was removed", r"Access rule 1 \(deny\) began", r"Broker 0 at \S+ joined"):
        shows(page, "event-rows", summary)
    page.shoot("events")
    page.tab("Cluster")
    shows(page, "cluster-note", "1 of 1 broker, 1 partition,")


def refusals(page: Page, gate: Gateway) -> None:
    load(page, gate, "overview")

    def is_charted() -> bool:
        call(gate, "signals/broadcast", {"signalName": "go"})
        return re.search(r"refused\s+[1-9]", page.text("chart-errors")) is not None

    eventually("calls that a rule refuses are in the chart", is_charted, TIMEOUT)
    shows(page, "chart-errors", "Without calls that were invalid, found nothing")


def refusals_of_another(page: Page, gate: Gateway, config: Path) -> None:
    with gateway(*member(gate, "one"), config=config) as one, gateway(*member(gate, "two"), config=config) as two:
        load(page, two, "access")
        shows(page, "access-note", "From 2 of 2 gateways")
        for refusing in (one, one, one, two):
            call(refusing, "signals/broadcast", {"signalName": "go"})
        shows(page, "access-rows", r"in effect\s+4\s")
        page.tab("Map")
        shows(page, "problem-list", r"Access rule 1 refuses calls\s+4 in the last minute")

        config.write_text(RULES.replace("message", "deploy") + RULES)
        for reloading in (one, two):
            reloading.process.send_signal(signal.SIGHUP)
        shows(page, "problem-list", r"Access rule 2 refuses calls\s+4 in the last minute")
        check("rule 1" not in page.text("problem-list"), "nothing has its old number", page.text("problem-list"))
        page.tab("Access")
        shows(page, "access-rows", r"(?s)Rule 2.*in effect\s+4\s")

        one.process.kill()
        for note in ("access-note", "callers-note"):
            shows(page, note, "From 1 of 2 gateways. Without one: it has stopped responding")


def narrow_window(page: Page, gate: Gateway) -> None:
    page.browser.size(700, 900)
    for fragment, rows in [("events", "event-rows"), ("config?filter=beegate_admin_port", "config-rows")]:
        load(page, gate, fragment)
        eventually(f"#{fragment} has rows", lambda: page.rows(rows), TIMEOUT)
        check(max(hidden := page.browser.run(HIDDEN_WIDTHS)) == 0, "and no column is cut off", hidden)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder, "gate.toml")
        config.write_text(RULES)
        with gateway("broker.partitions=1", config=config) as gate, tour("admin", 1400) as page:
            for step in (
                address, repeated_clicks, quick_submissions, ambiguous_numbers, rules_in_a_row, limit_of_timeouts,
                moving_rows, late_responses, stale_notices, log_levels, live_requests, lost_gateway, clients,
                explanations, refusals, narrow_window,
            ):
                step(page, gate)
            refusals_of_another(page, gate, config)


if __name__ == "__main__":
    main()
