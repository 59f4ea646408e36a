"""Process models: combinations of elements, events and extensions, and random mutations of them."""

import copy
import itertools
import random
import xml.etree.ElementTree as ET
from collections.abc import Iterator

from case import Case

BPMN = "http://www.omg.org/spec/BPMN/20100524/MODEL"
NAMESPACES = {
    "": BPMN,
    "z": "http://camunda.org/schema/zeebe/1.0",
    "bpmndi": "http://www.omg.org/spec/BPMN/20100524/DI",
    "dc": "http://www.omg.org/spec/DD/20100524/DC",
    "di": "http://www.omg.org/spec/DD/20100524/DI",
}
for prefix, namespace in NAMESPACES.items():
    ET.register_namespace(prefix, namespace)

JOB = '<z:taskDefinition type="t"/>'
SUBSCRIPTION = '<extensionElements><z:subscription correlationKey="=k"/></extensionElements>'
ROOTS = {
    "m1": f'<message id="m1" name="m1">{SUBSCRIPTION}</message>',
    "m2": f'<message id="m2" name="m2">{SUBSCRIPTION}</message>',
    "m3": '<message id="m3" name="m3"/>',
    "m4": '<message id="m4"/>',
    "s1": '<signal id="s1" name="s1"/>',
    "s2": '<signal id="s2"/>',
    "e1": '<error id="e1" errorCode="e1"/>',
    "e2": '<error id="e2" errorCode="=code"/>',
    "e3": '<error id="e3"/>',
    "x1": '<escalation id="x1" escalationCode="x1"/>',
    "x2": '<escalation id="x2"/>',
}

DEFINITIONS = {
    "none": "",
    **{f"message {id}": f'<messageEventDefinition messageRef="{id}"/>' for id in ("m1", "m3", "m4")},
    **{f"signal {id}": f'<signalEventDefinition signalRef="{id}"/>' for id in ("s1", "s2")},
    **{f"error {id}": f'<errorEventDefinition errorRef="{id}"/>' for id in ("e1", "e2", "e3")},
    **{f"escalation {id}": f'<escalationEventDefinition escalationRef="{id}"/>' for id in ("x1", "x2")},
    **{
        kind: f"<{kind}EventDefinition/>"
        for kind in ("message", "signal", "error", "escalation", "compensate", "terminate", "cancel", "timer")
    },
    "duration": "<timerEventDefinition><timeDuration>P9D</timeDuration></timerEventDefinition>",
    "date": "<timerEventDefinition><timeDate>2999-01-01T00:00:00Z</timeDate></timerEventDefinition>",
    "cycle": "<timerEventDefinition><timeCycle>R2/P9D</timeCycle></timerEventDefinition>",
    "conditional": "<conditionalEventDefinition><condition>=x</condition></conditionalEventDefinition>",
    "filtered": '<conditionalEventDefinition><extensionElements><z:conditionalFilter variableEvents="create,"/>'
    "</extensionElements><condition>=x</condition></conditionalEventDefinition>",
    "link": '<linkEventDefinition name="l"/>',
}


def listener(event: str, more: str = 'type="l"') -> str:
    return f'<z:executionListeners><z:executionListener eventType="{event}" {more}/></z:executionListeners>'


def task_listener(event: str) -> str:
    return f'<z:taskListeners><z:taskListener eventType="{event}" type="l"/></z:taskListeners>'


def linked(attributes: str) -> str:
    return f"<z:linkedResources><z:linkedResource {attributes}/></z:linkedResources>"


