//! Scenes of the embedded broker. Its whole process counts until it is idle, and so do the commands.

use std::cell::Cell;
use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use beegate_proto::gateway as pb;
use serde_json::{Value as Json, json};

use super::{CONSTANT, LINEAR, Scene, Servers, command, rows, time_repeated};
use crate::run::Run;
use crate::sections::broker::Broker;
use crate::sections::caller::Caller;

/// The process of [`Broker::start_instances`].
const PROCESS: &str = "three-tasks";
const LARGEST_PAGE: usize = 10_000;

const STORED: [Scene<Embedded>; 5] = [
    Scene {
        sizes: [1_000, 10_000],
        start: |run, size| Embedded::start(run, size, waiting_instances),
        operations: &[
            ("gRPC: set a variable, beside N instances", CONSTANT, set_variable),
            ("REST: look up an instance, beside N", CONSTANT, look_up),
            ("`instances describe`, beside N instances", CONSTANT, describe),
            ("REST: read N instances by date, in pages of 10,000", LINEAR, read_large_pages),
            ("REST: the same in pages of 100", LINEAR, read_small_pages),
            ("REST: migrate N instances", LINEAR, migrate_over_rest),
            ("`instances migrate` of N instances", LINEAR, migrate_by_command),
            ("gRPC: activate and fail N jobs; then `resolve`", LINEAR, fail_and_resolve),
        ],
    },
    Scene {
        sizes: [1_000, 10_000],
        start: |run, size| Embedded::start(run, size, called_instance_and_incidents),
        operations: &[
            ("REST: look up a called instance, beside N incidents", CONSTANT, look_up),
            ("`incidents --group` of N incidents", LINEAR, group_incidents),
        ],
    },
    Scene {
        sizes: [1_000, 10_000],
        start: |run, size| Embedded::start(run, size, failed_attempts),
        operations: &[("REST: the attempts of an instance, beside N", CONSTANT, look_up_attempts)],
    },
    Scene {
        sizes: [1_000, 10_000],
        start: |run, size| Embedded::start(run, size, subscriptions),
        operations: &[("gRPC: publish a message, beside N subscriptions", CONSTANT, publish)],
    },
    Scene {
        sizes: [100, 1_000],
        start: |run, size| Embedded::start(run, size, workers),
        operations: &[
            ("REST: the status of a job type, beside N with workers", CONSTANT, job_type_status),
            ("`workers TYPE`, beside N job types", CONSTANT, list_workers),
        ],
    },
];

const MODELS: [Scene<Embedded>; 1] = [Scene {
    sizes: [300, 3_000],
    start: |run, size| Embedded::start(run, size, decision_table),
    operations: &[
        ("gRPC: deploy a model of N tasks", LINEAR, deploy),
        ("`check` of that model", LINEAR, check),
        ("REST: evaluate a table of N rules", LINEAR, evaluate_over_rest),
        ("`decisions evaluate` of that table", LINEAR, evaluate_by_command),
    ],
}];

pub fn stored(run: &Run) -> Result<Vec<String>> {
    rows(run, &STORED)
}

pub fn models(run: &Run) -> Result<Vec<String>> {
    rows(run, &MODELS)
}

