"""Checks that each link and image of the built manual has its target, anchors included.

python3 tests/interop/shipping/manual.py FOLDER
"""

import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from tap import finish, report


class Page(HTMLParser):
    def __init__(self, file):
        super().__init__()
        self.anchors, self.links = {""}, []
        self.feed(file.read_text())

    def handle_starttag(self, tag, attrs):
        self.anchors.update(value for name, value in attrs if name == "id")
        self.links += [urlsplit(value) for name, value in attrs if name in ("href", "src") and tag != "base"]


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
    finish()


if __name__ == "__main__":
    main()