EXTENSIONS = [
    JOB,
    "<z:taskDefinition/>",
    '<z:taskDefinition type="=t" retries="many"/>',
    '<z:taskHeaders><z:header key="k" value="v"/></z:taskHeaders>',
    '<z:ioMapping><z:input source="=a" target="b"/><z:output source="=b" target="c.d"/></z:ioMapping>',
    *map(listener, ("start", "end", "cancel", "beforeAll", "later")),
    listener("start", ""),
    "<z:executionListeners/>",
    *map(task_listener, ("creating", "complete", "later")),
    "<z:userTask/>",
    '<z:formDefinition formId="f"/>',
    '<z:formDefinition formKey="f"/>',
    '<z:formDefinition externalReference="f"/>',
    '<z:formDefinition formId="f" bindingType="versionTag"/>',
    '<z:assignmentDefinition assignee="a" candidateGroups="a, b"/>',
    '<z:taskSchedule dueDate="=due"/>',
    '<z:priorityDefinition priority="7"/>',
    "<z:priorityDefinition/>",
    '<z:jobPriorityDefinition priority="7"/>',
    '<z:jobPriorityDefinition priority="high"/>',
    "<z:jobPriorityDefinition/>",
    '<z:calledElement processId="other" bindingType="versionTag" versionTag="v"/>',
    '<z:calledElement processId="other" versionTag="v"/>',
    '<z:calledDecision decisionId="d" resultVariable="r"/>',
    '<z:calledDecision decisionId="d" resultVariable="r" bindingType="newest"/>',
    '<z:script expression="=1" resultVariable="r"/>',
    '<z:script expression="=1"/>',
    linked('resourceId="r" resourceType="RPA" bindingType="latest"'),
    linked('resourceId="r" resourceType="RPA"'),
    linked('resourceId="r" bindingType="latest"'),
    '<z:adHoc activeElementsCollection="=a" outputCollection="c" outputElement="=e"/>',
    '<z:adHoc outputCollection="c"/>',
    *(f'<z:agentDefinition agentType="{kind}"/>' for kind in ("aiAgentTask", "aiAgentSubProcess", "external", "x")),
    '<z:properties><z:property name="publicAccess" value="true"/></z:properties>',
    '<z:versionTag value="v"/>',
    '<z:userTaskForm id="form">{}</z:userTaskForm>',
    "<z:userTaskForm>{}</z:userTaskForm>",
    "<z:subscription/>",
    '<z:loopCharacteristics inputElement="i"/>',
    '<z:publishMessage correlationKey="=k"/>',
    '<z:conditionalFilter variableEvents="delete"/>',
    '<z:unknown a="b"/>',
]
MULTI_INSTANCE = (
    '<multiInstanceLoopCharacteristics><extensionElements><z:loopCharacteristics inputCollection="=a" '
    'outputCollection="b" outputElement="=c"/></extensionElements></multiInstanceLoopCharacteristics>'
)


def element(tag: str, id: str, extensions: str = "", inside: str = "", attributes: str = "") -> str:
    extensions = extensions and f"<extensionElements>{extensions}</extensionElements>"
    return f'<{tag} id="{id}" {attributes}>{extensions}{inside}</{tag}>'


def flow(source: str, target: str, condition: str = "") -> str:
    inside = condition and f"<conditionExpression>{condition}</conditionExpression>"
    return element("sequenceFlow", f"{source}_{target}", "", inside, f'sourceRef="{source}" targetRef="{target}"')


def between(node: str, id: str = "n") -> str:
    """A start event, the node with this id, and an end event."""
    return f'<startEvent id="{id}s"/>{node}<endEvent id="{id}e"/>' + flow(f"{id}s", id) + flow(id, f"{id}e")


INNER = between(element("serviceTask", "i", JOB), "i")
# The tag, extensions, children and attributes of valid flow nodes.
NODES = {
    "service": ("serviceTask", JOB, "", ""),
    "send": ("sendTask", JOB, "", ""),
    "job user task": ("userTask", "", "", ""),
    "user task": ("userTask", "<z:userTask/>", "", ""),
    "script": ("scriptTask", '<z:script expression="=1" resultVariable="r"/>', "", ""),
    "rule": ("businessRuleTask", '<z:calledDecision decisionId="d" resultVariable="r"/>', "", ""),
    "receive": ("receiveTask", "", "", 'messageRef="m2"'),
    "task": ("task", "", "", ""),
    "call": ("callActivity", '<z:calledElement processId="other"/>', "", ""),
    "sub-process": ("subProcess", "", INNER, ""),
    "ad-hoc": ("adHocSubProcess", "", '<manualTask id="i"/>', ""),
    "multi-instance": ("serviceTask", JOB, MULTI_INSTANCE, ""),
    "exclusive": ("exclusiveGateway", "", "", ""),
    "catch": ("intermediateCatchEvent", "", DEFINITIONS["duration"], ""),
    "throw": ("intermediateThrowEvent", "", "", ""),
    "message throw": ("intermediateThrowEvent", JOB, DEFINITIONS["message"], ""),
}


def node(name: str, more: str = "") -> str:
    tag, extensions, inside, attributes = NODES[name]
    return element(tag, "n", extensions + more, inside, attributes)


def boundary(id: str, definition: str, attributes: str = "", extensions: str = "") -> str:
    event = element("boundaryEvent", id, extensions, definition, f'attachedToRef="n" {attributes}')
    return event + f'<endEvent id="{id}e"/>' + flow(id, f"{id}e")


def event_sub_process(id: str, definition: str, attributes: str = "") -> str:
    return element("subProcess", id, "", element("startEvent", f"{id}s", "", definition, attributes), ON_EVENT)


ON_EVENT = 'triggeredByEvent="true"'
PLAIN = between(node("service"))
HANDLER = element("serviceTask", "h", JOB, "", 'isForCompensation="true"')
ASSOCIATION = '<association id="a" sourceRef="b" targetRef="h"/>'
COMPENSATED = element("boundaryEvent", "b", "", DEFINITIONS["compensate"], 'attachedToRef="n"') + HANDLER


