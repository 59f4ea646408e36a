"""Decision files: input entries, hit policies, boxed expressions, requirements, and random mutations."""

import copy
import random
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from xml.sax.saxutils import escape

from case import Case

DMN_1_3 = "https://www.omg.org/spec/DMN/20191111/MODEL/"
OTHER_VERSIONS = [
    "http://www.omg.org/spec/DMN/20151101/dmn.xsd",
    "http://www.omg.org/spec/DMN/20180521/MODEL/",
    "https://www.omg.org/spec/DMN/20211108/MODEL/",
    "https://www.omg.org/spec/DMN/20230324/MODEL/",
    "urn:unknown",
]
ENTRIES = """
-; ; 1; 1, 5; "a"; "a", "b"; true; false; null; < 5; >= 5; <5,>7; [1..5]; (1..5); ]1..5[; [1..2], [5..6]; not(1);
not("a", "b"); not(< 5); not(null); not([1..5]); not(true); not(1) or true; ? > 1; ? > 1 and ? < 9; ? = null; odd(?);
contains(?, "a"); not(contains(?, "a")); list contains(?, 1); y; < y; [y..9]; y + 3; [1, 5]; ["a"]; []; x > 1; x = 5;
y > 9; = 1; != 1; > 1 and < 9; < 1 or > 4; > 1 and y = 2; 1..5; 1 or 5; [1..2] or [5..6]; missing; 1,; -1; - 1; -, 1;
"a" "b"; 'a'; a b; true, false; not(-); if y = 2 then 5 else 1; date("2024-01-01"); > date("2024-01-01"); {a: 1};
is defined(?); 5.0; 1e0; (1); (1, 5)
"""
INPUTS = [{"x": x, "y": 2} for x in (1, 5, "a", True, False, None, [1, 5])]
POLICIES = [f'hitPolicy="{it}"' for it in "UNIQUE,FIRST,ANY,PRIORITY,RULE ORDER,OUTPUT ORDER,COLLECT".split(",")]
POLICIES += [f'hitPolicy="COLLECT" aggregation="{it}"' for it in ("SUM", "MIN", "MAX", "COUNT")]


def text(tag: str, content: str, attributes: str = "") -> str:
    return f"<{tag} {attributes}><text>{escape(content)}</text></{tag}>"


def literal(content: str, attributes: str = "") -> str:
    return text("literalExpression", content, attributes)


def decision(logic: str, id: str = "d", before: str = "") -> str:
    return f'<decision id="{id}" name="{id}">{before}{logic}</decision>'


def document(body: str, namespace: str = DMN_1_3) -> str:
    return f'<definitions xmlns="{namespace}" id="graph" name="graph" namespace="n">{body}</definitions>'


def table(rules: list[tuple[str, list[str]]], policy: str = "", outputs: str = '<output name="o"/>') -> str:
    rows = "".join(
        f'<rule id="r{at}">{text("inputEntry", entry)}{"".join(text("outputEntry", it) for it in results)}</rule>'
        for at, (entry, results) in enumerate(rules)
    )
    return f"<decisionTable {policy}><input>{text('inputExpression', 'x')}</input>{outputs}{rows}</decisionTable>"


def random_table(chance: random.Random) -> str:
    names = "ab"[: chance.choice([1, 1, 2])]
    results = chance.choice([["1", "2", "2.5"], ['"u"', '"v"', '"w"'], ["1", "null", '"u"', "x", "[1]"]])
    outputs = ""
    for name in names:
        order = text("outputValues", ",".join(chance.sample(results, 2))) * chance.randrange(2)
        default = text("defaultOutputEntry", chance.choice(results)) * (chance.random() < 0.3)
        outputs += f'<output name="{name}">{order}{default}</output>'
    entries = ["-", "1", "> 0", "5", '"a"', "not(1)"]
    rules = [(chance.choice(entries), [chance.choice(results) for _ in names]) for _ in range(chance.randrange(5))]
    return table(rules, chance.choice(POLICIES), outputs)


def entry(name: str, logic: str) -> str:
    variable = name and f'<variable name="{name}"/>'
    return f"<contextEntry>{variable}{logic}</contextEntry>"


def requires(id: str) -> str:
    return f'<informationRequirement><requiredDecision href="#{id}"/></informationRequirement>'


def model(logic: str, type: str = "number") -> str:
    function = f'<encapsulatedLogic><formalParameter name="p" typeRef="{type}"/>{logic}</encapsulatedLogic>'
    return f'<businessKnowledgeModel id="k" name="f">{function}</businessKnowledgeModel>'


