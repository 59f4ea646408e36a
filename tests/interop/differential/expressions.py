"""FEEL expressions: operators and functions over values of all types, random nestings, and typing errors."""

import itertools
import random
import re
from collections.abc import Iterator

from case import Case

VARIABLES = {
    "n": 5,
    "s": "text",
    "yes": True,
    "xs": [1, 2, 3],
    "c": {"a": 1, "b": {"c": 2}},
    "cs": [{"a": 1}, {"a": 2}],
}

# Values by the letter that stands for their type in the signatures below.
VALUES = {
    "n": ["0", "1", "2", "-1", "-3", "2.5", "-2.5", "0.10", "10", "n", "1234.5678"],
    "s": ['""', '"a"', '"foobar"', '" a b "', '"äÖß"', '"1,000.5"', '"12"', "s", r'"a\nb"', '"o"'],
    "p": ['"o+"', '"(a)(b)?"', '"^f.*r$"', r'"\\s"', '"["', '""', '","', '"[a-f]"'],
    "b": ["true", "false", "yes"],
    "l": ["[]", "[1]", "xs", "[3, 1, 2, 1]", '["b", "a"]', "[1, null]", "[[1], [2, [3]]]", "[true, false]", "cs"],
    "c": ["{}", "c", '{a: 1, "b c": null}', '{key: "k", value: 1}'],
    "k": ['"a"', '"z"', '["b", "c"]', '["a", "z"]', "[]"],
    "d": ['date("2024-02-29")', '@"2023-12-31"'],
    "t": ['time("10:30:00")', '@"23:59:59.5"', 'time("10:30:00+02:00")', '@"08:30:00Z"'],
    "m": [
        'date and time("2024-03-31T01:30:00")',
        '@"2024-01-01T10:00:00Z"',
        '@"2024-01-01T11:00:00+01:00"',
        '@"2024-03-30T02:30:00@Europe/Berlin"',
    ],
    "u": ['duration("P1DT2H")', '@"-PT90M"', '@"PT0S"', '@"P1Y2M"', 'duration("-P3M")'],
    "f": ["function(a, b) a < b", "function(a, b) a > b", "function(a) a"],
    "0": ["null", "missing"],
    "r": ["[1..5]", "(1..5)", "[5..8]", "(2..3]", "[1..1]"],
    "z": ['"Europe/Berlin"', '"Z"', '"+02:00"', '"nowhere"'],
    "i": [
        f'"{text}"'
        for text in "2024-02-29 2023-02-29 2024-2-9 10:30 10:30:00 T10:30:00 24:00:00 10:30Z 10:30:00-05:00 "
        "2024-01-01T10:00 2024-01-01T10:00:00.123Z 2024-01-01T10:00:00+01:00[Europe/Paris] P1W P1Y1D PT1.5S PT36H "
        "P14M -P1D P-1D P p1d 1e3 +1 .5".split()
    ],
    "j": [r'"{\"a\": [1, 2.50, null]}"', '"1"', '"nothing"', '"YQ=="', '"YQ"', '""'],
}
ANY = "nnssbllcdtmu0"

FUNCTIONS = """
not b; is defined ?; get or else ??; assert ?b ?bs; string ?; number s i ss sss s0s; context l; date i d m nnn;
time i t m d nnn nnnu; date and time i m dt mt mz; duration i u; years and months duration dd dm mm;
substring sn snn; string length s; upper case s; lower case s; substring before ss; substring after ss; contains ss;
starts with ss; ends with ss; matches sp; replace sps; split sp; extract sp; trim s; to base64 s; from base64 j;
is blank s; from json j; to json ?; string join l ls lsss; list contains l?; count l; min l nn; max l nn; sum l nn;
product l nn; mean l nn; median l nn; stddev l nn; mode l nn; all l bb; any l bb; and l; or l; sublist ln lnn;
append l? l??; concatenate l ll; insert before ln?; remove ln; reverse l; index of l?; union l ll;
distinct values l; duplicate values l; flatten l; sort l lf; is empty l; partition ln; decimal nn; floor n nn;
ceiling n nn; round up nn; round down nn; round half up nn; round half down nn; abs n u; modulo nn; sqrt n; log n;
exp n; odd n; even n; get value ck; get entries c; context put ck?; put ck?; context merge l cc; put all cc;
day of week d m; day of year d m; week of year d m; month of year d m; last day of month d m; before nn nr rn rr;
after nn nr rn rr; meets rr; met by rr; overlaps rr; overlaps before rr; overlaps after rr; finishes nr rr;
finished by rn rr; includes rn rr; during nr rr; starts nr rr; started by rn rr; coincides nn rr; is ??;
list replace ln?; range s; nothing n
"""