def events(one: str) -> Iterator[tuple[str, str]]:
    """An event definition in every position."""
    yield "start", element("startEvent", "n", "", one)
    yield "inner start", between(element("subProcess", "n", "", element("startEvent", "i", "", one)))
    for tag, job in itertools.product(("intermediateThrowEvent", "endEvent"), ("", JOB)):
        yield f"{tag} {job}", '<startEvent id="s"/>' + element(tag, "n", job, one) + flow("s", "n")
    yield "catch", between(element("intermediateCatchEvent", "n", "", one))
    yield "loose boundary", PLAIN + element("boundaryEvent", "b", "", one, 'attachedToRef="n"')
    for interrupts in ("true", "false"):
        for host in ("service", "sub-process", "ad-hoc"):
            attached = boundary("b", one, f'cancelActivity="{interrupts}"')
            yield f"boundary {host} {interrupts}", between(node(host)) + attached
        handler = event_sub_process("v", one, f'isInterrupting="{interrupts}"')
        yield f"event sub-process {interrupts}", PLAIN + handler
        yield f"in ad-hoc {interrupts}", between(element("adHocSubProcess", "n", "", '<task id="i"/>' + handler))
    yield "two boundaries", between(node("sub-process")) + boundary("b", one) + boundary("c", one)
    yield "two event sub-processes", PLAIN + event_sub_process("v", one) + event_sub_process("w", one)
    yield "two starts", element("startEvent", "n", "", one) + element("startEvent", "o", "", one)
    yield "two definitions", between(element("intermediateThrowEvent", "n", "", one + DEFINITIONS["signal s1"]))
    for other in (one, DEFINITIONS["date"]):
        waits = element("intermediateCatchEvent", "c", "", one) + element("intermediateCatchEvent", "d", "", other)
        gateway = '<startEvent id="s"/><eventBasedGateway id="g"/>' + flow("s", "g") + flow("g", "c") + flow("g", "d")
        yield f"event gateway {other == one}", gateway + waits


def structures() -> Iterator[tuple[str, str]]:
    for tag in ("exclusiveGateway", "inclusiveGateway", "parallelGateway", "complexGateway", "task"):
        for default, condition in itertools.product(("", 'default="n_ne"', 'default="ns_n"'), ("", "=x")):
            body = between(element(tag, "n", attributes=default)) + '<endEvent id="o"/>' + flow("n", "o", condition)
            yield f"{tag} {default} {condition}", body
    yield "transaction", between(element("transaction", "n", "", INNER))
    yield "loop marker", between(element("serviceTask", "n", JOB, "<standardLoopCharacteristics/>"))
    yield "compensation", PLAIN + COMPENSATED + ASSOCIATION
    yield "compensation with a flow", PLAIN + COMPENSATED + flow("b", "ne") + ASSOCIATION
    yield "handler with a flow", PLAIN + HANDLER + flow("h", "ne")
    for target in ("n", "h", "ns", "missing"):
        throw = element("endEvent", "t", "", f'<compensateEventDefinition activityRef="{target}"/>')
        yield f"compensate {target}", PLAIN + COMPENSATED + throw + ASSOCIATION
    catch = element("intermediateCatchEvent", "c", "", DEFINITIONS["link"])
    throw = element("intermediateThrowEvent", "t", "", DEFINITIONS["link"])
    yield "link", PLAIN + catch + throw
    yield "link in two scopes", between(element("subProcess", "n", "", INNER + catch)) + catch.replace('"c"', '"d"')
    lanes = '<laneSet id="l"><lane id="l1"><flowNodeRef>n</flowNodeRef></lane></laneSet>'
    data = '<dataObject id="o"/><dataObjectReference id="r" dataObjectRef="o"/>'
    note = '<textAnnotation id="t"><text>a</text></textAnnotation><association id="a" sourceRef="n" targetRef="t"/>'
    yield "lanes, data and notes", f"<documentation>a</documentation>{lanes}{PLAIN}{data}{note}"
    for inside in ("", '<startEvent id="i"/>', '<endEvent id="i"/>', '<dataObject id="i"/>'):
        yield f"ad-hoc with {inside}", between(element("adHocSubProcess", "n", "", inside))
    until = '<task id="i"/><completionCondition>=x</completionCondition>'
    for job, cancel in itertools.product(("", JOB), ("", 'cancelRemainingInstances="false"')):
        yield f"ad-hoc condition {job} {cancel}", between(element("adHocSubProcess", "n", job, until, cancel))


