"""Tests the admin page's map: on a cluster of `beegate dev` with faults, and with the data of a large one.

TEST_BINARY is the binary to start. Screenshots go to TEST_ARTIFACTS.
"""

import re

from checks import check
from dev_cluster import Cluster, busy_cluster
from launcher import TIMEOUT, gateway
from page_checks import CONTRAST, OVERFLOW, STRUCTURE
from pages import ARTIFACTS, HOSTILE, Page, eventually, tour

RIGHT = "\ue014"
LANES = """return [...document.querySelectorAll('#map-brokers li')].map((lane) =>
    [lane.dataset.key, lane.dataset.tone,
     lane.querySelector('.wire').innerText, lane.querySelector('.node').innerText])"""
# Multiplies the real responses to 30 brokers and 150 partitions. Broker 17 is slow, and 23 is silent.
ENLARGE = """
const send = fetch;
const times = (length, make) => Array.from({ length }, (_, index) => make(index));
const changes = {
  '/cluster': (view) => ({ ...view, cluster_size: 30, missing_brokers: [],
    brokers: times(30, (id) => ({ ...view.brokers[0], id, internal_address: `broker-${id}:26502` })),
    members: times(30, (id) => ({ ...view.members[0], id: `${id}`, state: 'Alive', address: `broker-${id}:26502` })) }),
  '/partitions': ([first]) => times(150, (index) => ({ ...first, id: index + 1, leader: index % 30,
    requests: Math.round(performance.now() / 20), latency_ms: index % 30 === 17 ? 120 : 4,
    health: index % 30 === 23 ? 'silent' : 'healthy' })),
};
window.fetch = async (path, options) => {
  const [response, change] = [await send(path, options), changes[path.split('?')[0]]];
  return change ? Response.json(change(await response.json())) : response;
};
"""
CLIPPED = """return [...document.querySelectorAll('#map-brokers :is(b, small, button, .wire), #map-fleet li > *')]
    .filter((one) => one.scrollWidth > one.clientWidth + 1).map((one) => one.innerText)"""
HIDDEN = """const grid = document.getElementById('map-grid');
window.scrollTo({ top: 0, behavior: 'instant' });
return [grid.parentElement.scrollWidth - grid.parentElement.clientWidth,
    grid.getBoundingClientRect().bottom - innerHeight]"""


def shows(page: Page, id: str, pattern: str) -> None:
    eventually(f"#{id} shows '{pattern}'", lambda: re.search(pattern, page.text(id)), TIMEOUT)


def lane(page: Page, broker: int, pattern: str) -> None:
    lines = lambda: [" ".join(" ".join(one).split()) for one in page.browser.run(LANES)]
    matches = lambda: any(re.match(f"{broker} {pattern}", line) for line in lines())
    eventually(f"broker {broker} is '{pattern}'", matches, TIMEOUT)


def legible(page: Page, name: str) -> None:
    for scheme in ("dark", "light"):
        page.browser.prefer(color_scheme=scheme, reduced_motion="reduce")
        poor = page.browser.run(CONTRAST, 50)
        check(not poor, f"the {name} map has contrast in the {scheme} theme", poor[:5])
        page.browser.screenshot(ARTIFACTS / f"map-{name}-{scheme}.png", whole=False)
    check(not (wrong := page.browser.run(CLIPPED) + page.browser.run(OVERFLOW)), "nothing is cut off", wrong)


def healthy(page: Page) -> None:
    for broker in range(3):
        lane(page, broker, rf"(busy|warn) [\d.]+/s · .* leads partition {broker + 1}$")
    shows(page, "map-fleet", r"gateway-1\s+serving")
    shows(page, "map-clients", r"shop\s+REST · 2 sessions")
    shows(page, "map-clients", "<img")
    shows(page, "map-load", "0 gRPC, 3 REST connections")
    shows(page, "who", "gateway-0 ")
    bottom = page.browser.run("return document.getElementById('live-map').getBoundingClientRect().bottom")
    check(bottom < 900, "the map is on the first screen", bottom)
    check(page.browser.run("return document.getElementById('security').hidden"), "without a warning above it")
    check(not (wrong := page.browser.run(STRUCTURE)), "the structure is in order", wrong)


