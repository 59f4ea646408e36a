"""The known differences from Camunda's libraries, with their reasons.

Each pattern is searched in a line of the form `KIND NAME => DIFFERENCE`.
"""

import re

STRICTER = r"=> rejected only here: .*"

# Differences for every release.
ALWAYS = [
    (
        "Camunda's broker has this rule in addition to the library's",
        rf"^model .*{STRICTER}(found static value|Multiple conditional event definitions)",
    ),
    (
        "the library accepts an event that BPMN does not allow and that cannot run as drawn",
        rf"^model .* as (intermediateThrowEvent|two definitions|start|two starts).*{STRICTER}"
        "(Event definition of this type is not supported|at most one event definition|Start events of type)",
    ),
    (
        "the library overlooks a missing name or correlation key in nested or repeated event sub-processes",
        rf"^model (message m[34]|signal s2) as (in ad-hoc|two event sub-processes).*{STRICTER}(Name must|subscription)",
    ),
    (
        "the library sees only the flows that a node lists, while we see all of them",
        rf"^model .*: (remove outgoing|repeat sequenceFlow) {STRICTER}(Must have a condition|additional incoming)",
    ),
    (
        "the library accepts a flow whose ends are outside of its process",
        rf"^model .*: (repeat process|move \w+ into taskDefinition) {STRICTER}which does not exist",
    ),
    (
        "an ad-hoc sub-process with nothing to run, or with two job types, is an error",
        rf"^model ad-hoc (with <dataObject|\+ twice <z:taskDefinition).*{STRICTER}Must have",
    ),
    (
        "Camunda fails with an internal error on these arguments",
        r'^expression .*expected \{"failed": .*(can not be compared to|scala\.MatchError|Division undefined)',
    ),
    ("a position between 0 and 1 is arbitrary in Camunda", r"^expression (sublist|insert|remove).*, 0\.10\b"),
    ("Camunda needs no space after a keyword", rf"^expression (yes andyes|10 instance = number) {STRICTER}"),
    ("Camunda ignores the misplaced `?` inside a list", r"^expression \( \[ true , \? \] / .* => other result"),
    ("Camunda accepts lower case in a duration, but only in a literal", r'^expression duration\("p1d"\) => other'),
    ("two spaces in a function's name make it unknown to Camunda", r"^expression string length\(s\) => other"),
    ("Camunda spreads a list that is passed by name to `append`", r"^expression append\(list: xs, .* => other"),
    ("Camunda does not parse a business knowledge model that nothing requires", "^decision unused broken model => rej"),
    ("Camunda reads a name with a dash as a subtraction", r"^decision [a-z ]*name with a dash => "),
]

BY_RELEASE = {
    "8.7": [
        (
            "8.7 ignores these settings of an ad-hoc sub-process, so it would not run as drawn",
            rf"^model ad-hoc.*{STRICTER}needs Camunda 8\.8",
        ),
    ],
}


def reason(release: str, line: str) -> str | None:
    known = ALWAYS + BY_RELEASE.get(release, [])
    return next((reason for reason, pattern in known if re.search(pattern, line)), None)
