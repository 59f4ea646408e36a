//! The processes of a history. Each is a sequence that ends with a job of the type [`LAST`].

use super::history::TICKS;

/// A process with a polled job, a message, a timer and a pushed job.
pub const ORDER: &str = "order";
/// A process with only the last job.
pub const QUICK: &str = "quick";
/// Job types under a rule, each with a process of the same name.
pub const LIMITED: &str = "limited";
pub const PAUSED: &str = "paused";
pub const PROTECTED: &str = "protected";
/// The other job types.
pub const POLLED: &str = "polled";
pub const PUSHED: &str = "pushed";
pub const LAST: &str = "last";
/// The message that an order waits for.
pub const PAID: &str = "paid";
/// A message and a signal that each start the process of the same name.
pub const MESSAGE: &str = "message";
pub const SIGNAL: &str = "signal";
const TIMER: &str = "timer";

/// The processes that are deployed before the first fault.
pub const PROCESSES: [&str; 8] = [ORDER, LIMITED, PAUSED, PROTECTED, MESSAGE, SIGNAL, TIMER, QUICK];

const CATCH: &str = "intermediateCatchEvent";
const ON_MESSAGE: &str = r#"<messageEventDefinition messageRef="m"/>"#;

/// The BPMN of a process. Any unknown name gives one like [`QUICK`].
pub fn bpmn(process: &str) -> String {
    let mut trigger = String::new();
    let mut steps = Vec::new();
    let mut declaration = String::new();
    match process {
        ORDER => {
            let wait = timer("timeDuration", "PT1S");
            steps = vec![task(POLLED), (CATCH, ON_MESSAGE.to_owned()), (CATCH, wait), task(PUSHED)];
            let subscription = extension(r#"subscription correlationKey="=id""#);
            declaration = format!(r#"<message id="m" name="{PAID}">{subscription}</message>"#);
        }
        LIMITED | PAUSED | PROTECTED => steps.push(task(process)),
        MESSAGE => {
            trigger = ON_MESSAGE.to_owned();
            declaration = format!(r#"<message id="m" name="{MESSAGE}"/>"#);
        }
        SIGNAL => {
            trigger = r#"<signalEventDefinition signalRef="s"/>"#.to_owned();
            declaration = format!(r#"<signal id="s" name="{SIGNAL}"/>"#);
        }
        TIMER => trigger = timer("timeCycle", &format!("R{TICKS}/PT2S")),
        _ => {}
    }
    steps.extend([task(LAST), ("endEvent", String::new())]);
    let mut body = format!(r#"<startEvent id="e0">{trigger}</startEvent>"#);
    for (from, (tag, content)) in steps.iter().enumerate() {
        let to = from + 1;
        body += &format!(r#"<sequenceFlow id="f{to}" sourceRef="e{from}" targetRef="e{to}"/>"#);
        body += &format!(r#"<{tag} id="e{to}">{content}</{tag}>"#);
    }
    format!(
        r#"<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
            xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" id="d" targetNamespace="histories">
          <process id="{process}" isExecutable="true">{body}</process>{declaration}
        </definitions>"#
    )
}

fn task(job_type: &str) -> (&'static str, String) {
    ("serviceTask", extension(&format!(r#"taskDefinition type="{job_type}""#)))
}

fn extension(element: &str) -> String {
    format!("<extensionElements><zeebe:{element}/></extensionElements>")
}

fn timer(tag: &str, value: &str) -> String {
    format!("<timerEventDefinition><{tag}>{value}</{tag}></timerEventDefinition>")
}