PROPERTIES = "a, b.c, year, weekday, hour, second, time offset, timezone, days, hours, months, start".split(", ")
TYPES = "number, string, boolean, list, context, date, time, date and time, days and time duration, function, Any"

# Each `_` becomes a value or another form.
FORMS = """
_ + _; _ - _; _ * _; _ / _; _ ** 2; -_; (_); _ = _; _ != _; _ < _; _ >= _; _ and _; _ or _; not(_); [_, _];
{a: _, b: a}; _ between _ and _; _ in _; _ in (_, _); _ in [_.._]; _ in (< _, > _); _ in (? > _); if _ then _ else _;
_[_]; _.a; xs[item > _]; cs[a = _]; for i in _ return _; for i in 1..3, j in _ return [i, j]; some i in _ satisfies _;
every i in xs satisfies i < _; {f: function(a) _, r: f(_)}.r; string(_); count(_); _ instance of number
"""

SYNTAX = r"""
list contains([{a: 1}], {a: 1}); {a: 1} in [{a: 1}]; list contains(get entries({a: 1}), get entries({a: 1})[1]);
date("9999-12-31") + duration("P2M"); date and time(date and time("9999-12-31T23:59:59Z"), "Asia/Tokyo");
1e3; 1.; .5; 1 .5; --1; - -1; ---1; +1; 2 ** -1; -2 ** 2; 2 ** 0.5; 1/3; string(1/3); string(2.50 * 2);
string(10 ** 30); [1..5]; [1..5].start; ]1..5[; n in ]1..5[; n in 1..5; n in [1..5] and yes; n in xs and yes;
n in [5] or false; s in ["text"] and n = 5; n in (5) and yes; n in 5 or false; n in > 1 and yes; n in (= 5); n in != 4;
n in not(4); n in (> 1 and < 9); < 5; = 5; ?; ? > 1; xs[> 1]; xs[-1]; xs[0]; xs[n - 4]; xs[1.5]; cs.a; cs[1].a; n[1];
cs[a > 1].a[1]; 1 < 2 < 3; 1 = 1 = true; for i in [1..3] return i; for i in 3..1 return i;
for i in xs, j in 1..i return j; for i in xs, j in [i] return j; for i in xs return partial; for i in 1 + 1 return i;
for i in xs[item > 1] return i; for i in if yes then xs else [] return i;
for d in @"2024-01-01"..@"2024-01-02" return d; for i in 1.5..3 return i; some i in [] satisfies i;
1 + if yes then 1 else 2; if yes then 1; if(yes)then(1)else(2); if n > 1 then "a" else "b" + "c"; (function(a) a)(1);
{f: function(a) a, r: f(a: 1)}.r; {f: function(a: number) a, r: f(1)}.r; {f: function() 1}.f();
{c: {f: function() 1}, r: c.f()}.r; {order: function(a) a, r: order(1)}.r; {iffy: true, r: if iffy then 1 else 2}.r;
{f: function(a) if a < 2 then 1 else a * f(a - 1), r: f(3)}.r; {a b: 1}; {a+b: 1}; {1: 2}; {a: 1, a: 2}; {a: 1,}; [1,];
{`a b`: 1}.`a b`; {a: 1}.a.b; {in: 1}.in; {if: 1}.if; c.`a`; c . a; ``; a b; 'a'; "a" "b"; "\u0041"; "\d"; "a\\b"; "\"";
n /* c */ + 1; n // c; 1 /*/ 2; n instance of list<number>; xs instance of list; n instance of nothing; n == 5; n <> 5;
!yes; yes && yes; n % 2; 1and true; yes andyes; nullable; trueish; android; index; $a; é; a?; a€; @ "P1D"; @"x";
date ("2024-01-01"); string  length(s); substring(string: s, start position: 2); substring(s, start position: 2);
substring(string: s); substring(start position: 2, length: 1, string: s); count(list: xs); count(xs: xs); sum();
sum(list: xs); date(from: "2024-01-01"); decimal(n: 1.25, scale: 1); decimal(1.25, 1, "HALF_UP");
get value(m: c, key: "a"); get value(context: c, keys: ["a"]); append(list: xs, items: [4]);
sublist(list: xs, start: 2); sublist(list: xs, start position: 2); abs(n: -1); matches("A", "a", "i");
matches("a", "a", "z"); replace("ab", "(a)", "[$1]"); replace("ab", "a", "$2"); sort(xs, function(a, b) a);
before([1..2], 3); before(["a".."b"], "c"); {r: [1..2]}; 3 in [[1..5]]; string([1..2]); "b" in ["a".."c"]; null in null;
true in true; false in (false); yes in (n > 1); n in (n > 9); xs in xs; [1] in [[1]]; string({a: "b", c: ["d"]})
"""


