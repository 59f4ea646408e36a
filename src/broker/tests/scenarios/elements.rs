//! One element of each kind, in a form that waits.

use super::models::{
    catch, escalation, event_gateway, executable, flows, message, on_message, on_timer, signal,
    start, task,
};

/// A kind of element.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    pub name: &'static str,
    pub tag: &'static str,
    extensions: &'static str,
    definition: &'static str,
}

const JOB: &str = r#"<zeebe:taskDefinition type="work"/>"#;
/// Makes an element wait that would not otherwise.
const HELD: &str = r#"<zeebe:executionListeners>
    <zeebe:executionListener eventType="start" type="work"/></zeebe:executionListeners>"#;
const LISTENED: &str = r#"<zeebe:userTask/><zeebe:assignmentDefinition assignee="me"/>
    <zeebe:taskListeners><zeebe:taskListener eventType="assigning" type="work"/>
    <zeebe:taskListener eventType="completing" type="work"/>
    <zeebe:taskListener eventType="canceling" type="work"/></zeebe:taskListeners>"#;
const SCRIPT: &str = r#"<zeebe:script expression="=count(items)" resultVariable="size"/>
    <zeebe:executionListeners><zeebe:executionListener eventType="start" type="work"/>
    <zeebe:executionListener eventType="end" type="work"/></zeebe:executionListeners>"#;
const DECISION: &str = r#"<zeebe:calledDecision decisionId="one" resultVariable="one"/>
    <zeebe:executionListeners><zeebe:executionListener eventType="start" type="work"/>
    </zeebe:executionListeners>"#;
const MESSAGE: &str = r#"<bpmn:messageEventDefinition messageRef="go-id"/>"#;
const SIGNAL: &str = r#"<bpmn:signalEventDefinition signalRef="ping-id"/>"#;
const ESCALATION: &str = r#"<bpmn:escalationEventDefinition escalationRef="help-id"/>"#;
const TIMER: &str = "<bpmn:timerEventDefinition><bpmn:timeDuration>PT1H</bpmn:timeDuration>\
    </bpmn:timerEventDefinition>";
const CONDITION: &str = "<bpmn:conditionalEventDefinition><bpmn:condition>=go</bpmn:condition>\
    </bpmn:conditionalEventDefinition>";

const fn kind(
    name: &'static str,
    tag: &'static str,
    extensions: &'static str,
    definition: &'static str,
) -> Kind {
    Kind { name, tag, extensions, definition }
}

pub const KINDS: [Kind; 27] = [
    kind("service task", "serviceTask", JOB, ""),
    kind("send task", "sendTask", JOB, ""),
    kind("script job", "scriptTask", JOB, ""),
    kind("FEEL script", "scriptTask", SCRIPT, ""),
    kind("business rule job", "businessRuleTask", JOB, ""),
    kind("decision", "businessRuleTask", DECISION, ""),
    kind("job-based user task", "userTask", "", ""),
    kind("user task", "userTask", "<zeebe:userTask/>", ""),
    kind("user task with listeners", "userTask", LISTENED, ""),
    kind("receive task", "receiveTask", "", ""),
    kind("manual task", "manualTask", HELD, ""),
    kind("undefined task", "task", HELD, ""),
    kind("call activity", "callActivity", r#"<zeebe:calledElement processId="callee"/>"#, ""),
    kind("message catch", "intermediateCatchEvent", "", MESSAGE),
    kind("timer catch", "intermediateCatchEvent", "", TIMER),
    kind("signal catch", "intermediateCatchEvent", "", SIGNAL),
    kind("conditional catch", "intermediateCatchEvent", "", CONDITION),
    kind("event-based gateway", "eventBasedGateway", "", ""),
    kind("exclusive gateway", "exclusiveGateway", HELD, ""),
    kind("none throw", "intermediateThrowEvent", HELD, ""),
    kind("message throw", "intermediateThrowEvent", JOB, MESSAGE),
    kind("signal throw", "intermediateThrowEvent", HELD, SIGNAL),
    kind("escalation throw", "intermediateThrowEvent", HELD, ESCALATION),
    kind("none end", "endEvent", HELD, ""),
    kind("message end", "endEvent", JOB, MESSAGE),
    kind("signal end", "endEvent", HELD, SIGNAL),
    kind("terminate end", "endEvent", HELD, "<bpmn:terminateEventDefinition/>"),
];

/// The root elements and the called process that the kinds refer to.
pub fn shared() -> String {
    let callee = [start("called"), task("in-callee", "work"), flows("called>in-callee")].concat();
    [message("go", "=key"), signal("ping"), escalation("help"), executable("callee", &callee)]
        .concat()
}

/// The decision that the kinds refer to.
pub const DECISIONS: (&str, &str) = (
    "one.dmn",
    r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="numbers" name="numbers"
    namespace="test"><decision id="one" name="one"><variable name="one"/>
    <literalExpression><text>1</text></literalExpression></decision></definitions>"#,
);

impl Kind {
    pub fn is_activity(self) -> bool {
        matches!(self.tag, "task" | "callActivity") || self.tag.ends_with("Task")
    }

    pub fn is_end(self) -> bool {
        self.tag == "endEvent"
    }

    /// Whether it waits for a start listener, and so is not activated yet.
    pub fn is_held(self) -> bool {
        self.extensions.contains(r#"eventType="start""#)
    }

    /// The XML of an element, and the id of the element that its flow leaves from. `marker` holds
    /// the loop characteristics, and `name` is the prefix of the ids of further elements.
    pub fn xml(self, id: &str, name: &str, marker: &str) -> (String, String) {
        let Self { tag, extensions, definition, .. } = self;
        if tag == "eventBasedGateway" {
            let arrived = format!("{name}-arrived");
            let never = format!("{name}-never");
            let parts = [
                event_gateway(id, [&arrived, &never]),
                catch(&arrived, &on_message("go")),
                catch(&never, &on_timer("timeDuration", "P1000D")),
                flows(&format!("{id}>{arrived}, {id}>{never}")),
            ];
            return (parts.concat(), arrived);
        }
        let attribute = if tag == "receiveTask" { r#" messageRef="go-id""# } else { "" };
        let xml = format!(
            r#"<bpmn:{tag} id="{id}"{attribute}><bpmn:extensionElements>{extensions}
            </bpmn:extensionElements>{marker}{definition}</bpmn:{tag}>"#
        );
        (xml, id.to_owned())
    }
}

/// A compensation boundary event of `activity` with the handler `undo-<name>`.
pub fn compensated(activity: &str, name: &str) -> String {
    format!(
        r#"<bpmn:boundaryEvent id="compensate-{name}" attachedToRef="{activity}">
        <bpmn:compensateEventDefinition/></bpmn:boundaryEvent>
        <bpmn:serviceTask id="undo-{name}" isForCompensation="true"><bpmn:extensionElements>{JOB}
        </bpmn:extensionElements></bpmn:serviceTask>
        <bpmn:association id="link-{name}" sourceRef="compensate-{name}" targetRef="undo-{name}"/>"#
    )
}
