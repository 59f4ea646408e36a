//! A scene of access rules that name processes, for which the gateway must find the process of a
//! definition's key. The embedded broker shows the definitions, and its time counts too.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use beegate_proto::gateway as pb;
use serde_json::json;
use tonic::Code;

use super::{CONSTANT, Scene, Servers, rows, time_repeated};
use crate::run::Run;
use crate::sections::broker::Broker;
use crate::sections::caller::Caller;

const RULES: &str = r#"
    [[access.rules]]
    effect = "deny"
    operations = ["start"]
    names = ["process-1"]"#;

const SCENES: [Scene<Definitions>; 1] = [Scene {
    sizes: [100, 1_000],
    start: Definitions::start,
    operations: &[
        (
            "gRPC: a creation by key under a rule, beside N known definitions",
            CONSTANT,
            Who::Deployer,
        ),
        ("gRPC: the same by a new caller, whose key is looked up", CONSTANT, Who::NewCaller),
    ],
}];

pub fn definitions(run: &Run) -> Result<Vec<String>> {
    rows(run, &SCENES)
}

/// The gateway keeps the definitions of each caller separately. Without authentication, it
/// distinguishes callers by their `authorization` header.
#[derive(Clone, Copy)]
enum Who {
    Deployer,
    NewCaller,
}

struct Definitions {
    broker: Broker,
    /// That of a process which the rule allows.
    key: i64,
    callers: Cell<u64>,
}

impl Servers for Definitions {
    type Operation = Who;

    fn time(&self, run: &Run, who: Who) -> Result<Duration> {
        let mut caller = Caller::connect(run, &self.broker)?;
        let work = || self.create(&mut caller, self.key, who);
        time_repeated(run, self.broker.gateway.pid(), work, || self.broker.settle(run))
    }

    fn stop(self) -> Result<()> {
        self.broker.stop()
    }
}

impl Definitions {
    fn start(run: &Run, size: usize) -> Result<Self> {
        let broker = Broker::with_config(run, false, RULES)?;
        let resources = (0..size).map(process).collect();
        let request = pb::DeployResourceRequest { resources, ..Default::default() };
        broker.runtime.block_on(Caller::connect(run, &broker)?.grpc.deploy_resource(request))?;
        // That may outlast an unused connection.
        broker.settle(run)?;
        let mut caller = Caller::connect(run, &broker)?;
        caller.expect("process-definitions", json!({"processDefinitionId": "process-1"}), 1)?;
        let key = key_of(&mut caller, "process-0")?;
        let denied = key_of(&mut caller, "process-1")?;
        let definitions = Self { broker, key, callers: Cell::new(0) };
        definitions.check_denial(run, denied)?;
        Ok(definitions)
    }

    /// Guards against measuring a gateway that does not apply the rule to keys.
    fn check_denial(&self, run: &Run, key: i64) -> Result<()> {
        let created = self.create(&mut Caller::connect(run, &self.broker)?, key, Who::NewCaller);
        let status =
            created.err().context("the rule denies nothing")?.downcast::<tonic::Status>()?;
        ensure!(status.code() == Code::PermissionDenied, "expected a denial, got {status}");
        Ok(())
    }

    fn create(&self, caller: &mut Caller<'_>, key: i64, who: Who) -> Result<()> {
        let mut request = tonic::Request::new(pb::CreateProcessInstanceRequest {
            process_definition_key: key,
            ..Default::default()
        });
        if let Who::NewCaller = who {
            self.callers.update(|callers| callers + 1);
            let header = format!("Bearer {}", self.callers.get());
            request.metadata_mut().insert("authorization", header.parse()?);
        }
        self.broker.runtime.block_on(caller.grpc.create_process_instance(request))?;
        Ok(())
    }
}

/// A file with a process whose instances end at once.
fn process(number: usize) -> pb::Resource {
    let model = format!(
        r#"<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="bench">
           <process id="process-{number}" isExecutable="true"><startEvent id="start"/></process>
           </definitions>"#
    );
    pb::Resource { name: format!("process-{number}.bpmn"), content: model.into() }
}

fn key_of(caller: &mut Caller<'_>, process: &str) -> Result<i64> {
    let search = json!({"filter": {"processDefinitionId": process}});
    let found = caller.post("process-definitions/search", &search)?;
    Ok(super::embedded::key(&found["items"][0]["processDefinitionKey"])?.parse()?)
}
