"""Generates layouts: files, variables and options that set the same few keys in competing ways.

Every value is unique, so a result shows which source has won.
"""

import itertools
import json
import posixpath
import random
import re

# Spring's name of each compared key, and beegate's.
KEYS = {
    "zeebe.gateway.cluster.cluster-name": "cluster.name",
    "zeebe.gateway.cluster.member-id": "cluster.member_id",
    "zeebe.gateway.network.port": "grpc.port",
    "zeebe.gateway.cluster.membership.gossip-fanout": "cluster.membership.gossip_fanout",
    "server.port": "rest.port",
    "management.server.port": "monitoring.port",
    "camunda.identity.audience": "authentication.audience",
}
LIST = "camunda.identity.audience"
TEXTS = [key for key in KEYS if key.endswith(("name", "id"))]
# Properties that only placeholders use. Each may refer to those before it.
OWN = ["own.first", "own.second-one", "own.third"]
PROFILES = ["prod", "eu", "test", "blue-green"]
EXTENSIONS = ["yaml", "yaml", "yml", "properties"]
IMPORT = "spring.config.import"
ON_PROFILE = "spring.config.activate.on-profile"
# Settings that Spring or beegate refuses, or leaves unresolved.
ODD = [
    {"spring.profiles": "prod"},
    {ON_PROFILE: "prod & eu | test"},
    {ON_PROFILE: "prod", "spring.profiles.include": "eu"},
    {"spring.config.activate.on-cloud-platform": "kubernetes"},
    {IMPORT: "missing.yaml"},
    {IMPORT: "optional:configtree:secrets/"},
    {IMPORT: "optional:classpath:more.yaml"},
    {TEXTS[0]: "a-${UNSET}"},
    {TEXTS[0]: "${loop}", "loop": "${loop}"},
]

Settings = dict[str, str | list[str]]


def variable(name: str, dash: str = "") -> str:
    return name.upper().replace(".", "_").replace("-", dash)


