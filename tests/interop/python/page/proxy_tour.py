"""Tests the processes page behind deploy/nginx/nginx.conf in headless Chromium, with models that are not UTF-8.

TEST_PROXY_PORT is the REST port of nginx on 127.0.0.1, and TEST_TOUR_REST the gateway behind it. The browser
uses a host name, because it treats loopback addresses as secure and then states that a request is same-origin.
"""

import os

from checks import check
from explanations_tour import go, has
from pages import Page, eventually, tour
from processes_tour import DROP, MODELS, post

NAME = "Päckchen prüfen"


def model(encoding: str) -> list[int]:
    """The bytes of the shipment process in an encoding, which is also the end of its id."""
    xml = (MODELS / "shipment.bpmn").read_text()
    xml = xml.replace('"shipment"', f'"shipment-{encoding}"').replace("Pack a parcel", NAME)
    declaration = f'<?xml version="1.0" encoding="{encoding}"?>'
    return list((declaration + xml.split("?>", 1)[-1]).encode(encoding, "xmlcharrefreplace"))


def shows(page: Page, encoding: str) -> None:
    process = f"shipment-{encoding}"
    page.browser.run(DROP.replace("[text]", "[new Uint8Array(text)]"), [[f"{process}.bpmn", model(encoding)]])
    has(page, f"the page deploys a model in {encoding}", "notice", f"{process} (version 1)")
    go(page, f"#processes?q={process}")
    eventually("and lists it", lambda: page.rows("processes-rows") == 1 and process in page.text("processes-rows"))
    instance = post("process-instances", {"processDefinitionId": process, "variables": {"parcels": ["pen"]}})
    go(page, f"#instances/{instance['processInstanceKey']}")
    has(page, "its instance is shown", "tree", NAME)
    labels = "return [...document.querySelectorAll('svg')].map((one) => one.textContent).join()"
    eventually("with the accents in its diagram", lambda: "Päckchen" in page.browser.run(labels))


def main() -> None:
    with tour("proxy") as page:
        page.browser.open(f"http://zeebe.test:{os.environ['TEST_PROXY_PORT']}/")
        check(not page.browser.run("return isSecureContext"), "the browser uses plain HTTP")
        page.live()
        for encoding in ("UTF-16", "ISO-8859-1"):
            shows(page, encoding)


if __name__ == "__main__":
    main()
