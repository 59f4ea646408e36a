"""Checks that each link and image of the built manual has its target, and that its search finds keys and events.

python3 tests/interop/shipping/manual.py FOLDER
"""

import json
import re
import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from tap import finish, report

ROOT = Path(__file__).resolve().parents[3]


class Page(HTMLParser):
    def __init__(self, file):
        super().__init__()
        self.anchors, self.links = {""}, []
        self.feed(file.read_text())

    def handle_starttag(self, tag, attrs):
        self.anchors.update(value for name, value in attrs if name == "id")
        self.links += [urlsplit(value) for name, value in attrs if name in ("href", "src") and tag != "base"]


def configuration_keys() -> list[str]:
    keys, prefix = [], ""
    for line in (ROOT / "src/config/defaults.toml").read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            prefix = line.strip("[]") + "."
        elif key := re.match(r"(\w+) = ", line):
            keys.append(prefix + key[1])
    return keys


def searchable_words(script: str) -> dict[str, set[str]]:
    """The words of each page in mdBook's index, split as its search splits them."""
    quoted = script[script.index("JSON.parse('") :].removeprefix("JSON.parse('").rpartition("'")[0]
    search = json.loads(re.sub(r"\\(.)", r"\1", quoted))
    words: dict[str, set[str]] = {}
    for number, section in search["index"]["documentStore"]["docs"].items():
        page = search["doc_urls"][int(number)].partition("#")[0]
        words.setdefault(page, set()).update(re.split(r"[\s-]+", section["body"]))
    return words


def check_search(words: dict[str, set[str]]) -> None:
    keys = configuration_keys()
    missing = [key for key in keys if key not in words["docs/reference/configuration.html"]]
    report(bool(keys) and not missing, f"it finds the definitions of all {len(keys)} keys", "\n".join(missing))
    everywhere = set().union(*words.values())
    events = set(re.findall(r"event=(\w+)", " ".join(everywhere)))
    missing = sorted(events - everywhere)
    report(bool(events) and not missing, f"it finds all {len(events)} events by their names", "\n".join(missing))


def main():
    site = Path(sys.argv[1]).resolve()
    pages = {file: Page(file) for file in site.rglob("*.html")}
    broken = []
    for file, page in pages.items():
        for link in (link for link in page.links if not link.scheme):
            target = (file.parent / unquote(link.path)).resolve() if link.path else file
            anchors = pages[target].anchors if target in pages else {""}
            if not (target.is_relative_to(site) and target.is_file() and unquote(link.fragment) in anchors):
                broken.append(f"{file.relative_to(site)}: {link.geturl()}")
    report(not broken, f"the links of {len(pages)} pages resolve", "\n".join(broken))
    (index,) = (file.read_text() for file in site.glob("searchindex*.js"))
    report("docs/concepts/tls.html" in index, "the search covers the users' pages")
    report("docs/development/architecture.html" not in index, "it leaves out the maintainers' pages")
    check_search(searchable_words(index))
    finish()


if __name__ == "__main__":
    main()