class Layout:
    """The inputs of one gateway. `root` is its working directory."""

    def __init__(self, seed: int, root: str) -> None:
        self.random = random.Random(seed)
        self.root = root
        self.numbers = itertools.count(1001)
        self.files: dict[str, str] = {}
        self.variables: dict[str, str] = {}
        self.options: dict[str, str] = {}
        self.json: Settings = {}
        self.name = "gate" if self.chance(0.1) else "application"
        self.locations()
        self.environment()

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def some(self, choices: list[str], most: int) -> list[str]:
        return self.random.sample(choices, self.random.randint(1, most))

    def locations(self) -> None:
        if self.name != "application":
            self.export("spring.config.name", self.name)
        for folder in self.some(["", "config/", "config/a/", "config/b/"], 3):
            self.folder(folder)
        for name, probability in [("location", 0.15), ("additional-location", 0.4), ("import", 0.15)]:
            if self.chance(probability):
                self.export(f"spring.config.{name}", self.list_of_locations("", depth=0))

    def environment(self) -> None:
        for name, value in self.values(0.08).items():
            self.export(name, value)
        for name, probability in [("active", 0.6), ("include", 0.15), ("group.prod", 0.1)]:
            if self.chance(probability):
                self.export(f"spring.profiles.{name}", self.some(PROFILES, 3))
        if self.json:
            self.variables["SPRING_APPLICATION_JSON"] = json.dumps(self.json)

    def export(self, name: str, value: str | list[str]) -> None:
        """Puts a setting into the variables, the options or the JSON."""
        if self.chance(0.15):
            self.json[name] = value
        elif self.chance(0.25):
            self.options |= self.flat(name, value, "{}[{}]")
        else:
            dash = "" if isinstance(value, list) else self.random.choice(["", "_"])
            self.variables |= self.flat(variable(name, dash), value, "{}_{}")

    def flat(self, name: str, value: str | list[str], indexed: str) -> dict[str, str]:
        if isinstance(value, str):
            return {name: value}
        if self.chance(0.5):
            return {name: ",".join(value)}
        return {indexed.format(name, index): item for index, item in enumerate(value)}

    def values(self, probability: float) -> Settings:
        settings: Settings = {}
        for key in [*KEYS, *OWN]:
            if not self.chance(probability):
                continue
            if key == LIST:
                settings[key] = [f"to-{self.number(key)}" for _ in range(self.random.randint(1, 3))]
            elif key in TEXTS:
                settings[key] = f"n{self.number(key)}-{self.number(key)}"
            else:
                settings[key] = self.number(key)
        return settings

    def number(self, key: str) -> str:
        """A new number, or a placeholder with one as its default."""
        others = OWN[: OWN.index(key)] if key in OWN else OWN
        # Two ports must not be equal, so only one refers to other properties.
        if key.endswith("port") and key != "server.port":
            others = []
        if not self.chance(0.3):
            return str(next(self.numbers))
        if others and self.chance(0.7):
            name = self.random.choice(others)
            name = self.random.choice([name, name, variable(name), variable(name, "_")])
            return f"${{{name}:{self.number(key)}}}"
        name = f"SET_{next(self.numbers)}"
        self.variables[name] = str(next(self.numbers))
        return self.random.choice([f"${{{name}}}", f"${{{name}:1}}", f"${{UNSET:${{{name}}}}}"])

    def list_of_locations(self, importer: str, depth: int) -> list[str]:
        group = lambda: ";".join(self.location(importer, depth) for _ in range(self.random.choice([1, 1, 1, 2])))
        return [group() for _ in range(self.random.choice([1, 1, 2]))]

    def location(self, importer: str, depth: int) -> str:
        """Writes new files below the folder `importer`, and returns their location."""
        path = f"{importer}more/{next(self.numbers)}"
        extension = self.random.choice(EXTENSIONS)
        kind = self.random.choice(["file", "file", "file", "folder", "wildcard", "hint", "missing", "again"])
        if kind == "missing":
            return f"optional:file:{path}.{extension}"
        if kind == "again":
            return f"optional:file:./config/{self.name}.{extension}"
        if kind == "folder":
            path += "/"
            self.folder(path, depth)
        elif kind == "wildcard":
            for folder in "yx":
                self.family(f"{path}/{folder}/{self.name}", f".{extension}", extension, depth=2)
            path += self.random.choice(["/*/", f"/*/{self.name}.{extension}"])
        elif kind == "hint":
            self.family(path, "", extension, depth)
            path += f"[.{extension}]"
        else:
            self.family(path, f".{extension}", extension, depth)
            path += f".{extension}"
        name = f"ROOT_{next(self.numbers)}"
        self.variables[name] = self.root
        spellings = [f"file:./{path}", f"{self.root}/{path}", f"file:${{{name}}}/{path}"]
        # Spring refuses relative imports in a file that it has found through `config/*/`.
        if not importer.startswith(("config/a/", "config/b/")) or self.chance(0.02):
            spellings += [path.removeprefix(importer)] * 2
        return self.random.choice(["", "optional:"]) + self.random.choice(spellings)

    def folder(self, path: str, depth: int = 0) -> None:
        for extension in dict.fromkeys(self.some(EXTENSIONS, 2)):
            self.family(path + self.name, f".{extension}", extension, depth)

    def family(self, stem: str, suffix: str, extension: str, depth: int) -> None:
        """Writes a file, and beside it those of some profiles."""
        self.file(stem + suffix, extension, depth, chooses_profiles=depth == 0)
        for profile in [*PROFILES, "gateway", "default"]:
            if self.chance(0.2):
                self.file(f"{stem}-{profile}{suffix}", extension, depth + 1, chooses_profiles=False)

    def file(self, path: str, extension: str, depth: int, chooses_profiles: bool) -> None:
        documents = []
        for index in range(self.random.choice([1, 1, 2, 3])):
            settings = self.values(0.25) | {"camunda.license.key": "${NO_LICENCE}"}
            if index > 0 and self.chance(0.8):
                settings[ON_PROFILE] = [self.expression(2) for _ in range(self.random.choice([1, 1, 2]))]
            elif chooses_profiles:
                for name in ["active", "include", "group.prod", "group.eu"]:
                    if self.chance(0.12):
                        settings[f"spring.profiles.{name}"] = self.some(PROFILES, 2)
            if depth < 2 and self.chance(0.2):
                settings[IMPORT] = self.list_of_locations(posixpath.join(posixpath.dirname(path), ""), depth + 1)
            if self.chance(0.0015):
                settings |= self.random.choice(ODD)
            documents.append({self.spelling(name): value for name, value in settings.items()})
        if extension == "properties":
            self.files[path] = self.random.choice(["#---\n", "!---\n"]).join(map(self.properties, documents))
        else:
            self.files[path] = "---\n".join(map(self.yaml, documents))

    def expression(self, depth: int) -> str:
        if depth == 0 or self.chance(0.5):
            return self.random.choice(["", "", "!"]) + self.random.choice([*PROFILES, "gateway", "default"])
        operands = [self.expression(depth - 1) for _ in range(self.random.randint(2, 3))]
        text = self.random.choice([" & ", " | ", "|"]).join(operands)
        return text if depth == 2 else self.random.choice(["", "!"]) + f"({text})"

    def spelling(self, name: str) -> str:
        camel = re.sub(r"-(.)", lambda dash: dash[1].upper(), name)
        return self.random.choice([name, name, camel, name.replace("-", "_")])

    def properties(self, settings: Settings) -> str:
        text = ""
        for list_name, value in settings.items():
            for name, item in self.flat(list_name, value, "{}[{}]").items():
                if self.chance(0.1):
                    text += f"{name}=replaced by the next line\n"
                if self.chance(0.1):
                    item = f"\\u{ord(item[0]):04x}{item[1:]}"
                elif self.chance(0.1):
                    item = f"{item[0]}\\\n    {item[1:]}"
                text += self.random.choice(["", "", "  "]) + name + self.random.choice(["=", " = ", ": ", " "]) + item
                text += self.random.choice(["\n", "\n", "\r\n", "\n\n"])
        return text

    def yaml(self, settings: Settings) -> str:
        """Nests the names at random dots, and takes some mappings from anchors."""
        anchors: list[str] = []

        def anchor(entries: list[str]) -> str:
            name = f"shared{next(self.numbers)}"
            anchors.append(f"{name}: &{name} {{{', '.join(entries)}}}\n")
            return f"*{name}"

        def mapping(settings: Settings, is_top: bool = False) -> list[str]:
            entries, nested = [], {}
            for name, value in settings.items():
                head, _, rest = name.partition(".")
                if rest and self.chance(0.8):
                    nested.setdefault(head, {})[rest] = value
                else:
                    is_number = isinstance(value, str) and value.isdigit()
                    entries.append(f"{name}: {value if is_number else json.dumps(value)}")
            entries += [f"{head}: {{{', '.join(mapping(inner))}}}" for head, inner in nested.items()]
            if self.chance(0.15):
                # The second anchor has all the keys, and loses each to the first or to the mapping itself.
                losers = [f"{entry.partition(': ')[0]}: lost" for entry in entries]
                merged = anchor(entries[:1])
                merged = f"[{merged}, {anchor(losers)}]" if self.chance(0.5) else merged
                # At the top, Spring lets merged keys replace those before them, which beegate refuses.
                is_first = self.chance(0.995 if is_top else 0.5)
                return [f"<<: {merged}", *entries[1:]] if is_first else [*entries[1:], f"<<: {merged}"]
            return entries

        body = "".join(f"{entry}\n" for entry in mapping(settings, is_top=True))
        return "".join(anchors) + body