def extended() -> Iterator[tuple[str, str]]:
    for extension in EXTENSIONS:
        for name in NODES:
            yield f"{name} + {extension}", between(node(name, extension))
        for name in ("service", "user task", "ad-hoc"):
            yield f"{name} + twice {extension}", between(node(name, extension * 2))
        for count in (1, 2):
            yield f"process + {count} {extension}", f"<extensionElements>{extension * count}</extensionElements>{PLAIN}"
        yield f"start + {extension}", element("startEvent", "n", extension)
        yield f"error end + {extension}", PLAIN + element("endEvent", "e", extension, DEFINITIONS["error e1"])
        yield f"boundary + {extension}", PLAIN + boundary("b", DEFINITIONS["error"], "", extension)
        on_flow = element("sequenceFlow", "f", extension, "", 'sourceRef="ns" targetRef="ne"')
        yield f"flow + {extension}", PLAIN + on_flow


DIAGRAM = (
    '<bpmndi:BPMNDiagram id="D"><bpmndi:BPMNPlane id="P" bpmnElement="p"><bpmndi:BPMNShape id="S" bpmnElement="n">'
    '<dc:Bounds x="1" y="1" width="9" height="9"/></bpmndi:BPMNShape><bpmndi:BPMNEdge id="E" bpmnElement="ns_n">'
    '<di:waypoint x="1" y="1"/><di:waypoint x="2" y="2"/></bpmndi:BPMNEdge></bpmndi:BPMNPlane></bpmndi:BPMNDiagram>'
)


def document(body: str, diagram: str = "") -> ET.Element:
    """A file with one process, in which nodes list their flows as the Modeler writes them."""
    declared = " ".join(f'xmlns{":" * bool(prefix)}{prefix}="{uri}"' for prefix, uri in NAMESPACES.items())
    roots = "".join(root for id, root in ROOTS.items() if f'Ref="{id}"' in body)
    process = f'<process id="p" isExecutable="true">{body}</process>'
    root = ET.fromstring(f'<definitions {declared} targetNamespace="t">{process}{roots}{diagram}</definitions>')
    by_id = {it.get("id"): it for it in root.iter()}
    for tag, end in (("outgoing", "sourceRef"), ("incoming", "targetRef")):
        for it in list(root.iter(f"{{{BPMN}}}sequenceFlow")):
            holder, reference = by_id[it.get(end)], ET.Element(f"{{{BPMN}}}{tag}")
            reference.text = it.get("id")
            holder.insert(len(holder.findall(f"{{{BPMN}}}extensionElements")), reference)
    return root


def mutate(root: ET.Element, chance: random.Random) -> str:
    """Makes one random change, and describes it."""
    parent, child = chance.choice([(parent, child) for parent in root.iter() for child in parent])
    name, how = child.tag.split("}")[1], chance.randrange(8)
    key = chance.choice(sorted(child.attrib) or ["id"])
    if how == 0:
        parent.remove(child)
        return f"remove {name}"
    if how == 1:
        twin = copy.deepcopy(child)
        for it in twin.iter():
            it.attrib.update({"id": it.attrib["id"] + "2"} if "id" in it.attrib else {})
        parent.insert(list(parent).index(child), twin)
        return f"repeat {name}"
    if how == 2:
        parent.remove(child)
        target = chance.choice([parent, chance.choice(list(root.iter()))])
        target.insert(chance.randint(0, len(target)), child)
        return f"move {name} into {target.tag.split('}')[1]}"
    if how == 3:
        child.attrib.pop(key, None)
        return f"remove {name}.{key}"
    if how == 4:
        tag = chance.choice([it[0] for it in NODES.values()] + ["startEvent", "endEvent", "parallelGateway", "nothing"])
        child.tag = f"{{{BPMN}}}{tag}"
        return f"rename {name} to {tag}"
    if how == 5:
        key = chance.choice(["name", "default", "isForCompensation", "messageRef", "triggeredByEvent", "isImmediate"])
    value = chance.choice(["", "n", "ne", "true", "false", "missing", "a b", "=x", "7"])
    child.set(key, value)
    return f"set {name}.{key} to '{value}'"


def cases() -> Iterator[Case]:
    def case(name: str, root: ET.Element, always: bool = False) -> Case:
        return Case("model", name, ET.tostring(root, encoding="unicode"), always=always)

    placed = [(f"{name} as {where}", body) for name, one in DEFINITIONS.items() for where, body in events(one)]
    for name, body in placed + list(extended()):
        yield case(name, document(body))
    shapes = list(structures())
    for name, body in shapes:
        yield case(name, document(body), always=True)
    usual = ("message m1", "signal s1", "error e1", "escalation x1", "duration", "conditional")
    valid = [(name, between(node(name))) for name in NODES]
    valid += [it for it in placed if it[0].startswith(usual) and ("true" in it[0] or "gateway False" in it[0])]
    chance = random.Random(1)
    for _ in range(900):
        name, body = chance.choice(chance.choice([valid, valid, shapes]))
        root = document(body, chance.choice(["", "", DIAGRAM]))
        yield case(f"{name}: {mutate(root, chance)}", root)
