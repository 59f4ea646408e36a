//! How the embedded broker's CPU time grows with the amount of work. Ten times the work should cost
//! ten times as much, and not a hundred times.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value as Json, json};
use xtask::load::usage::CpuTimer;

use super::broker::Broker;
use super::caller::Caller;
use super::sizes::{self, LINEAR};
use crate::run::Run;

const DECISION: &str = r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="g"
    name="g" namespace="bench"><decision id="double" name="Double"><literalExpression>
    <text>x * 2</text></literalExpression></decision></definitions>"#;

type Work = fn(&mut Caller<'_>, usize) -> Result<()>;

/// The name of each row, its usual size, and its work.
const ROWS: [(&str, usize, Work); 13] = [
    ("create N cluster variables of 1 KB", 300, cluster_variables),
    ("create N authorizations", 300, authorizations),
    ("evaluate a decision N times", 2_000, evaluations),
    ("fail a job N times", 2_000, failures),
    ("throw N signals, each to all partitions", 1_000, throws),
    ("collect N results of 100 bytes in a multi-instance task", 1_000, collection),
    ("read a field of an order for each of its N lines of 100 bytes", 1_000, fields),
    ("map the whole order to a local variable for each of its N lines", 1_000, mapped_order),
    ("pass the whole order to a function for each of its N lines", 1_000, passed_order),
    ("call N processes, each with the whole list of N × 100 bytes", 1_000, calls),
    ("broadcast N × 100 bytes to N instances", 1_000, signal),
    ("correlate N buffered messages to N instances", 500, messages),
    ("deploy N versions of a process", 200, deployments),
];

/// Measures each kind of work at both sizes, each time on a new broker.
pub fn rows(run: &Run) -> Result<Vec<String>> {
    let row = |(name, usual, work): (&str, usize, Work)| {
        let count = run.count(usual);
        let mut counts = [count, 10 * count];
        let turns = run.alternate(3, &mut counts, |&mut count| cost(run, work, count));
        let turns = turns.with_context(|| format!("in row `{name}`"))?;
        Ok(sizes::row(name, counts, turns, LINEAR))
    };
    ROWS.into_iter().map(row).collect()
}

/// The CPU time in µs, until the work is also indexed.
fn cost(run: &Run, work: Work, count: usize) -> Result<f64> {
    let broker = Broker::start(run, false)?;
    let mut caller = Caller::connect(run, &broker)?;
    caller.deploy("growth.bpmn", include_str!("growth.bpmn"))?;
    caller.deploy("growth.dmn", DECISION)?;
    caller.expect("process-instances", json!({}), 0)?;
    let cpu = CpuTimer::start(&[broker.gateway.pid()])?;
    work(&mut caller, count)?;
    broker.settle(run)?;
    let used = cpu.elapsed()?;
    drop(caller);
    broker.stop()?;
    Ok(used.as_secs_f64() * 1e6)
}

fn cluster_variables(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    for number in 0..count {
        let variable = json!({"name": format!("v{number}"), "value": "x".repeat(1_000)});
        caller.post("cluster-variables/global", &variable)?;
    }
    caller.expect("cluster-variables", json!({}), count)
}

fn authorizations(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    for number in 0..count {
        let authorization = json!({
            "ownerId": "bench",
            "ownerType": "CLIENT",
            "resourceType": "PROCESS_DEFINITION",
            "resourceId": format!("p{number}"),
            "permissionTypes": ["READ_PROCESS_INSTANCE"],
        });
        caller.post("authorizations", &authorization)?;
    }
    caller.expect("authorizations", json!({"ownerId": "bench"}), count)
}

fn evaluations(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    for number in 0..count {
        let request = json!({"decisionDefinitionId": "double", "variables": {"x": number}});
        let result = caller.post("decision-definitions/evaluation", &request)?;
        let expected = (2 * number).to_string();
        ensure!(result["output"] == expected, "a wrong result: {result}");
    }
    Ok(())
}

fn failures(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    caller.create("three-tasks", json!({}))?;
    let request = json!({"type": "step", "timeout": 60_000, "maxJobsToActivate": 1});
    let jobs = caller.post("jobs/activation", &request)?;
    let key = jobs["jobs"][0]["jobKey"].as_i64().context("no job")?;
    let failure = json!({"retries": 1, "errorMessage": "try again"});
    (0..count).try_for_each(|_| caller.post(&format!("jobs/{key}/failure"), &failure).map(drop))
}

fn throws(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    caller.complete("throws", json!({"items": vec![0; count]})).map(drop)
}

fn collection(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    let variables = caller.complete("collects", items(count))?;
    ensure!(variables["results"] == variables["items"], "the results differ from the items");
    Ok(())
}

fn fields(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    read_customer(caller, "reads", count)
}

fn mapped_order(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    read_customer(caller, "maps", count)
}

fn passed_order(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    read_customer(caller, "passes", count)
}

/// Runs a process that collects the order's customer once for each line.
fn read_customer(caller: &mut Caller<'_>, process: &str, count: usize) -> Result<()> {
    let line = |number| json!({"sku": number, "name": "x".repeat(60), "count": 2, "price": 12.5});
    let order = json!({"customerId": 7, "lines": Json::from_iter((0..count).map(line))});
    let variables = caller.complete(process, json!({"order": order}))?;
    ensure!(variables["results"] == json!(vec![7; count]), "the results differ from the field");
    Ok(())
}

fn calls(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    caller.complete("calls", items(count)).map(drop)
}

fn signal(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    (0..count).try_for_each(|_| caller.create("awaits-signal", json!({})))?;
    caller.post("signals/broadcast", &json!({"signalName": "go", "variables": items(count)}))?;
    caller.expect("process-instances", json!({"state": "ACTIVE"}), 0)
}

fn messages(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    // With one correlation key, so that they all wait in one buffer.
    let message = json!({"name": "paid", "correlationKey": "k", "timeToLive": 600_000});
    (0..count).try_for_each(|_| caller.post("messages/publication", &message).map(drop))?;
    (0..count).try_for_each(|_| caller.create("awaits-message", json!({"key": "k"})))?;
    caller.expect("process-instances", json!({"state": "ACTIVE"}), 0)
}

fn deployments(caller: &mut Caller<'_>, count: usize) -> Result<()> {
    for number in 0..count {
        let model = format!("{}<!-- {number} -->", include_str!("processes.bpmn"));
        caller.deploy("processes.bpmn", &model)?;
    }
    caller.expect("process-definitions", json!({"processDefinitionId": "loop"}), count + 1)
}

fn items(count: usize) -> Json {
    json!({"items": Json::from_iter((0..count).map(|number| format!("{number:0100}")))})
}