def split(table: str) -> list[str]:
    return [entry.strip() for entry in table.split(";")]


def value(kind: str, chance: random.Random) -> str:
    return chance.choice(VALUES[chance.choice(ANY) if kind == "?" else kind])


def calls(chance: random.Random) -> Iterator[tuple[str, bool]]:
    for entry in split(FUNCTIONS):
        words = entry.split()
        # The name ends before the first signature, which is the first word after it that has only type letters.
        count = next(at for at in range(1, len(words)) if is_signature(words[at:]))
        name = " ".join(words[:count])
        for signature in words[count:]:
            for round in range(24 if "i" in signature or "?" in signature else 10):
                # Every fifth call has an argument of any type.
                wrong = chance.randrange(len(signature)) if round % 5 == 4 else None
                kinds = ["?" if at == wrong else kind for at, kind in enumerate(signature)]
                yield f"{name}({', '.join(value(kind, chance) for kind in kinds)})", round == 0
            yield from ((f"{name}({only})", False) for only in VALUES.get(signature, []))


def is_signature(words: list[str]) -> bool:
    return all(set(word) <= {*VALUES, "?"} and word not in ("put", "up", "blank", "json") for word in words)


def operations(chance: random.Random) -> Iterator[str]:
    for operator, left, right in itertools.product(["+", "-", "*", "/", "=", "<", "in"], *["nsblcdtmu0"] * 2):
        for _ in range(6 if {left, right} <= set("ntmu") else 1):
            yield f"{value(left, chance)} {operator} {value(right, chance)}"
    for operand in itertools.chain(*(VALUES[kind] for kind in "dtmuc")):
        yield from (f"{operand}.{name}" for name in chance.sample(PROPERTIES, 6))
        yield from (f"{operand} instance of {name}" for name in chance.sample(TYPES.split(", "), 3))
        yield from (f"-{operand}", f"string({operand})")


def java_texts() -> Iterator[str]:
    """Line ends in patterns, with and without backtracking, and the names of time zones."""
    patterns = r".+ (?s).+ (?s:a.). [.$] $ ^ (?m)$ (?m)^ (?m)^.*$ (?i)B.?$ \\Z \\z \\R \\v".split()
    texts = ["", r"a\nb\n", r"a\r\nb\r\n", r"a\rb\r", r"a.b\n\n", "a\u0085b\u2028"]
    for pattern, text, prefix in itertools.product(patterns, texts, ["", "(?!x)"]):
        yield f'replace("{text}", "{prefix}{pattern}", "<$0>")'
    for zone in "GMT+2 UTC-05:30 UT+0130 GMT+0 GMT-00:30 UT UTC GMT +2 -0530 Etc/GMT+2 GMT+19 gmt+2 CET+1".split():
        moved = f'date and time(@"2026-01-31T10:00:00Z", "{zone}")'
        yield from (moved, f"string({moved})", f"{moved}.timezone")
    for zone in ["+02:00[GMT+02:00]", "Z[UTC]", "@UTC+02:00", "@GMT+2"]:
        yield f'date and time("2026-01-31T10:00:00{zone}") + @"P1D"'


def nested(depth: int, chance: random.Random) -> str:
    if depth == 0 or chance.random() < 0.3:
        return value(chance.choice("nnnnbbsl?"), chance)
    return re.sub("_", lambda _: nested(depth - 1, chance), chance.choice(split(FORMS)))


def mistyped(text: str, chance: random.Random) -> str:
    tokens = re.findall(r'"[^"]*"|\w+|\S', text)
    at = chance.randrange(len(tokens))
    extra = chance.choice("( ) [ ] , . .. - = < in and not if : ?".split())
    tokens[at] = chance.choice(["", extra, f"{extra} {tokens[at]}"])
    return " ".join(tokens).strip() or text


def cases() -> Iterator[Case]:
    chance = random.Random(2)
    called = list(calls(chance))
    found = dict(called) | {text: True for text, always in called if always}
    found |= {text: True for text in split(SYNTAX)}
    others = list(operations(chance)) + [nested(2, chance) for _ in range(1500)]
    others += [mistyped(nested(2, chance), chance) for _ in range(700)]
    others += java_texts()
    for text, always in (dict.fromkeys(others, False) | found).items():
        yield Case("expression", text, text, [VARIABLES], always)
