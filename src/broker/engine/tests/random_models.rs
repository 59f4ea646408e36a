//! Random valid models complete: every active element waits for something that can happen, and no
//! state is left afterwards.

use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::json;

use super::harness::{Cluster, deployment, done};
use super::models::{
    boundary, definitions, element, end, event_sub_process, executable, flows, gateway, on_timer,
    start, when,
};
use beegate_model::{CommandKind, Key};
use beegate_wire::record::{DeploymentRecord, UserTaskRecord};

/// A part of a process with one entry and one exit.
#[derive(Clone, Debug)]
enum Block {
    Activity(Activity),
    /// A multi-instance activity, sequential or parallel.
    Each(Activity, bool),
    /// Two branches with this kind of gateway.
    Both(&'static str, Vec<Block>, Vec<Block>),
}

#[derive(Clone, Debug)]
enum Activity {
    /// A task with these extension elements.
    Task(&'static str, &'static str),
    SubProcess(Vec<Block>),
    Call(Vec<Block>),
    AdHoc(Vec<Block>),
}

const TASKS: [(&str, &str); 8] = [
    ("serviceTask", r#"<zeebe:taskDefinition type="work"/>"#),
    (
        "sendTask",
        r#"<zeebe:taskDefinition type="work"/><zeebe:executionListeners>
        <zeebe:executionListener eventType="start" type="work"/>
        <zeebe:executionListener eventType="end" type="work"/></zeebe:executionListeners>"#,
    ),
    (
        "serviceTask",
        r#"<zeebe:taskDefinition type="work"/><zeebe:ioMapping><zeebe:input source="=items" target="a.b"/>
        <zeebe:output source="=a" target="c.d"/></zeebe:ioMapping>"#,
    ),
    ("scriptTask", r#"<zeebe:script expression="=count(items)" resultVariable="result"/>"#),
    ("userTask", "<zeebe:userTask/>"),
    ("userTask", r#"<zeebe:assignmentDefinition assignee="me"/>"#),
    ("task", ""),
    ("manualTask", ""),
];

fn blocks() -> impl Strategy<Value = Vec<Block>> {
    let task = prop::sample::select(&TASKS[..]).prop_map(|(tag, with)| Activity::Task(tag, with));
    let leaf = prop_oneof![
        3 => task.clone().prop_map(Block::Activity),
        1 => (task, any::<bool>()).prop_map(|(task, sequential)| Block::Each(task, sequential)),
    ];
    let tree = leaf.prop_recursive(3, 12, 3, |inner| {
        let inside = vec(inner, 1..3);
        let activity = prop_oneof![
            inside.clone().prop_map(Activity::SubProcess),
            inside.clone().prop_map(Activity::Call),
            inside.clone().prop_map(Activity::AdHoc),
        ];
        let gateway = prop_oneof![Just("parallel"), Just("inclusive")];
        prop_oneof![
            activity.clone().prop_map(Block::Activity),
            (activity, any::<bool>()).prop_map(|(a, sequential)| Block::Each(a, sequential)),
            (gateway, inside.clone(), inside).prop_map(|(kind, a, b)| Block::Both(kind, a, b)),
        ]
    });
    vec(tree, 1..4)
}

/// Writes models with numbered ids.
#[derive(Default)]
struct Author {
    ids: usize,
    /// The processes that call activities call.
    called: Vec<String>,
}

impl Author {
    fn id(&mut self, prefix: &str) -> String {
        self.ids += 1;
        format!("{prefix}{}", self.ids)
    }

    fn process(&mut self, id: &str, blocks: &[Block]) -> String {
        executable(id, &self.scope(blocks))
    }

    /// The content of a scope: the blocks between a start and an end event.
    fn scope(&mut self, blocks: &[Block]) -> String {
        let first = self.id("s");
        let last = self.id("e");
        let (inside, begin, finish) = self.sequence(blocks);
        let around = flows(&format!("{first}>{begin}, {finish}>{last}"));
        // Every scope has an event that never fires.
        let watcher = self.id("w");
        let over = self.id("e");
        let body = [end(&over), flows(&format!("{watcher}-start>{over}"))].concat();
        let timer = on_timer("timeDuration", "PT1H");
        let watcher = event_sub_process(&watcher, false, &timer, &body);
        [start(&first), inside, end(&last), around, watcher].concat()
    }

    /// The XML of a sequence of blocks, and its first and last element.
    fn sequence(&mut self, blocks: &[Block]) -> (String, String, String) {
        let written: Vec<_> = blocks.iter().map(|block| self.block(block)).collect();
        let mut body: String = written.iter().map(|(body, ..)| body.as_str()).collect();
        for pair in written.windows(2) {
            body.push_str(&flows(&format!("{}>{}", pair[0].2, pair[1].1)));
        }
        (body, written[0].1.clone(), written[written.len() - 1].2.clone())
    }

    /// The XML of a block, and its first and last element.
    fn block(&mut self, block: &Block) -> (String, String, String) {
        match block {
            Block::Activity(activity) => {
                let (text, id) = self.activity(activity, "");
                (text, id.clone(), id)
            }
            Block::Each(activity, sequential) => {
                let marker = format!(
                    r#"<bpmn:multiInstanceLoopCharacteristics isSequential="{sequential}"><bpmn:extensionElements>
                    <zeebe:loopCharacteristics inputCollection="=items" inputElement="item"
                    outputCollection="results" outputElement="=item"/></bpmn:extensionElements>
                    </bpmn:multiInstanceLoopCharacteristics>"#
                );
                let (text, id) = self.activity(activity, &marker);
                (text, id.clone(), id)
            }
            Block::Both(kind, one, other) => {
                let fork = self.id("f");
                let join = self.id("j");
                let mut text = [gateway(kind, &fork), gateway(kind, &join)].concat();
                for branch in [one, other] {
                    let (inside, first, last) = self.sequence(branch);
                    text.push_str(&inside);
                    let into = match *kind {
                        "inclusive" => when(&fork, &first, "=items != null"),
                        _ => flows(&format!("{fork}>{first}")),
                    };
                    text.push_str(&into);
                    text.push_str(&flows(&format!("{last}>{join}")));
                }
                (text, fork, join)
            }
        }
    }

    fn activity(&mut self, activity: &Activity, marker: &str) -> (String, String) {
        let id = self.id("a");
        let text = match activity {
            Activity::Task(tag, extensions) => element(tag, &id, extensions),
            Activity::SubProcess(blocks) => {
                let body = self.scope(blocks);
                format!(
                    r#"<bpmn:subProcess id="{id}"><bpmn:extensionElements></bpmn:extensionElements>{body}</bpmn:subProcess>"#
                )
            }
            Activity::Call(blocks) => {
                let called = self.id("p");
                let process = self.process(&called, blocks);
                self.called.push(process);
                let extension = format!(r#"<zeebe:calledElement processId="{called}"/>"#);
                element("callActivity", &id, &extension)
            }
            Activity::AdHoc(blocks) => {
                let (body, first, _) = self.sequence(blocks);
                format!(
                    r#"<bpmn:adHocSubProcess id="{id}"><bpmn:extensionElements><zeebe:adHoc
                    activeElementsCollection="=[&quot;{first}&quot;]"/></bpmn:extensionElements>{body}</bpmn:adHocSubProcess>"#
                )
            }
        };
        let marked = format!("</bpmn:extensionElements>{marker}");
        let text = text.replacen("</bpmn:extensionElements>", &marked, 1);
        // Every activity has an event that never fires too.
        let late = self.id("l");
        let after = self.id("m");
        let watched = [
            text,
            boundary(&late, &id, true, &on_timer("timeDuration", "PT1H")),
            element("manualTask", &after, ""),
            flows(&format!("{late}>{after}")),
        ];
        (watched.concat(), id)
    }
}

/// Completes all pending work. Returns false if there was none.
fn work(cluster: &mut Cluster) -> bool {
    let mut worked = false;
    for job_type in ["work", "io.camunda.zeebe:userTask"] {
        for (job, _) in cluster.activate(1, job_type, 100) {
            cluster.complete(job, json!({"done": true}));
            worked = true;
        }
    }
    let tasks = cluster.engines[0].observe().open_user_tasks;
    for task in tasks.into_iter().map(|task| task.key) {
        let record = UserTaskRecord { user_task_key: task.0, ..UserTaskRecord::default() };
        cluster.call(1, CommandKind::CompleteUserTask, task, &record);
        worked = true;
    }
    worked
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn every_model_runs_to_its_end(blocks in blocks()) {
        let mut author = Author::default();
        let main = author.process("main", &blocks);
        let xml = definitions(&format!("{main}{}", author.called.concat()));
        let mut cluster = Cluster::new(1);
        let record = deployment(&[("model.bpmn", &xml)]);
        done::<DeploymentRecord>(&cluster.call(1, CommandKind::Deploy, Key::NONE, &record));
        let request = cluster.start(1, "main", json!({"items": [1, 2]}));
        while work(&mut cluster) {}
        prop_assert!(cluster.incidents(1).is_empty(), "{:?}", cluster.incidents(1));
        prop_assert!(cluster.replies.contains_key(&request), "stuck: {}", xml);
        cluster.check_empty();
        cluster.check_replay();
    }
}
