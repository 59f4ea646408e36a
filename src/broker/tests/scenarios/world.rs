//! An engine with its search tables, and the commands that drive it. Everything belongs to a
//! tenant other than the default one.

use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::history::History;
use super::invariants;
use super::view::View;
use crate::search::Index;
use beegate_engine::{
    Access, Awaited, CommandInput, Engine, EngineConfig, EventBatch, Input, JobState, Output,
    Record, RequestId, Response, Restoration, Tenants, write_history,
};
use beegate_model::{CommandKind, Key, Millis, PartitionId, Release, ValueType};
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};
use beegate_wire::record::{
    Binary, DeploymentRecord, DeploymentResource, ProcessInstanceCreationRecord, Record as _,
};

pub const TENANT: &str = "sales";

pub struct World {
    engine: Engine,
    pub index: Index,
    pub history: History,
    records: Vec<Record>,
    indexed: usize,
    snapshot: Option<Vec<u8>>,
    log: Vec<EventBatch>,
    pub now: Millis,
    requests: u64,
    release: Release,
}

fn new_engine(release: Release) -> Engine {
    let config = EngineConfig::new(PartitionId(1), 1);
    let secrets = [("A", "first-value"), ("AB", "second-value"), ("api-key", "camunda.secrets.A")];
    let secrets = secrets.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
    Engine::new(EngineConfig {
        keep_history: true,
        keep_records: true,
        keep_details: true,
        secrets,
        release,
        ..config
    })
}

pub fn msgpack(value: &Json) -> Bytes {
    json_to_msgpack(&value.to_string(), JsonDialect::Strict).unwrap()
}

/// A record with these properties, and with `variables` as the binary document that records have.
fn record(mut properties: Json) -> Bytes {
    let variables = properties.as_object_mut().and_then(|it| it.remove("variables"));
    let plain = msgpack(&properties);
    let Some(variables) = variables else { return plain };
    let document = beegate_wire::record::property_bytes(&Binary(msgpack(&variables)));
    beegate_wire::record::with_properties(&plain, &[("variables", document)]).unwrap()
}

impl World {
    pub fn new() -> Self {
        Self::of_release(Release::SUPPORTED)
    }

    pub fn of_release(release: Release) -> Self {
        Self {
            engine: new_engine(release),
            release,
            index: Index::new(),
            history: History::default(),
            records: Vec::new(),
            indexed: 0,
            snapshot: None,
            log: Vec::new(),
            now: Millis(1_800_000_000_000),
            requests: 0,
        }
    }

    /// Processes an input and all the work that it leaves.
    pub fn input(&mut self, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        self.engine.handle(self.now, input, &mut out);
        for tick in 0.. {
            if self.engine.next_due().is_none_or(|due| due > self.now) {
                break;
            }
            assert!(tick < 1000, "the engine does not come to rest");
            self.engine.handle(self.now, Input::Tick, &mut out);
        }
        self.log.extend(self.engine.take_history());
        for record in self.engine.take_records() {
            self.history.follow(&record);
            self.records.push(record);
        }
        out
    }

    /// Sends a command, with its number as the operation reference. Returns the record of its response, which is empty if that is still to
    /// come, or the reason of its rejection.
    fn send(&mut self, kind: CommandKind, key: Key, value: Bytes) -> Result<Bytes, String> {
        self.send_as((kind.value_type(), kind.intent()), key, value)
    }

    pub fn send_as(
        &mut self,
        kind: (ValueType, u8),
        key: Key,
        value: Bytes,
    ) -> Result<Bytes, String> {
        self.requests += 1;
        let sent = RequestId(self.requests);
        let command = CommandInput {
            request: sent,
            value_type: kind.0,
            intent: kind.1,
            key,
            operation_reference: Some(sent.0 as i64),
            access: Access::of(Tenants::Listed(vec![TENANT.to_owned()])),
            value,
        };
        let response = self.input(Input::Command(command)).into_iter().find_map(|it| match it {
            Output::Reply { request, response } if request == sent => Some(response),
            _ => None,
        });
        match response {
            Some(Response::Event { value, .. }) => Ok(value),
            Some(Response::Rejection { reason, .. }) => Err(reason),
            Some(Response::Error { message, .. }) => panic!("{kind:?}: {message}"),
            None => Ok(Bytes::new()),
        }
    }

    /// Sends a command whose record has these properties.
    pub fn call(&mut self, kind: CommandKind, key: Key, properties: Json) -> Result<Bytes, String> {
        self.send(kind, key, record(properties))
    }

    pub fn deploy(&mut self, files: &[(&str, &str)]) -> DeploymentRecord {
        let resource = |(name, content): &(&str, &str)| DeploymentResource {
            resource_name: (*name).to_owned(),
            resource: Binary(Bytes::copy_from_slice(content.as_bytes())),
        };
        let resources = files.iter().map(resource).collect();
        let tenant_id = TENANT.to_owned();
        let record = DeploymentRecord { resources, tenant_id, ..DeploymentRecord::default() };
        let deployed = self.send(CommandKind::Deploy, Key::NONE, record.to_bytes());
        DeploymentRecord::from_bytes(&deployed.unwrap_or_else(|reason| panic!("{reason}"))).unwrap()
    }

    /// Starts an instance. Its messages have the correlation key `k`.
    pub fn start(&mut self, process: &str) -> Key {
        let variables = json!({"key": "k", "items": [1, 2]});
        let creation =
            json!({"bpmnProcessId": process, "tenantId": TENANT, "variables": variables});
        let created = self.call(CommandKind::CreateProcessInstance, Key::NONE, creation).unwrap();
        Key(ProcessInstanceCreationRecord::from_bytes(&created).unwrap().process_instance_key)
    }

