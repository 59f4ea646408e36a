//! Executes `expressions.txt`: every place gets every kind of result, and each incident is repaired.

use std::assert_matches;

use beegate_model::{CommandKind, Key, Release};
use beegate_wire::record::{JobRecord, JobResult, Record, SignalRecord, UserTaskRecord};
use serde_json::json;

use super::notation::{blocks, check_all, file, matches, process};
use crate::tests::harness::{Cluster, deployment, done};
use crate::{Change, JobState, Response};

/// An expression, and Camunda's name for the type of its result.
type Probe = (&'static str, &'static str);

const FAILED: Probe = (r#"assert(1, false, "no")"#, "");
const MISSING: Probe = ("misspelt", "NULL");
const FRACTION: Probe = ("1.5", "NUMBER");
const EMPTY: Probe = (r#""""#, "STRING");
const NUMBERS: Probe = ("[1]", "ARRAY");
const PROBES: [Probe; 16] = [
    FAILED,
    MISSING,
    ("null", "NULL"),
    ("true", "BOOLEAN"),
    ("1", "NUMBER"),
    FRACTION,
    (r#""1""#, "STRING"),
    EMPTY,
    ("[]", "ARRAY"),
    NUMBERS,
    ("{}", "OBJECT"),
    (r#"duration("PT1H")"#, "DURATION"),
    (r#"duration("P1M")"#, "PERIOD"),
    (r#"date("2040-01-01")"#, "DATE"),
    (r#"date and time("2040-01-01T00:00:00Z")"#, "DATE_TIME"),
    (r#"time("10:00:00")"#, "UNKNOWN"),
];

/// A row of the table.
#[derive(Clone)]
struct Place {
    accepts: &'static str,
    incident: &'static str,
    valid: &'static str,
    model: String,
}

/// The pattern of Camunda's message for a result; `None` if it is accepted.
fn message(accepts: &str, probe: Probe) -> Option<String> {
    let (_, found) = probe;
    let wrong_type = |types: &str| {
        let warning = if probe == MISSING { "…warnings:\n[NO_VARIABLE_FOUND] …" } else { "" };
        let problem = format!("…Expected result of the expression '…' to be {types}, but was");
        (!types.contains(&format!("'{found}'"))
            && !types.split(['[', ' ', ',', ']']).any(|name| name == found))
        .then(|| format!("{problem} '{found}'.{warning}"))
    };
    let pattern = |text: &str| Some(text.to_owned());
    match (accepts, found) {
        ("anything, silently", _) => None,
        _ if probe == FAILED => pattern("…Assertion failure on evaluate the expression '…': no"),
        ("anything", _) => None,
        ("boolean", _) => wrong_type("'BOOLEAN'"),
        ("job type", _) if probe == EMPTY => {
            pattern("… to be a not-empty string, but was an empty string.")
        }
        ("cycle", "STRING") => pattern("…"),
        ("string" | "job type" | "cycle", _) => wrong_type("'STRING'"),
        ("integer", _) if probe == FRACTION => pattern("… to be an integer, but was a decimal."),
        ("number" | "integer", _) => wrong_type("'NUMBER'"),
        ("strings", _) if probe == NUMBERS => {
            pattern("… containing at least one non-'STRING' item.")
        }
        ("list" | "strings", _) => wrong_type("'ARRAY'"),
        ("duration", "STRING") => pattern("Invalid duration format '…' for expression '…'."),
        ("duration", _) => wrong_type("one of '[DURATION, PERIOD, STRING]'"),
        ("optional date", _) if probe == EMPTY => None,
        ("date" | "optional date", "STRING") => {
            pattern("Invalid date-time format '…' for expression '…'.")
        }
        ("date", _) => wrong_type("one of '[DATE_TIME, STRING]'"),
        ("optional date", _) => wrong_type("one of '[NULL, DATE_TIME, STRING]'"),
        ("correlation key", "STRING" | "NUMBER") => None,
        ("correlation key", _) => Some(format!(
            "Failed to extract the correlation key for '…': The value must be either a string or a number, but was '{found}'.…"
        )),
        ("business id", _) if probe == MISSING => {
            pattern("…, but it evaluated to null. …[NO_VARIABLE_FOUND]…")
        }
        ("business id", "STRING" | "NULL") => None,
        ("business id", _) => {
            Some(format!("…to resolve to a string, but expression '…' evaluated to '{found}'."))
        }
        _ => panic!("no rule for {accepts}"),
    }
}

/// Deploys a place. Its expression gives the probe's result until the variable `repaired` is true.
fn deploy(place: &Place, (expression, _): Probe) -> Cluster {
    let mut cluster = Cluster::configured(1, |config| {
        config.release = Release::V8_10;
        config.keep_records = true;
    });
    let expression = format!("=if repaired then {} else {expression}", place.valid);
    let model = process("p", &place.model).replace("$E", &expression);
    let others = ["task@called", "one.dmn", "one.form", "one.rpa"].map(file);
    let others = others.iter().filter(|(name, _)| match name.split_once('.') {
        Some((_, "bpmn")) => model.contains("calledElement"),
        Some((_, "dmn")) => model.contains("calledDecision"),
        _ => model.contains("formId") || model.contains("linkedResource"),
    });
    let mut files: Vec<_> = others.map(|(name, content)| (&**name, &**content)).collect();
    files.push(("p.bpmn", &model));
    let response = cluster.call(1, CommandKind::Deploy, Key::NONE, &deployment(&files));
    assert_matches!(response, Response::Event { .. });
    cluster
}

/// Does one thing that the instance waits for, and names it.
fn work(cluster: &mut Cluster) -> Option<String> {
    let state = &cluster.engines[0].state;
    let job = state.jobs.iter().find(|job| job.state == JobState::Activatable);
    if let Some(job) = job {
        let key = job.key;
        let name = format!("job {}", job.job_type);
        let result =
            JobResult { is_completion_condition_fulfilled: job.for_ad_hoc, ..JobResult::default() };
        done::<JobRecord>(&cluster.complete_with(key, json!({}), &result));
        return Some(name);
    }
    if state.incidents.len() > 0 || cluster.running() == 0 {
        return None;
    }
    let task = state.user_tasks.iter().next().map(|task| task.key);
    if let Some(key) = task {
        let record = UserTaskRecord::default().to_bytes();
        cluster.send(1, CommandKind::CompleteUserTask, key, record);
        return Some("user task".to_owned());
    }
    if let Some(due) = state.timers.iter().map(|timer| timer.due).min() {
        cluster.advance(due.0 - cluster.now.0);
        return Some("timer".to_owned());
    }
    if state.waits.iter().next().is_some() {
        cluster.publish(1, "m", "k", 0, json!({}));
        return Some("message".to_owned());
    }
    state.signals.iter().next()?;
    let signal = SignalRecord { signal_name: "s".to_owned(), ..SignalRecord::default() };
    cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &signal);
    Some("signal".to_owned())
}

/// Works until the instance ends or has an incident.
fn advance(cluster: &mut Cluster) -> Vec<String> {
    std::iter::from_fn(|| work(cluster)).take(10).collect()
}

/// Finishes the instance, and returns all work together with the elements that were activated.
fn finish(mut cluster: Cluster, mut steps: Vec<String>) -> Vec<String> {
    steps.extend(advance(&mut cluster));
    assert_eq!(cluster.incidents(1), []);
    cluster.check_empty();
    for record in cluster.engines[0].take_records() {
        if let Change::ElementBegan(element) = record.change {
            steps.push(element.element_id().to_owned());
        }
    }
    steps
}

fn check((place, probe, expected_steps): &(Place, Probe, Vec<String>)) {
    let mut cluster = deploy(place, *probe);
    let instance = cluster.create(1, "p", json!({"repaired": false}));
    let steps = advance(&mut cluster);
    let incidents = cluster.incidents(1);
    let Some(message) = message(place.accepts, *probe) else {
        // An accepted value may name a process or a form that does not exist.
        let is_about_value = |text: &str| text.contains("expression");
        assert!(!incidents.iter().any(|(_, _, text)| is_about_value(text)), "{incidents:?}");
        return;
    };
    let [(incident, kind, text)] = &incidents[..] else { panic!("incidents: {incidents:?}") };
    let state = &cluster.engines[0].state;
    let blocked = state.incidents.get(*incident).expect("the incident").element_instance;
    let blocked = state.elements.get(blocked).expect("its element");
    let element = &blocked.definition.process.element(blocked.element).id;
    assert_eq!(format!("{kind} at {element}"), place.incident);
    assert!(matches(&message, text), "{text:?}");

    cluster.resolve(*incident);
    let [(again, _, same_text)] = &cluster.incidents(1)[..] else { panic!("it was not repeated") };
    assert_eq!(same_text, text);
    cluster.set_variables(instance, json!({"repaired": true}), false);
    cluster.resolve(*again);
    assert_eq!(&finish(cluster, steps), expected_steps);
}

#[test]
fn every_place_handles_every_result_and_can_be_repaired() {
    let mut rows = Vec::new();
    for block in blocks(include_str!("expressions.txt")) {
        let columns: Vec<&str> = block.heading.split(" | ").collect();
        let [name, accepts, incident, valid] = columns[..] else { panic!("{columns:?}") };
        let place = Place { accepts, incident, valid, model: block.lines.join(" ") };
        let mut cluster = deploy(&place, MISSING);
        cluster.create(1, "p", json!({"repaired": true}));
        let steps = finish(cluster, Vec::new());
        let row =
            |probe: Probe| (format!("{name}, {}", probe.0), (place.clone(), probe, steps.clone()));
        rows.extend(PROBES.map(row));
    }
    check_all(rows, check);
}