KNOWS = '<knowledgeRequirement><requiredKnowledge href="#k"/></knowledgeRequirement>'
INVOCATION = f'<invocation>{literal("f")}<binding><parameter name="p"/>{literal("x")}</binding></invocation>'
FUNCTION = f'<functionDefinition><formalParameter name="p"/>{literal("p + y")}</functionDefinition>'
TABLE = table([("1", ['"u"']), ("> 1", ['"v"'])])
OVER = f'iteratorVariable="i"><in>{literal("[1, 2]")}</in>'
LOGIC = {
    "literal": literal("x"),
    "empty literal": literal(""),
    "other language": literal("x", 'expressionLanguage="juel"'),
    "feel language": literal("x", 'expressionLanguage="https://www.omg.org/spec/DMN/20191111/FEEL/"'),
    "table": TABLE,
    "empty output": table([("-", [""])]),
    "extra output": table([("-", ["1", "2"])]),
    "missing output": table([("-", ["1"])], "", '<output name="a"/><output name="b"/>'),
    "unnamed outputs": table([("-", ["1", "2"])], "", "<output/><output/>"),
    "context": f"<context>{entry('a', literal('x'))}{entry('b', literal('[a]'))}</context>",
    "context result": f"<context>{entry('a', TABLE)}{entry('', literal('a'))}</context>",
    "context result first": f"<context>{entry('', literal('1'))}{entry('a', literal('2'))}</context>",
    "context function": f"<context>{entry('g', FUNCTION)}{entry('', literal('g(x)'))}</context>",
    "name with a space": f"<context>{entry('a b', literal('1'))}{entry('', literal('a b + 1'))}</context>",
    "name with a dash": f"<context>{entry('a-b', literal('1'))}{entry('', literal('a-b'))}</context>",
    "empty context": "<context/>",
    "list": f"<list>{literal('x')}{TABLE}</list>",
    "relation": f'<relation><column name="a"/><column name="b"/><row>{literal("x")}{literal("y")}</row></relation>',
    "function": FUNCTION,
    "conditional": f"<conditional><if>{literal('x = 1')}</if><then>{literal('1')}</then><else>{literal('2')}</else>"
    "</conditional>",
    "for": f"<for {OVER}<return>{literal('i')}</return></for>",
    "some": f"<some {OVER}<satisfies>{literal('i = x')}</satisfies></some>",
    "filter": f"<filter><in>{literal('[1]')}</in><match>{literal('item = x')}</match></filter>",
    "nothing": "",
}


def graphs() -> Iterator[tuple[str, str]]:
    for name, logic in LOGIC.items():
        yield name, decision(logic)
        yield f"required {name}", decision(literal("[e]"), "d", requires("e")) + decision(logic, "e")
        yield f"invoked {name}", decision(INVOCATION, "d", KNOWS) + model(logic)
    for type in ("number", "string", "boolean", "date", "Any", "custom"):
        yield f"result of type {type}", decision(literal("x"), "d", f'<variable name="v" typeRef="{type}"/>')
        yield f"parameter of type {type}", decision(literal("f(x)"), "d", KNOWS) + model(literal("p"), type)
    yield "invocation without requirement", decision(INVOCATION) + model(literal("p"))
    yield "unused broken model", decision(literal("1")) + model(literal("1 +"))
    yield "cycle", decision(literal("e"), "d", requires("e")) + decision(literal("d"), "e", requires("d"))
    yield "missing decision", decision(literal("1"), "d", requires("e"))
    yield "missing model", decision(literal("1"), "d", KNOWS)
    yield "same id twice", decision(literal("1")) * 2
    service = '<decisionService id="k" name="f"><outputDecision href="#e"/></decisionService>'
    yield "service", decision(literal("f()"), "d", KNOWS) + decision(literal("1"), "e") + service
    yield "unused service", decision(literal("1")) + decision(literal("1"), "e") + service
    data = '<informationRequirement><requiredInput href="#i"/></informationRequirement>'
    yield "input data", decision(TABLE, "d", data) + '<inputData id="i" name="x"><variable name="x"/></inputData>'


def mutate(xml: str, chance: random.Random) -> tuple[str, str]:
    root = ET.fromstring(xml)
    pairs = [(parent, child) for parent in root.iter() for child in parent]
    parent, child = chance.choice([pair for pair in pairs if pair[1].get("id") != "d"])
    how = chance.choice(["remove", "repeat", "move", "clear", "spoil"])
    key = chance.choice(sorted(child.attrib.keys() - {"id"}) or ["label"])
    if how in ("remove", "move"):
        parent.remove(child)
    if how in ("repeat", "move"):
        parent.insert(chance.randint(0, len(parent)), copy.deepcopy(child))
    if how == "clear":
        child.attrib.pop(key, None)
    if how == "spoil":
        child.set(key, "other")
    what = child.tag.split("}")[1] + (f".{key}" if how in ("clear", "spoil") else "")
    return f"{how} {what}", ET.tostring(root, encoding="unicode")


def cases() -> Iterator[Case]:
    chance = random.Random(3)
    for it in map(str.strip, ENTRIES.split(";")):
        yield Case("decision", f"entry {it}", document(decision(table([(it, ["1"])]))), INPUTS, always=True)
    for number in range(150):
        yield Case("decision", f"table {number}", document(decision(random_table(chance))), INPUTS[:3])
    for namespace in OTHER_VERSIONS:
        yield Case("decision", namespace, document(decision(TABLE), namespace), INPUTS[:1], always=True)
    found = [(name, document(body)) for name, body in graphs()]
    for name, xml in found:
        yield Case("decision", name, xml, INPUTS[1:3])
    kinds = ("table", "context", "list", "relation", "input data")
    usual = [it for it in found if it[0].endswith(kinds) and "empty" not in it[0]]
    for _ in range(250):
        name, xml = chance.choice(usual)
        change, xml = mutate(xml, chance)
        yield Case("decision", f"{name}: {change}", xml, INPUTS[:1])
