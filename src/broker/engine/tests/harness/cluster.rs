//! A cluster of engines with a simulated clock and network.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use super::records::{deployment, done, partition_of};
use crate::state::{Definition, Event};
use crate::{
    Access, CommandInput, Engine, EngineConfig, EventBatch, Input, Output, PartitionMessage,
    RequestId, Response, Restoration, StreamId, write_history,
};
use beegate_model::{CommandKind, Key, Millis, PartitionId};
use beegate_wire::record::{DeploymentRecord, JobRecord, Record};

/// How the network between partitions behaves.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Network {
    /// Delivers everything at once, in order.
    Perfect,
    /// Repeats and reorders; the number is the seed.
    Chaotic(u64),
    /// Delivers nothing.
    Cut,
}

pub struct Cluster {
    pub engines: Vec<Engine>,
    pub now: Millis,
    pub network: Network,
    pub replies: BTreeMap<RequestId, Response>,
    pub pushed: Vec<(StreamId, Key, JobRecord)>,
    pub available: Vec<String>,
    logs: Vec<Vec<EventBatch>>,
    in_flight: VecDeque<(PartitionId, PartitionId, PartitionMessage)>,
    requests: u64,
    random: u64,
}

pub const START: Millis = Millis(1_800_000_000_000);

impl Cluster {
    pub fn new(partitions: u16) -> Self {
        Self::configured(partitions, |_| {})
    }

    pub fn configured(partitions: u16, configure: impl Fn(&mut EngineConfig)) -> Self {
        let engine = |number| {
            let mut config = EngineConfig::new(PartitionId(number), partitions);
            config.keep_history = true;
            configure(&mut config);
            Engine::new(config)
        };
        Self {
            engines: (1..=partitions).map(engine).collect(),
            now: START,
            network: Network::Perfect,
            replies: BTreeMap::new(),
            pushed: Vec::new(),
            available: Vec::new(),
            logs: vec![Vec::new(); usize::from(partitions)],
            in_flight: VecDeque::new(),
            requests: 0,
            random: 1,
        }
    }

    pub fn input(&mut self, partition: u16, input: Input) {
        self.step(partition, input);
        self.settle();
    }

    fn step(&mut self, partition: u16, input: Input) {
        let mut out = Vec::new();
        let index = usize::from(partition - 1);
        // Round trip through bytes, as between processes: every partition message must survive
        // that.
        let input = match input {
            Input::FromPartition { from, message } => {
                let bytes = message.to_bytes().expect("messages can be written");
                let message = PartitionMessage::from_bytes(&bytes).expect("messages can be read");
                Input::FromPartition { from, message }
            }
            other => other,
        };
        self.engines[index].handle(self.now, input, &mut out);
        let history = self.engines[index].take_history();
        self.logs[index].extend(history);
        for output in out {
            match output {
                Output::Reply { request, response } => {
                    let earlier = self.replies.insert(request, response);
                    assert_eq!(earlier, None, "{request:?} got two responses");
                }
                Output::ToPartition { to, message } => {
                    self.in_flight.push_back((PartitionId(partition), to, message));
                }
                Output::JobsAvailable { job_type } => self.available.push(job_type),
                Output::PushJob { stream, key, job } => self.pushed.push((stream, key, *job)),
            }
        }
    }