type Operation = fn(&Embedded, &mut Caller<'_>) -> Result<()>;

struct Embedded {
    broker: Broker,
    size: usize,
    /// The keys of the instances of [`PROCESS`].
    keys: Vec<String>,
    deployments: Cell<usize>,
}

impl Servers for Embedded {
    type Operation = Operation;

    fn time(&self, run: &Run, operation: Operation) -> Result<Duration> {
        let mut caller = Caller::connect(run, &self.broker)?;
        let work = || operation(self, &mut caller);
        time_repeated(run, self.broker.gateway.pid(), work, || self.broker.settle(run))
    }

    fn stop(self) -> Result<()> {
        self.broker.stop()
    }
}

impl Embedded {
    fn start(run: &Run, size: usize, fill: Operation) -> Result<Self> {
        let broker = Broker::start(run, false)?;
        let embedded = Self { broker, size, keys: Vec::new(), deployments: Cell::new(0) };
        fill(&embedded, &mut Caller::connect(run, &embedded.broker)?)?;
        embedded.broker.settle(run)?;
        let keys = instance_keys(&mut Caller::connect(run, &embedded.broker)?, LARGEST_PAGE)?;
        Ok(Self { keys, ..embedded })
    }

    /// Deploys a model as a new version, even if it has not changed.
    fn deploy_again(&self, caller: &Caller<'_>, model: &str) -> Result<()> {
        self.deployments.set(self.deployments.get() + 1);
        caller.deploy("model.bpmn", &format!("{model}<!-- {} -->", self.deployments.get()))
    }

    /// Deploys a new version of [`PROCESS`], and returns its key.
    fn new_version(&self, caller: &mut Caller<'_>) -> Result<String> {
        self.deploy_again(caller, include_str!("../processes.bpmn"))?;
        // All partitions must have it before an instance can be migrated.
        self.broker.settle(caller.run)?;
        let filter = json!({"processDefinitionId": PROCESS, "isLatestVersion": true});
        let found = caller.post("process-definitions/search", &json!({"filter": filter}))?;
        key(&found["items"][0]["processDefinitionKey"])
    }

    /// Runs a command that calls the gRPC and REST ports.
    fn command(&self, caller: &Caller<'_>, arguments: &[&str], expected: &str) -> Result<()> {
        let grpc = format!("--address=127.0.0.1:{}", self.broker.gateway.grpc);
        let rest = format!("--rest-address=http://127.0.0.1:{}", self.broker.gateway.rest);
        command(caller.run, &[arguments, &[&grpc, &rest, "--timeout=2m"]].concat(), expected)
    }
}

/// A key, which a response has as a string or as a number.
pub(super) fn key(value: &Json) -> Result<String> {
    match value {
        Json::String(key) => Ok(key.clone()),
        _ => Ok(value.as_i64().with_context(|| format!("{value} is no key"))?.to_string()),
    }
}

/// Reads all instances of [`PROCESS`], the newest first.
fn instance_keys(caller: &mut Caller<'_>, limit: usize) -> Result<Vec<String>> {
    let mut search = json!({
        "filter": {"processDefinitionId": PROCESS},
        "sort": [{"field": "startDate", "order": "DESC"}],
        "page": {"limit": limit},
    });
    let mut keys = Vec::new();
    loop {
        let found = caller.post("process-instances/search", &search)?;
        let items = found["items"].as_array().context("no items")?;
        for item in items {
            keys.push(key(&item["processInstanceKey"])?);
        }
        if items.len() < limit {
            return Ok(keys);
        }
        search["page"]["after"] = found["page"]["endCursor"].clone();
    }
}

fn waiting_instances(it: &Embedded, _: &mut Caller<'_>) -> Result<()> {
    it.broker.start_instances(it.size)
}

fn set_variable(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let request = pb::SetVariablesRequest {
        element_instance_key: it.keys[0].parse()?,
        variables: r#"{"paid":true}"#.to_owned(),
        ..Default::default()
    };
    it.broker.runtime.block_on(caller.grpc.set_variables(request))?;
    Ok(())
}

fn look_up(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let instance = caller.get(&format!("process-instances/{}", it.keys[0]))?;
    ensure!(instance["hasIncident"] == false, "a wrong instance: {instance}");
    Ok(())
}

fn describe(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    it.command(caller, &["instances", "describe", &it.keys[0]], PROCESS)
}

fn read_large_pages(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    read_pages(it, caller, LARGEST_PAGE)
}

fn read_small_pages(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    read_pages(it, caller, 100)
}

fn read_pages(it: &Embedded, caller: &mut Caller<'_>, limit: usize) -> Result<()> {
    let read = instance_keys(caller, limit)?.len();
    ensure!(read == it.size, "read {read} of {} instances", it.size);
    Ok(())
}

fn migrate_over_rest(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let version = it.new_version(caller)?;
    let plan = json!({
        "targetProcessDefinitionKey": version,
        "mappingInstructions": [{"sourceElementId": "a", "targetElementId": "a"}],
    });
    for key in &it.keys {
        caller.post(&format!("process-instances/{key}/migration"), &plan)?;
    }
    caller.expect("process-instances", json!({"processDefinitionKey": version}), it.size)
}

fn migrate_by_command(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let version = it.new_version(caller)?;
    let mut arguments = vec!["instances", "migrate"];
    arguments.extend(it.keys.iter().map(String::as_str));
    it.command(caller, &arguments, &it.keys[0])?;
    // The command may have outlasted the idle connection.
    let mut caller = Caller::connect(caller.run, &it.broker)?;
    caller.expect("process-instances", json!({"processDefinitionKey": version}), it.size)
}

fn fail_and_resolve(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    it.broker.runtime.block_on(fail_jobs(it, caller))?;
    it.command(caller, &["resolve", "--process", PROCESS, "--yes", "--json"], "incident")?;
    Caller::connect(caller.run, &it.broker)?.expect("incidents", json!({"state": "ACTIVE"}), 0)
}

/// Gives each waiting instance an incident.
async fn fail_jobs(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let client = &mut caller.grpc;
    let poll = pb::ActivateJobsRequest {
        r#type: "step".to_owned(),
        timeout: 600_000,
        max_jobs_to_activate: 32,
        ..Default::default()
    };
    let mut failed = 0;
    while failed < it.size {
        let before = failed;
        let mut responses = client.activate_jobs(poll.clone()).await?.into_inner();
        while let Some(response) = responses.message().await? {
            for job in response.jobs {
                client
                    .fail_job(pb::FailJobRequest { job_key: job.key, ..Default::default() })
                    .await?;
                failed += 1;
            }
        }
        ensure!(failed > before, "only {failed} of {} jobs were activated", it.size);
    }
    Ok(())
}

fn failed_attempts(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    waiting_instances(it, caller)?;
    it.broker.runtime.block_on(fail_jobs(it, caller))
}

fn look_up_attempts(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let attempts = caller.get(&format!("process-instances/{}/attempts", it.keys[0]))?;
    ensure!(attempts["items"][0]["outcome"] == "failed", "wrong attempts: {attempts}");
    Ok(())
}

fn called_instance_and_incidents(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    caller.deploy("sizes.bpmn", include_str!("sizes.bpmn"))?;
    it.broker.settle(caller.run)?;
    caller.create("caller", json!({}))?;
    (0..it.size).try_for_each(|_| caller.create("fails", json!({})))?;
    caller.expect("incidents", json!({}), it.size)
}

fn group_incidents(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    it.command(caller, &["incidents", "--group"], "fails")
}

fn subscriptions(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    caller.deploy("growth.bpmn", include_str!("../growth.bpmn"))?;
    it.broker.settle(caller.run)?;
    for number in 0..it.size {
        caller.create("awaits-message", json!({"key": format!("order-{number}")}))?;
    }
    Ok(())
}

fn publish(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let message = pb::PublishMessageRequest {
        name: "paid".to_owned(),
        correlation_key: "another-order".to_owned(),
        ..Default::default()
    };
    it.broker.runtime.block_on(caller.grpc.publish_message(message))?;
    Ok(())
}

/// Each job type has a worker that has polled once.
fn workers(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    for number in 0..it.size {
        let poll = json!({
            "type": format!("type-{number}"),
            "worker": format!("worker-{number}"),
            "timeout": 60_000,
            "maxJobsToActivate": 1,
            "requestTimeout": -1,
        });
        caller.post("jobs/activation", &poll)?;
    }
    Ok(())
}

fn job_type_status(_: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let status = caller.post("job-types/status", &json!({"jobTypes": ["type-0"]}))?;
    ensure!(status["items"][0]["jobType"] == "type-0", "a wrong status: {status}");
    Ok(())
}

fn list_workers(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let address = format!("--address=127.0.0.1:{}", it.broker.gateway.admin);
    command(caller.run, &["workers", "type-0", &address], "worker-0")
}

/// A process whose tasks follow each other.
fn long_process(tasks: usize) -> Result<String> {
    let mut model = r#"<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
        xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="bench">
        <process id="long" isExecutable="true"><startEvent id="e0"/>"#
        .to_owned();
    for last in 0..tasks {
        let next = last + 1;
        write!(
            model,
            r#"<sequenceFlow id="f{next}" sourceRef="e{last}" targetRef="e{next}"/>
               <serviceTask id="e{next}">
                 <extensionElements><zeebe:taskDefinition type="step"/></extensionElements>
               </serviceTask>"#
        )?;
    }
    Ok(model + "</process></definitions>")
}

fn deploy(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    it.deploy_again(caller, &long_process(it.size)?)
}

fn check(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let file = it.broker.folder.path().join("long.bpmn");
    std::fs::write(&file, long_process(it.size)?)?;
    command(caller.run, &["check", &file.to_string_lossy()], "long.bpmn")
}

/// Each rule matches one number.
fn decision_table(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let mut model = r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="d"
        name="d" namespace="bench"><decision id="table" name="Table"><decisionTable>
        <input id="in"><inputExpression><text>x</text></inputExpression></input>
        <output id="out" name="out"/>"#
        .to_owned();
    for number in 0..it.size {
        write!(
            model,
            r#"<rule id="r{number}"><inputEntry><text>{number}</text></inputEntry>
               <outputEntry><text>"result-{number}"</text></outputEntry></rule>"#
        )?;
    }
    caller.deploy("table.dmn", &(model + "</decisionTable></decision></definitions>"))
}

fn evaluate_over_rest(_: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let request = json!({"decisionDefinitionId": "table", "variables": {"x": 0}});
    let result = caller.post("decision-definitions/evaluation", &request)?;
    ensure!(result["output"] == r#""result-0""#, "a wrong result: {result}");
    Ok(())
}

fn evaluate_by_command(it: &Embedded, caller: &mut Caller<'_>) -> Result<()> {
    let arguments = ["decisions", "evaluate", "table", "--variables", r#"{"x": 0}"#];
    it.command(caller, &arguments, "result-0")
}