    pub fn publish(&mut self, name: &str) {
        let message =
            json!({"name": name, "correlationKey": "k", "timeToLive": 0, "tenantId": TENANT});
        self.call(CommandKind::PublishMessage, Key::NONE, message).unwrap();
    }

    pub fn broadcast(&mut self, name: &str) {
        let signal = json!({"signalName": name, "tenantId": TENANT});
        self.call(CommandKind::BroadcastSignal, Key::NONE, signal).unwrap();
    }

    pub fn set_local(&mut self, scope: Key, variables: Json) -> Result<Bytes, String> {
        let update =
            json!({"scopeKey": scope.0, "updateSemantics": "LOCAL", "variables": variables});
        self.call(CommandKind::SetVariables, Key::NONE, update)
    }

    /// Sends a modification with these instructions.
    pub fn modify(&mut self, instance: Key, mut instructions: Json) -> Result<Bytes, String> {
        instructions["processInstanceKey"] = instance.0.into();
        self.call(CommandKind::ModifyProcessInstance, instance, instructions)
    }

    /// Migrates an instance, with pairs of source and target ids.
    pub fn migrate(
        &mut self,
        instance: Key,
        target: i64,
        ids: &[(&str, &str)],
    ) -> Result<Bytes, String> {
        let pairs =
            ids.iter().map(|(from, to)| json!({"sourceElementId": from, "targetElementId": to}));
        let migration = json!({
            "processInstanceKey": instance.0,
            "targetProcessDefinitionKey": target,
            "mappingInstructions": Json::from_iter(pairs),
        });
        self.call(CommandKind::MigrateProcessInstance, instance, migration)
    }

    /// Does what an element instance waits for: its job, user task or own event. Returns false if
    /// there is no such thing.
    pub fn advance(&mut self, view: &View, key: Key) -> bool {
        let job = view.jobs.iter().find(|job| job.element_instance == key);
        let task = view.tasks.iter().find(|it| it.task.element_instance == key);
        let is_own = |name: &str| name == "go";
        if let Some(job) =
            job.filter(|it| matches!(it.state, JobState::Activatable | JobState::Activated))
        {
            let result = json!({"isCompletionConditionFulfilled": job.for_ad_hoc});
            return self.call(CommandKind::CompleteJob, job.key, json!({"result": result})).is_ok();
        } else if let Some(step) = task {
            return self.call(CommandKind::CompleteUserTask, step.task.key, json!({})).is_ok();
        } else if view
            .subscriptions
            .iter()
            .any(|it| it.id.element_instance == key && is_own(&it.id.name))
        {
            self.publish("go");
            return true;
        }
        match view.awaited.iter().find(|(owner, _)| *owner == key) {
            Some((_, Awaited::Signal(name))) => self.broadcast(name),
            Some((_, Awaited::Condition { .. })) => {
                return self.set_local(key, json!({"go": true})).is_ok();
            }
            Some((_, Awaited::Timer { due, .. })) => {
                self.now = self.now.max(*due);
                self.input(Input::Tick);
            }
            None => return false,
        }
        true
    }

    /// Advances the elements that `which` selects until none of them can advance.
    pub fn run(&mut self, which: impl Fn(&str) -> bool) {
        for _ in 0..1000 {
            let view = self.view();
            let mut chosen = view.elements.values().filter(|it| which(&it.element().id));
            if !chosen.any(|it| self.advance(&view, it.key)) {
                return;
            }
        }
        panic!("the instances do not end");
    }

    /// Takes a snapshot, so that a restart reads the log only from here.
    /// The log, a snapshot and the records, as text.
    pub fn everything_stored(&mut self) -> String {
        let bytes =
            [beegate_engine::write_history(&self.log).unwrap(), self.engine.snapshot().unwrap()];
        format!("{} {:?} {:?}", String::from_utf8_lossy(&bytes.concat()), self.records, self.engine)
    }

    pub fn take_snapshot(&mut self) {
        self.snapshot = Some(self.engine.snapshot().unwrap());
        self.log.clear();
    }

    /// Replaces the engine with one that is restored from the snapshot and the log.
    pub fn restart(&mut self) {
        self.replay();
    }

    /// Restarts, and returns the replayed records.
    pub fn replay(&mut self) -> Vec<Record> {
        let mut restoration = Restoration::new(new_engine(self.release));
        if let Some(snapshot) = &self.snapshot {
            restoration.snapshot(snapshot).unwrap();
        }
        restoration.history(&write_history(&self.log).unwrap()).unwrap();
        self.engine = restoration.finish();
        self.engine.take_records()
    }

    /// Takes the records that `check` has seen.
    pub fn take_records(&mut self) -> Vec<Record> {
        self.records.drain(..std::mem::take(&mut self.indexed)).collect()
    }

    pub fn view(&mut self) -> View {
        View::of(&mut self.engine)
    }

    /// Checks the invariants, and returns the state.
    pub fn check(&mut self) -> View {
        self.index.write(&self.records[self.indexed..]);
        self.indexed = self.records.len();
        let view = self.view();
        invariants::nothing_is_left(&view);
        invariants::everything_waits(&view, &self.history);
        invariants::searches_match(&view, &self.index);
        // The view omits what has no element instance.
        let stats = self.engine.observe();
        let counted = (stats.timers, stats.incidents, stats.variables > 0);
        assert_eq!(counted, (view.timers.len(), view.incidents.len(), !view.variables.is_empty()));
        view
    }
}