    fn roll(&mut self, sides: u64) -> u64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        self.random % sides
    }

    /// Delivers messages and runs postponed steps until the cluster is idle.
    pub fn settle(&mut self) {
        if let Network::Chaotic(seed) = self.network {
            self.random = self.random.wrapping_add(seed) | 1;
        }
        for _ in 0..100_000 {
            let postponed = (1..=self.engines.len() as u16)
                .find(|p| self.engines[usize::from(p - 1)].next_due() == Some(Millis(i64::MIN)));
            if let Some(partition) = postponed {
                self.step(partition, Input::Tick);
            }
            let Some((from, to, message)) = self.next_message() else {
                if postponed.is_none() {
                    return;
                }
                continue;
            };
            self.step(to.0, Input::FromPartition { from, message });
        }
        panic!("the cluster does not come to rest");
    }

    fn next_message(&mut self) -> Option<(PartitionId, PartitionId, PartitionMessage)> {
        match self.network {
            Network::Perfect => self.in_flight.pop_front(),
            Network::Cut => {
                self.in_flight.clear();
                None
            }
            Network::Chaotic(_) if self.in_flight.is_empty() => None,
            Network::Chaotic(_) => {
                let index = self.roll(self.in_flight.len() as u64) as usize;
                match self.roll(4) {
                    // Delivered, and once more later.
                    0 => self.in_flight.get(index).cloned(),
                    _ => self.in_flight.remove(index),
                }
            }
        }
    }

    /// Advances the clock, firing each deadline at its due time.
    pub fn advance(&mut self, millis: i64) {
        let end = self.now + Millis(millis);
        loop {
            let due = self.engines.iter().filter_map(Engine::next_due).min();
            let Some(due) = due.filter(|due| *due <= end) else { break };
            self.now = self.now.max(due);
            for partition in 1..=self.engines.len() as u16 {
                if self.engines[usize::from(partition - 1)]
                    .next_due()
                    .is_some_and(|d| d <= self.now)
                {
                    self.input(partition, Input::Tick);
                }
            }
        }
        self.now = end;
    }

    /// Sends a command; the reply may come at once, later, or never.
    pub fn send(&mut self, partition: u16, kind: CommandKind, key: Key, value: Bytes) -> RequestId {
        self.requests += 1;
        let request = RequestId(self.requests);
        let command = CommandInput {
            request,
            value_type: kind.value_type(),
            intent: kind.intent(),
            key,
            operation_reference: None,
            access: Access::UNRESTRICTED,
            value,
        };
        self.input(partition, Input::Command(command));
        request
    }

    /// Sends a command and takes its reply.
    pub fn call(
        &mut self,
        partition: u16,
        kind: CommandKind,
        key: Key,
        record: &impl Record,
    ) -> Response {
        let request = self.send(partition, kind, key, record.to_bytes());
        self.replies.remove(&request).unwrap_or_else(|| panic!("no reply to {kind:?}"))
    }

    /// Running process instances in the whole cluster.
    pub fn running(&self) -> usize {
        self.engines.iter().map(|engine| engine.observe().process_instances).sum()
    }

    /// The key of the one instance of an element in a partition.
    pub fn key_of(&self, partition: u16, element_id: &str) -> Key {
        let elements = &self.engines[usize::from(partition - 1)].state.elements;
        let all = elements.process_instance_keys().into_iter();
        let mut found = all.flat_map(|key| elements.of_process_instance(key)).filter(|key| {
            let found = elements.get(*key).expect("it is there");
            found.definition.process.element(found.element).id == element_id
        });
        found.next().expect("an instance of the element")
    }

    /// The sorted ids of the element instances in a process instance.
    pub fn active(&self, instance: Key) -> Vec<String> {
        let elements = &self.engines[usize::from(partition_of(instance) - 1)].state.elements;
        let inside =
            elements.iter().filter(|it| it.process_instance == instance && it.key != instance);
        let mut ids: Vec<String> =
            inside.map(|it| it.definition.process.element(it.element).id.clone()).collect();
        ids.sort();
        ids
    }

    /// The keys of all open incidents, oldest first, of a partition.
    pub fn incidents(&self, partition: u16) -> Vec<(Key, &'static str, String)> {
        let incidents = &self.engines[usize::from(partition - 1)].state.incidents;
        incidents.iter().map(|i| (i.key, i.kind.name(), i.message.clone())).collect()
    }

    /// Replays a model on the first partition as a stored definition, which is not validated.
    pub fn restore_definition(&mut self, xml: &str) {
        let key = self.engines[0].state.keys.key(1);
        let definition = Definition {
            key,
            version: 1,
            tenant: beegate_model::DEFAULT_TENANT.into(),
            deployment_key: key,
            resource_name: "stored.bpmn".to_owned(),
            checksum: [0; 16],
            resource: xml.to_owned().into(),
            process: beegate_bpmn::load(xml.as_bytes()).expect("a model").remove(0),
        };
        let events = vec![Event::DefinitionAdded { definition: definition.into() }];
        let batch = EventBatch { at: self.now, events, operation_reference: None };
        self.engines[0].replay(batch.clone());
        self.logs[0].push(batch);
    }

    /// Replays all events into fresh engines and compares.
    pub fn check_replay(&self) {
        self.check_followers(&mut self.followers());
    }

    /// A new engine for each partition, with the number of batches that it has replayed.
    pub fn followers(&self) -> Vec<(Engine, usize)> {
        self.engines.iter().map(|engine| (Engine::new(engine.config.clone()), 0)).collect()
    }

    /// Like [`Self::check_replay`], but replays only what the followers lack.
    pub fn check_followers(&self, followers: &mut [(Engine, usize)]) {
        let partitions = self.engines.iter().zip(&self.logs);
        for ((engine, log), (follower, replayed)) in partitions.zip(followers) {
            log[*replayed..].iter().for_each(|batch| follower.replay(batch.clone()));
            *replayed = log.len();
            assert!(follower.state == engine.state, "replaying the history gives another state");
        }
    }

    /// The encoded events of a partition.
    pub fn history(&self, partition: u16) -> Vec<u8> {
        write_history(&self.logs[usize::from(partition - 1)]).expect("can be written")
    }

    /// Like [`Self::check_replay`], but through the log's encoding, and from a snapshot too.
    pub fn check_restart(&mut self) {
        for (engine, log) in self.engines.iter_mut().zip(&self.logs) {
            let mut replayed = Restoration::new(Engine::new(engine.config.clone()));
            for history in log.chunks(3) {
                let bytes = write_history(history).expect("the history can be written");
                replayed.history(&bytes).expect("the history can be read");
            }
            assert!(replayed.finish().state == engine.state, "its bytes give another state");
            let mut restored = Restoration::new(Engine::new(engine.config.clone()));
            let snapshot = engine.snapshot().expect("the state can be written");
            restored.snapshot(&snapshot).expect("the state can be read");
            assert!(restored.finish().state == engine.state, "the snapshot gives another state");
        }
    }

    /// Checks the engines as a drop does, and returns them without their logs.
    pub fn into_engines(mut self) -> Vec<Engine> {
        self.check_replay();
        self.check_restart();
        std::mem::take(&mut self.engines)
    }

    /// Checks that no execution state is left.
    pub fn check_empty(&self) {
        for engine in &self.engines {
            let stats = engine.observe();
            let left = stats.process_instances
                + stats.element_instances
                + stats.jobs_activatable
                + stats.jobs_activated
                + stats.jobs_failed
                + stats.user_tasks
                + stats.message_subscriptions
                + stats.timers
                + stats.incidents
                + stats.variables
                + stats.held_requests
                + stats.unacknowledged
                + stats.queued_steps;
            assert_eq!(left, 0, "left over: {stats:?}");
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.check_replay();
            self.check_restart();
        }
    }
}

/// Helpers that do not wait for the cluster to become idle, which an endless loop never does.
impl Cluster {
    pub fn tick(&mut self, partition: u16) {
        self.step(partition, Input::Tick);
    }

    pub fn send_raw(
        &mut self,
        partition: u16,
        kind: CommandKind,
        record: &impl Record,
    ) -> RequestId {
        self.requests += 1;
        let request = RequestId(self.requests);
        let command = CommandInput {
            request,
            value_type: kind.value_type(),
            intent: kind.intent(),
            key: Key::NONE,
            operation_reference: None,
            access: Access::UNRESTRICTED,
            value: record.to_bytes(),
        };
        self.step(partition, Input::Command(command));
        request
    }

    pub fn deploy_raw(&mut self, xml: &str) {
        let request = self.send_raw(1, CommandKind::Deploy, &deployment(&[("p.bpmn", xml)]));
        done::<DeploymentRecord>(&self.replies.remove(&request).expect("a reply"));
    }
}