def actors(page: Page) -> None:
    facts = r"\s+State\s+running\s+Mailbox\s+\d+ waiting\s+Handled\s+[\d,]+\s+Restarts\s+0"
    page.focus("#map-clients button")
    for keys, name in (
        ((), r"Session #\d+"), (("TAB",), "Topology"), (("TAB",), "Dispatcher"),
        (("TAB", "TAB", "TAB", RIGHT), "Leader connection of partition 2"),
    ):
        page.browser.press(*keys, "ENTER")
        commands = r"\s+Commands\s+[\d,]+" if name.startswith("Session") else r"\s+Idle"
        shows(page, "map-actor", name + facts + commands)
    legible(page, "healthy")


def panics(page: Page, cluster: Cluster) -> None:
    for kind in ("topology", "session"):
        cluster.fault(f"panic {kind}")
    shows(page, "map-crashes", r"\d sessions? closed, 1 topology restart")


def fits(page: Page) -> None:
    shows(page, "problem-line", " · ")
    for width in (700, 1366):
        page.browser.size(width, 700)
        check(max(hidden := page.browser.run(HIDDEN)) <= 0, f"the whole map fits {width} by 700 pixels", hidden)
        legible(page, f"faults-{width}")
    page.browser.size(390, 1100)
    check((hidden := page.browser.run(HIDDEN))[0] <= 0, "the brokers are in sight on a phone", hidden)
    legible(page, "faults-390")
    page.browser.size(1280, 900)


def faults(page: Page, cluster: Cluster) -> None:
    cluster.fault("kill broker 1")
    lane(page, 1, "bad (unreachable|missing) Broker 1 leads nothing")
    shows(page, "map-brokers", "partitions (1, 2|2, 3)")
    focused = page.browser.run("return document.activeElement.dataset.key")
    check(focused == "leader-connection 2", "the focus follows the partition", focused)
    shows(page, "problem-line", "Broker 1 is missing")
    page.tab("Events")
    shows(page, "event-rows", "Partition 2 moved from broker 1 to broker [02]")
    shows(page, "event-rows", r"(?s)Broker 1 at \S+ left.*topology restarted after a panic")
    page.shoot("events")
    page.tab("Cluster")
    shows(page, "cluster", r"Broker 0\s+up.*\sBroker 1\s+missing.*\sBroker 2\s+up")
    gateways = sorted(re.findall(r"gateway-\w+", page.text("members")))
    check(gateways == ["gateway-0", "gateway-1"], "the members have the names of the rehearsal", gateways)
    page.shoot("cluster")
    page.tab("Map")
    cluster.fault("freeze broker 2")
    lane(page, 2, "bad")
    cluster.fault("kill gateway 1")
    for id in ("map-fleet", "fleet-rows"):
        shows(page, id, r"gateway-1\s*vanished")
    shows(page, "problems", "Gateway gateway-1 has vanished")
    fits(page)
    for member in ("broker 2", "gateway 1"):
        cluster.fault(f"start {member}")
    lane(page, 2, "(busy|warn)")
    shows(page, "map-fleet", r"gateway-1\s+serving")
    check("vanished" not in page.text("map-fleet"), "a gateway that has returned is listed once")


def large(page: Page) -> None:
    page.browser.run(ENLARGE)
    lane(page, 17, "warn .* 120 ms · slow")
    lanes = page.browser.run(LANES)
    first = [one[:2] for one in lanes[:3]]
    check(len(lanes) == 30 and first == [["17", "warn"], ["23", "bad"], ["0", "busy"]], "trouble comes first", first)
    height = page.browser.run("return document.getElementById('map-grid').offsetHeight")
    check(height < 950, "each of 30 brokers takes one line", height)
    page.browser.size(1280, 1300)
    legible(page, "large")


def single_broker() -> None:
    with gateway("broker.partitions=3") as alone, tour("single-broker", 1280) as page:
        page.browser.open(f"{alone.admin}/")
        lane(page, 0, ".* leads partitions 1, 2, 3$")
        check(not (cut := page.browser.run(CLIPPED)), "the label of the default broker is whole", cut)
        page.browser.screenshot(ARTIFACTS / "map-single-broker.png", whole=False)


def main() -> None:
    single_broker()
    with busy_cluster("shop", "shop", HOSTILE) as cluster, tour("map", 1280) as page:
        page.browser.open(cluster.admin)
        healthy(page)
        actors(page)
        panics(page, cluster)
        faults(page, cluster)
        large(page)
        page.quiet("at the end")
        page.browser.open(cluster.rest)
        shows(page, "no-search", "has no search")
        is_calm = "return document.getElementById('lost').hidden && !document.getElementById('no-search').hidden"
        eventually("the processes page explains that without an error", lambda: page.browser.run(is_calm))


if __name__ == "__main__":
    main()
