//! Random nested models.

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

use super::elements::{KINDS, Kind, compensated, shared};
use super::models::{
    associations_last, boundary, definitions, element, error, event_sub_process, executable, flows,
    gateway, message, on_error, on_escalation, on_message, on_signal, on_timer, signal, start,
    task, throw, throwing_end, when,
};

/// A part of a model: its XML, and the elements through which it is entered and left.
struct Block {
    xml: String,
    first: String,
    last: String,
}

struct Generator<'a> {
    random: &'a mut StdRng,
    ids: usize,
    /// Called processes and messages.
    roots: String,
}

/// A model whose process `main` has up to `depth` levels of containers.
pub fn model(random: &mut StdRng, depth: usize) -> String {
    let mut generator = Generator { random, ids: 0, roots: String::new() };
    generator.process("main", depth);
    definitions(&[generator.roots, shared(), error("failed"), signal("alarm")].concat())
}

impl Generator<'_> {
    fn id(&mut self, prefix: &str) -> String {
        self.ids += 1;
        format!("{prefix}{}", self.ids)
    }

    fn sometimes(&mut self, percent: u32) -> bool {
        self.random.random_ratio(percent, 100)
    }

    fn kind(&mut self, fits: impl Fn(&Kind) -> bool) -> Kind {
        *KINDS.into_iter().filter(fits).collect::<Vec<_>>().choose(self.random).unwrap()
    }

    fn process(&mut self, id: &str, depth: usize) {
        let first = self.id("start");
        let body = start(&first) + &self.scope(&first, depth);
        self.roots += &executable(id, &body);
    }

    /// The content of a scope after its start event.
    fn scope(&mut self, start: &str, depth: usize) -> String {
        let Block { mut xml, first, last } = self.sequence(depth);
        let end = self.id("end");
        xml += &match self.random.random_range(0..10) {
            0 => throwing_end(&end, &on_error("failed")),
            1 => throwing_end(&end, &on_escalation("help")),
            2..5 => self.kind(|kind| kind.is_end()).xml(&end, &end, "").0,
            _ => throwing_end(&end, ""),
        };
        xml += &flows(&format!("{start}>{first}, {last}>{end}"));
        xml += &self.event_sub_process(depth, true);
        associations_last(&xml)
    }

    fn event_sub_process(&mut self, depth: usize, may_interrupt: bool) -> String {
        let id = self.id("handler");
        let (trigger, interrupting) = self.trigger(false);
        if !self.sometimes(35) || (interrupting && !may_interrupt) {
            return String::new();
        }
        let Block { xml, first, .. } = self.block(depth.saturating_sub(1));
        let body = associations_last(&(xml + &flows(&format!("{id}-start>{first}"))));
        event_sub_process(&id, interrupting, &trigger, &body)
    }

    /// An event definition, and whether its event interrupts. Only containers catch escalations.
    fn trigger(&mut self, is_task: bool) -> (String, bool) {
        let definition = match self.random.random_range(0..6) {
            0 => return (on_error("failed"), true),
            1 if !is_task => on_escalation("help"),
            2 => on_timer("timeDuration", "P100D"),
            3 => on_signal("alarm"),
            4 => "<bpmn:conditionalEventDefinition><bpmn:condition>=level = 1</bpmn:condition>\
                  </bpmn:conditionalEventDefinition>"
                .to_owned(),
            _ => {
                let name = self.id("message");
                self.roots += &message(&name, "=key");
                on_message(&name)
            }
        };
        (definition, self.sometimes(50))
    }

    fn sequence(&mut self, depth: usize) -> Block {
        let mut block = self.block(depth);
        if self.sometimes(50) {
            let next = self.block(depth);
            block.xml += &(next.xml + &flows(&format!("{}>{}", block.last, next.first)));
            block.last = next.last;
        }
        block
    }

    fn block(&mut self, depth: usize) -> Block {
        let id = self.id("a");
        let single = |xml| Block { xml, first: id.clone(), last: id.clone() };
        match self.random.random_range(0..if depth == 0 { 4 } else { 10 }) {
            0 if self.sometimes(60) => single(throw(&id, "<bpmn:compensateEventDefinition/>")),
            0 | 1 => {
                let (xml, last) =
                    self.kind(|kind| !kind.is_activity() && !kind.is_end()).xml(&id, &id, "");
                Block { xml, first: id, last }
            }
            2 | 3 => {
                let marker = self.marker();
                let (xml, _) = self.kind(|kind| kind.is_activity()).xml(&id, &id, &marker);
                single(xml + &self.attachments(&id, true))
            }
            4 | 5 => self.branches(id, depth - 1),
            _ => single(self.container(&id, depth - 1) + &self.attachments(&id, false)),
        }
    }

    fn branches(&mut self, fork: String, depth: usize) -> Block {
        let kind = *["parallel", "inclusive"].choose(self.random).unwrap();
        let join = self.id("join");
        let mut xml = gateway(kind, &fork) + &gateway(kind, &join);
        for _ in 0..2 {
            let branch = self.sequence(depth);
            xml += &(branch.xml + &flows(&format!("{}>{join}", branch.last)));
            xml += &match kind {
                "inclusive" => when(&fork, &branch.first, "=true"),
                _ => flows(&format!("{fork}>{}", branch.first)),
            };
        }
        Block { xml, first: fork, last: join }
    }

    fn container(&mut self, id: &str, depth: usize) -> String {
        let listeners = r#"<zeebe:executionListeners><zeebe:executionListener eventType="start" type="work"/>
            <zeebe:executionListener eventType="end" type="work"/></zeebe:executionListeners>"#;
        let mut extensions = if self.sometimes(15) { listeners } else { "" }.to_owned();
        let (tag, body) = match self.random.random_range(0..4) {
            0 => {
                let called = self.id("process");
                self.process(&called, depth);
                extensions += &format!(r#"<zeebe:calledElement processId="{called}"/>"#);
                ("callActivity", String::new())
            }
            1 => {
                // An ad-hoc sub-process needs an activity, and `<id>-tool` is what its worker activates.
                let tool = format!("{id}-tool");
                let Block { xml, first, .. } = self.sequence(depth);
                let output = r#"outputCollection="results" outputElement="=result""#;
                extensions += &match self.sometimes(50) {
                    true => {
                        format!(r#"<zeebe:taskDefinition type="agent"/><zeebe:adHoc {output}/>"#)
                    }
                    false => format!(
                        r#"<zeebe:adHoc activeElementsCollection="=[&quot;{tool}&quot;]" {output}/>"#
                    ),
                };
                let body = [
                    task(&tool, "work"),
                    xml,
                    flows(&format!("{tool}>{first}")),
                    self.event_sub_process(depth, false),
                ];
                ("adHocSubProcess", associations_last(&body.concat()))
            }
            _ => {
                let first = self.id("start");
                ("subProcess", start(&first) + &self.scope(&first, depth))
            }
        };
        let end = format!("</bpmn:{tag}>");
        element(tag, id, &extensions).replace(&end, &[self.marker(), body, end.clone()].concat())
    }

    /// Loop characteristics, or nothing.
    fn marker(&mut self) -> String {
        if !self.sometimes(35) {
            return String::new();
        }
        let condition =
            "<bpmn:completionCondition>=numberOfCompletedInstances = 1</bpmn:completionCondition>";
        let sequential = self.sometimes(50);
        let condition = if self.sometimes(25) { condition } else { "" };
        format!(
            r#"<bpmn:multiInstanceLoopCharacteristics isSequential="{sequential}"><bpmn:extensionElements>
            <zeebe:loopCharacteristics inputCollection="=items" inputElement="item" outputCollection="outputs"
            outputElement="=item"/></bpmn:extensionElements>{condition}</bpmn:multiInstanceLoopCharacteristics>"#
        )
    }

    /// A boundary event with a task, a compensation handler, both or neither.
    fn attachments(&mut self, activity: &str, is_task: bool) -> String {
        let mut xml =
            if self.sometimes(30) { compensated(activity, activity) } else { String::new() };
        if self.sometimes(45) {
            let event = self.id("event");
            let next = self.id("a");
            let (trigger, interrupting) = self.trigger(is_task);
            xml += &boundary(&event, activity, interrupting, &trigger);
            xml += &(task(&next, "work") + &flows(&format!("{event}>{next}")));
        }
        xml
    }
}
