#!/usr/bin/env python3
r"""Compares deploy/kubernetes/orchestration*.yaml with the official chart as Helm renders it.

    helm template camunda camunda/camunda-platform --version 14.8.4 \
        --set orchestration.data.secondaryStorage.type=rdbms | python3 tests/interop/shipping/chart.py

Every reference to the chart (cluster name, contact point, the service for searches,
the pods that may reach it) must resolve in it.
"""

import re
import sys
import tomllib
from urllib.parse import urlsplit

import shipping
import tap


def selected(selector: dict, pods: list[dict]) -> bool:
    """Whether one of these pods has all these labels."""
    return bool(selector) and any(selector.items() <= pod.items() for pod in pods)


def compare(chart: list[dict], ours: list[dict]) -> None:
    """Prints one line of TAP for each reference to the chart."""

    def of(objects: list[dict], kind: str) -> list[dict]:
        return [found for found in objects if found["kind"] == kind]

    brokers = [
        found["spec"]["template"]["metadata"]["labels"]
        for found in of(chart, "StatefulSet")
        if "zeebe" in found["metadata"]["name"]
    ]
    # The first configuration and the first policy are those of beegate.yaml, which the others replace.
    configs = [tomllib.loads(found["data"]["config.toml"]) for found in of(ours, "ConfigMap")[1:]]
    services = {found["metadata"]["name"]: found["spec"] for found in of(chart, "Service")}

    def leads(host: str, port: int) -> bool:
        service = services.get(host, {"ports": [], "selector": {}})
        ports = [own["port"] for own in service["ports"]]
        return port in ports and selected(service["selector"], brokers)

    files = [text for found in of(chart, "ConfigMap") for text in found.get("data", {}).values()]
    # Chart 15 has `camunda.cluster.name`, after the node's id.
    setting = r'(?:clusterName|node-id: .*\n *name): *"?([\w-]+)'
    named = {match for text in files for match in re.findall(setting, text)}
    for config in configs:
        name = config["cluster"]["name"]
        shipping.report(named == {name}, f"the cluster's name is {name}", f"the chart has {named}")
        for contact in config["cluster"]["initial_contact_points"]:
            host, port = contact.rsplit(":", 1)
            shipping.report(leads(host, int(port)), f"{contact} leads to the brokers")
        for address in config["rest"]["reads_from"]:
            url = urlsplit(address)
            shipping.report(leads(url.hostname, url.port), f"{address} leads to the brokers' pods")
    allowed = [
        peer["podSelector"]["matchLabels"]
        for policy in of(ours, "NetworkPolicy")[1:]
        for rule in policy["spec"]["ingress"]
        for peer in rule.get("from", [])
    ]
    found = any(selected(labels, brokers) for labels in allowed)
    shipping.report(found, "the brokers may reach beegate", f"only {allowed} may")


def main() -> None:
    """Decodes both and compares them."""
    chart = shipping.decoded(sys.stdin.read())
    ours = shipping.decoded(shipping.beside())
    if chart and ours:
        compare(chart, ours)
    sys.exit(1 if tap.failures or not chart or not ours else 0)


if __name__ == "__main__":
    main()
