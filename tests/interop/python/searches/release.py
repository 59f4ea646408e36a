"""What one release of Camunda accepts and returns, according to the two tables that also limit the embedded broker."""

import csv
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]

TABLES = Path(__file__).resolve().parents[4] / "src" / "api" / "http" / "embedded" / "release_searches"
BASIC = {"$eq", "$neq", "$exists", "$in"}
# By the letters of filters.tsv.
OPERATORS = {"b": set(), "n": {"$notIn"}, "l": {"$like"}, "r": {"$gt", "$gte", "$lt", "$lte"}}
NUMBER = re.compile(r"-?\d*\.?\d+")


def table(name: str) -> Iterator[dict[str, str]]:
    lines = (TABLES / name).read_text().splitlines()
    return csv.DictReader([line for line in lines if not line.startswith("#")], delimiter="\t")


def matching(patterns: set[str], path: str) -> str | None:
    """The pattern of a path. `*` stands for one segment, and the pattern with the fewest wins."""
    found = [pattern for pattern in patterns if re.fullmatch(pattern.replace("*", "[^/]+"), path)]
    return min(found, key=lambda pattern: pattern.count("*"), default=None)


class Release:
    """Paths are below `/v2/`."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.paths: set[str] = set()
        # By the pattern of a search: the operators of each filter property, the sort fields, and later constants.
        self.filters: dict[str, dict[str, set[str]]] = defaultdict(dict)
        self.sorts: dict[str, set[str]] = defaultdict(set)
        self.later_constants: dict[str, set[str]] = defaultdict(set)
        # By the name of a collection.
        self.fields: dict[str, set[str]] = defaultdict(set)
        for row in table("filters.tsv"):
            if self.has(row["since"]):
                for search in row["search"].split():
                    self.add_filters(f"{search}/search", row)
        for row in table("reads.tsv"):
            if self.has(row["since"]):
                self.paths.add(row["path"])
                if row["fields"] != "-":
                    self.fields[row["path"].split("/")[0]].update(row["fields"].split())

    def has(self, since: str) -> bool:
        """Whether it has what came with a release. "-" is never."""
        return since != "-" and int(since.split(".")[1]) <= int(self.name.split(".")[1])

    def add_filters(self, search: str, row: dict[str, str]) -> None:
        self.paths.add(search)
        operators: set[str] = set()
        if self.has(row["operators_since"]):
            operators = BASIC.union(*(OPERATORS[letter] for letter in row["operators"]))
        for name in row["names"].split():
            if "=" in name:
                if not self.has(row["filter_since"]):
                    self.later_constants[search].add(name)
                continue
            if self.has(row["filter_since"]):
                self.filters[search][name] = operators
            if self.has(row["sort_since"]):
                self.sorts[search].add(name)

    def refusals(self, search: str, request: Json) -> Iterator[str]:
        """The properties of a search request that get a 400."""
        known = {"page", "sort", "filter"} if self.filters[search] else {"page", "sort"}
        yield from request.keys() - known
        for order in request.get("sort", []):
            if order["field"] not in self.sorts[search]:
                yield f"sort.{order['field']}"
        if "filter" in known:
            yield from self.filter_refusals(search, request.get("filter", {}))

    def filter_refusals(self, search: str, conditions: Json) -> Iterator[str]:
        for name, condition in conditions.items():
            operators = self.filters[search].get(name)
            if operators is None or (isinstance(condition, dict) and not (operators and condition.keys() <= operators)):
                yield f"filter.{name}"
            elif name == "$or":
                for alternative in condition:
                    if "$or" in alternative:
                        yield "filter.$or.$or"
                    yield from self.filter_refusals(search, alternative)
            else:
                for value in scalars(condition):
                    if f"{name}={value}" in self.later_constants[search]:
                        yield f"filter.{name}={value}"

    def known_part(self, collection: str, item: Json) -> Json:
        """An item without the fields that came later, or that only the embedded broker has."""
        if collection not in self.fields:
            return item
        return {name: value for name, value in item.items() if name in self.fields[collection]}


def scalars(condition: Any) -> Iterator[Any]:
    if isinstance(condition, dict):
        condition = list(condition.values())
    if isinstance(condition, list):
        for part in condition:
            yield from scalars(part)
    else:
        yield condition


def mixes_types(conditions: Json) -> bool:
    """Whether one `$in` compares a variable with a number and with text. An SQL database fails on that."""
    for part in [conditions, *conditions.get("$or", [])]:
        for variable in part.get("variables", []):
            values = variable["value"].get("$in", []) if isinstance(variable["value"], dict) else []
            if len({NUMBER.fullmatch(value) is None for value in values}) > 1:
                return True
    return False
