"""Runs the commands and the processes page of TEST_BINARY through the relay: python3 -m searches [RELEASE...]

Screenshots go to TEST_ARTIFACTS.
"""

import sys
from concurrent.futures import ThreadPoolExecutor

from checks import check
from pages import tour

from . import commands, costs, page
from .cluster import Cluster, cluster
from .release import table
from .visitor import Visitor

# What a release may refuse, because the caller then sends another request or says what is missing.
# Before you add one, look for a request that all releases accept.
TOLERATED = {
    ("decision-definitions/search", "filter.isLatestVersion"),
    ("element-instances/search", "filter.processInstanceKey"),
    ("incidents/search", "filter.processInstanceKey"),
    ("jobs/search", "filter.creationTime"),
    ("jobs/search", "sort.creationTime"),
    ("process-instances/*/incidents/search", "filter"),
    ("process-instances/search", "filter.businessId"),
    ("process-instances/search", "filter.state=SUSPENDED"),
    ("user-tasks/search", "filter.processInstanceKey"),
}


def check_refusals(used: Cluster) -> None:
    unexpected = used.relay.refused - TOLERATED
    check(not unexpected, f"{used.release.name} has refused no other search", unexpected)


def run_commands(releases: list[str]) -> None:
    for release in releases:
        with cluster(release) as used:
            for step in commands.STEPS if used.release.has("8.8") else [commands.before_8_8]:
                step(used)
            if used.release.has("8.8"):
                costs.leaves_none_out(used)
            check_refusals(used)


def run_page(releases: list[str]) -> None:
    with tour("searches") as tab:
        for release in releases:
            with cluster(release) as used:
                visitor = Visitor(tab, used)
                for step in page.STEPS if used.release.has("8.8") else [page.before_8_8, page.without_reads_from]:
                    step(visitor)
                if release == "8.8":
                    # It is slow, and needs nothing that differs between releases.
                    page.cuts_a_large_tree(visitor)
                tab.browser.open("about:blank")
                check_refusals(used)
        if "8.10" in releases:
            with cluster("8.10") as used:
                costs.run(Visitor(tab, used))
                tab.browser.open("about:blank")


def main() -> None:
    with_searches = {row["since"] for row in table("filters.tsv")}
    releases = sys.argv[1:] or ["8.7", *sorted(with_searches)]
    # The commands mostly wait.
    with ThreadPoolExecutor() as pool:
        beside = pool.submit(run_commands, releases)
        try:
            run_page(releases)
        finally:
            beside.result()


if __name__ == "__main__":
    main()
