//! Builders for compact BPMN models.

/// A process around `body`.
pub fn process(id: &str, body: &str) -> String {
    process_with(id, body, "")
}

/// A process around `body`, with the root elements it refers to.
pub fn process_with(id: &str, body: &str, beside: &str) -> String {
    definitions(&(beside.to_owned() + &executable(id, body)))
}

/// The element of a process, for a document that has several.
pub fn executable(id: &str, body: &str) -> String {
    format!(r#"<bpmn:process id="{id}" isExecutable="true">{body}</bpmn:process>"#)
}

/// Gives a name to the element of `xml` that has this id.
pub fn with_name(xml: &str, id: &str, name: &str) -> String {
    let id = format!(r#" id="{id}""#);
    assert!(xml.contains(&id), "no{id} in {xml}");
    xml.replacen(&id, &format!(r#"{id} name="{}""#, escape(name).replace('\n', "&#10;")), 1)
}

/// An element with these extension elements.
pub fn element(tag: &str, id: &str, extensions: &str) -> String {
    format!(
        r#"<bpmn:{tag} id="{id}"><bpmn:extensionElements>{extensions}</bpmn:extensionElements></bpmn:{tag}>"#
    )
}

/// A document around processes, messages and errors.
pub fn definitions(body: &str) -> String {
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<bpmn:definitions xmlns:bpmn="http://www.omg.org/spec/BPMN/20100524/MODEL"
  xmlns:zeebe="http://camunda.org/schema/zeebe/1.0"
  xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
  id="definitions" targetNamespace="http://bpmn.io/schema/bpmn">{body}</bpmn:definitions>"#
    )
}

/// A start event without a trigger.
pub fn start(id: &str) -> String {
    format!(r#"<bpmn:startEvent id="{id}"/>"#)
}

/// A start event with an event definition.
pub fn triggered_start(id: &str, definition: &str) -> String {
    format!(r#"<bpmn:startEvent id="{id}">{definition}</bpmn:startEvent>"#)
}

/// An end event without a result.
pub fn end(id: &str) -> String {
    format!(r#"<bpmn:endEvent id="{id}"/>"#)
}

/// Flows between elements: `"a>b>c, b>d"`. The id of a flow is `a-b`.
pub fn flows(text: &str) -> String {
    let mut out = String::new();
    for path in text.split(',') {
        let ids: Vec<&str> = path.split('>').map(str::trim).collect();
        for pair in ids.windows(2) {
            let from = pair[0];
            let to = pair[1];
            out.push_str(&format!(
                r#"<bpmn:sequenceFlow id="{from}-{to}" sourceRef="{from}" targetRef="{to}"/>"#
            ));
        }
    }
    out
}

/// A flow with a condition.
pub fn when(from: &str, to: &str, condition: &str) -> String {
    format!(
        r#"<bpmn:sequenceFlow id="{from}-{to}" sourceRef="{from}" targetRef="{to}">
<bpmn:conditionExpression xsi:type="bpmn:tFormalExpression">{}</bpmn:conditionExpression>
</bpmn:sequenceFlow>"#,
        escape(condition)
    )
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// A service task with a static job type.
pub fn task(id: &str, job_type: &str) -> String {
    mapped_task(id, job_type, "")
}

/// A service task with further extension elements.
pub fn mapped_task(id: &str, job_type: &str, extensions: &str) -> String {
    format!(
        r#"<bpmn:serviceTask id="{id}"><bpmn:extensionElements>
<zeebe:taskDefinition type="{}" retries="3"/>{extensions}
</bpmn:extensionElements></bpmn:serviceTask>"#,
        escape(job_type)
    )
}

/// A script task that stores the value of a FEEL expression, given without `=`, in `variable`.
pub fn script_task(id: &str, expression: &str, variable: &str) -> String {
    let expression = escape(expression);
    let script =
        format!(r#"<zeebe:script expression="={expression}" resultVariable="{variable}"/>"#);
    element("scriptTask", id, &script)
}

/// A user task that the engine manages, with further extension elements.
pub fn user_task(id: &str, extensions: &str) -> String {
    element("userTask", id, &format!("<zeebe:userTask/>{extensions}"))
}

/// A receive task for the message of this name.
pub fn receive_task(id: &str, message: &str) -> String {
    format!(r#"<bpmn:receiveTask id="{id}" messageRef="{message}-id"/>"#)
}

/// A call activity for the latest version of a process.
pub fn call_activity(id: &str, called: &str) -> String {
    element(
        "callActivity",
        id,
        &format!(r#"<zeebe:calledElement processId="{}"/>"#, escape(called)),
    )
}

/// `zeebe:ioMapping` with these inputs and outputs.
pub fn io(inputs: &[(&str, &str)], outputs: &[(&str, &str)]) -> String {
    let line = |kind: &str, (source, target): &(&str, &str)| {
        format!(r#"<zeebe:{kind} source="{}" target="{target}"/>"#, escape(source))
    };
    let inputs: String = inputs.iter().map(|mapping| line("input", mapping)).collect();
    let outputs: String = outputs.iter().map(|mapping| line("output", mapping)).collect();
    format!("<zeebe:ioMapping>{inputs}{outputs}</zeebe:ioMapping>")
}

/// A message with the id `<name>-id`.
pub fn message(name: &str, correlation_key: &str) -> String {
    format!(
        r#"<bpmn:message id="{name}-id" name="{name}"><bpmn:extensionElements>
<zeebe:subscription correlationKey="{}"/></bpmn:extensionElements></bpmn:message>"#,
        escape(correlation_key)
    )
}

/// A message for start events, which needs no correlation key. Its id is `<name>-id`.
pub fn start_message(name: &str) -> String {
    format!(r#"<bpmn:message id="{name}-id" name="{name}"/>"#)
}

/// An event definition for the message of this name.
pub fn on_message(name: &str) -> String {
    format!(r#"<bpmn:messageEventDefinition messageRef="{name}-id"/>"#)
}

/// A timer event definition; `kind` is `timeDuration`, `timeDate` or `timeCycle`.
pub fn on_timer(kind: &str, text: &str) -> String {
    format!(
        r#"<bpmn:timerEventDefinition><bpmn:{kind} xsi:type="bpmn:tFormalExpression">{}</bpmn:{kind}></bpmn:timerEventDefinition>"#,
        escape(text)
    )
}

/// A conditional event definition.
pub fn on_condition(condition: &str) -> String {
    format!(
        "<bpmn:conditionalEventDefinition><bpmn:condition>{}</bpmn:condition></bpmn:conditionalEventDefinition>",
        escape(condition)
    )
}

/// An intermediate catch event.
pub fn catch(id: &str, definition: &str) -> String {
    format!(r#"<bpmn:intermediateCatchEvent id="{id}">{definition}</bpmn:intermediateCatchEvent>"#)
}

/// A boundary event on `activity`.
pub fn boundary(id: &str, activity: &str, interrupting: bool, definition: &str) -> String {
    format!(
        r#"<bpmn:boundaryEvent id="{id}" attachedToRef="{activity}" cancelActivity="{interrupting}">{definition}</bpmn:boundaryEvent>"#
    )
}

/// A gateway; `kind` is the start of its tag, such as `parallel`.
pub fn gateway(kind: &str, id: &str) -> String {
    format!(r#"<bpmn:{kind}Gateway id="{id}"/>"#)
}

/// An event-based gateway, which must list its flows to these events.
pub fn event_gateway(id: &str, events: [&str; 2]) -> String {
    let flows = events.map(|event| format!("<bpmn:outgoing>{id}-{event}</bpmn:outgoing>")).concat();
    format!(r#"<bpmn:eventBasedGateway id="{id}">{flows}</bpmn:eventBasedGateway>"#)
}

/// An event that sets a variable and continues at once. Unlike a script task, it counts as
/// waiting, so a loop needs nothing else.
pub fn loop_step(id: &str, expression: &str, variable: &str) -> String {
    let output = io(&[], &[(&format!("={expression}"), variable)]);
    let extensions = format!("<bpmn:extensionElements>{output}</bpmn:extensionElements>");
    catch(id, &(extensions + &on_condition("=true")))
}

/// An exclusive gateway with a default flow.
pub fn choice(id: &str, default_target: &str) -> String {
    format!(r#"<bpmn:exclusiveGateway id="{id}" default="{id}-{default_target}"/>"#)
}

/// An error with the id `<code>-id`.
pub fn error(code: &str) -> String {
    format!(r#"<bpmn:error id="{code}-id" name="{code}" errorCode="{code}"/>"#)
}

/// An event definition for the error with this code.
pub fn on_error(code: &str) -> String {
    format!(r#"<bpmn:errorEventDefinition errorRef="{code}-id"/>"#)
}

/// An embedded sub-process around `body`.
pub fn sub_process(id: &str, body: &str) -> String {
    format!(r#"<bpmn:subProcess id="{id}">{body}</bpmn:subProcess>"#)
}

/// `process` with one service task.
pub fn one_task(id: &str, job_type: &str) -> String {
    let body = [start("start"), task("task", job_type), end("end"), flows("start>task>end")];
    process(id, &body.concat())
}

/// An event sub-process triggered by `definition`. `body` continues from the start event
/// `<id>-start`.
pub fn event_sub_process(id: &str, interrupting: bool, definition: &str, body: &str) -> String {
    format!(
        r#"<bpmn:subProcess id="{id}" triggeredByEvent="true">
<bpmn:startEvent id="{id}-start" isInterrupting="{interrupting}">{definition}</bpmn:startEvent>{body}</bpmn:subProcess>"#
    )
}

/// An intermediate throw event.
pub fn throw(id: &str, definition: &str) -> String {
    format!(r#"<bpmn:intermediateThrowEvent id="{id}">{definition}</bpmn:intermediateThrowEvent>"#)
}

/// An end event that throws.
pub fn throwing_end(id: &str, definition: &str) -> String {
    format!(r#"<bpmn:endEvent id="{id}">{definition}</bpmn:endEvent>"#)
}

/// A signal with the id `<name>-id`.
pub fn signal(name: &str) -> String {
    format!(r#"<bpmn:signal id="{name}-id" name="{name}"/>"#)
}

/// An event definition for the signal of this name.
pub fn on_signal(name: &str) -> String {
    format!(r#"<bpmn:signalEventDefinition signalRef="{name}-id"/>"#)
}

/// An escalation with the id `<code>-id`.
pub fn escalation(code: &str) -> String {
    format!(r#"<bpmn:escalation id="{code}-id" name="{code}" escalationCode="{code}"/>"#)
}

/// An event definition for the escalation with this code.
pub fn on_escalation(code: &str) -> String {
    format!(r#"<bpmn:escalationEventDefinition escalationRef="{code}-id"/>"#)
}

/// Moves the associations behind the other elements, as the BPMN schema requires.
pub fn associations_last(body: &str) -> String {
    let mut elements = String::new();
    let mut associations = String::new();
    let mut rest = body;
    while let Some((before, after)) = rest.split_once("<bpmn:association") {
        let (association, after) = after.split_once("/>").expect("an association is one tag");
        elements.push_str(before);
        associations.push_str(&format!("<bpmn:association{association}/>"));
        rest = after;
    }
    elements + rest + &associations
}

/// Multi-instance loop characteristics over `items`, with the input element `item`.
pub fn for_each(items: &str, sequential: bool) -> String {
    format!(
        r#"<bpmn:multiInstanceLoopCharacteristics isSequential="{sequential}"><bpmn:extensionElements>
<zeebe:loopCharacteristics inputCollection="={items}" inputElement="item"/></bpmn:extensionElements>
</bpmn:multiInstanceLoopCharacteristics>"#
    )
}

/// Like [`for_each`], and collects the values of the expression `output` in `collection`.
pub fn collecting(items: &str, sequential: bool, collection: &str, output: &str) -> String {
    let outputs = format!(r#" outputCollection="{collection}" outputElement="={output}"/>"#);
    for_each(items, sequential).replacen("/>", &outputs, 1)
}

/// An element with loop characteristics. It must have no children but extension elements.
pub fn repeated(element: &str, characteristics: &str) -> String {
    element.replacen(
        "</bpmn:extensionElements>",
        &format!("</bpmn:extensionElements>{characteristics}"),
        1,
    )
}

/// An ad-hoc sub-process.
pub fn ad_hoc(id: &str, extensions: &str, body: &str) -> String {
    format!(
        r#"<bpmn:adHocSubProcess id="{id}"><bpmn:extensionElements>{extensions}</bpmn:extensionElements>{body}</bpmn:adHocSubProcess>"#
    )
}

/// A DMN document with one decision, whose result is the value of a FEEL expression.
pub fn literal_decision(id: &str, expression: &str) -> String {
    format!(
        r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="{id}-graph" name="{id}"
  namespace="test"><decision id="{id}" name="{id}"><variable name="{id}"/>
<literalExpression><text>{}</text></literalExpression></decision></definitions>"#,
        escape(expression)
    )
}
