//! A fake engine that is scripted by the values of commands.

use std::sync::Arc;

use crate::partition::Processor;
use crate::partition::store::StoredState;
use beegate_engine::{
    CodecError, CommandInput, EngineStats, Input, JobStream, Output, PartitionMessage, Record,
    RequestId, Response, Supervisor,
};
use beegate_model::{Key, Millis, PartitionId};
use beegate_wire::record::JobRecord;

/// | value | effect |
/// |---|---|
/// | `hold` | responds on `release` |
/// | `later` | responds with a tick, after 30 ms |
/// | `ask` | responds after a round trip to partition 2 |
/// | `push` | pushes a job to the first job stream |
/// | `failed` | responds with the keys and deadlines of failed pushes |
/// | `streams` | responds with the types of the job streams |
/// | `panic` | panics |
/// | other | echoes the value immediately |
#[derive(Debug, Default)]
pub struct Script {
    held: Vec<RequestId>,
    later: Vec<(Millis, RequestId)>,
    forwarded: Vec<RequestId>,
    streams: Vec<JobStream>,
    failed: Vec<(i64, i64)>,
    partition: u16,
}

impl Script {
    pub fn new(partition: PartitionId) -> Self {
        Self { partition: partition.0, ..Self::default() }
    }

    fn command(&mut self, now: Millis, command: CommandInput, out: &mut Vec<Output>) {
        let request = command.request;
        let text = String::from_utf8_lossy(&command.value).into_owned();
        match text.as_str() {
            "hold" => self.held.push(request),
            "later" => self.later.push((now + Millis(30), request)),
            "ask" => {
                self.forwarded.push(request);
                out.push(message(2, 1));
            }
            "panic" => panic!("scripted panic"),
            "push" => {
                let job = JobRecord { job_type: self.streams[0].job_type.as_str().into(), ..job() };
                let stream = self.streams[0].id;
                let key = Key(42);
                out.push(Output::PushJob { stream, key, job: Box::new(job) });
                out.push(outcome(request, "pushed"));
            }
            "failed" => out.push(outcome(request, &format!("{:?}", self.failed))),
            "streams" => {
                let types: Vec<_> = self.streams.iter().map(|s| s.job_type.as_str()).collect();
                out.push(outcome(request, &types.join(",")));
            }
            "release" => {
                out.extend(self.held.drain(..).map(|held| outcome(held, "released")));
                out.push(outcome(request, "done"));
            }
            other => {
                if let Some(job_type) = other.strip_prefix("available ") {
                    out.push(Output::JobsAvailable { job_type: job_type.to_owned() });
                }
                out.push(outcome(request, other));
            }
        }
    }
}

fn job() -> JobRecord {
    JobRecord { worker: "w".into(), retries: 3, deadline: 900, ..JobRecord::default() }
}

fn message(to: u16, through: u64) -> Output {
    Output::ToPartition { to: PartitionId(to), message: PartitionMessage::Acknowledge { through } }
}

fn outcome(request: RequestId, value: &str) -> Output {
    let response = Response::Event {
        key: Key(7),
        value_type: beegate_model::ValueType::Message,
        intent: 1,
        value: value.to_owned().into(),
    };
    Output::Reply { request, response }
}

impl Processor for Script {
    fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>) {
        match input {
            Input::Command(command) => self.command(now, command, out),
            Input::FromPartition { from, .. } if self.partition == 1 => {
                out.extend(
                    self.forwarded
                        .drain(..)
                        .map(|forwarded| outcome(forwarded, &format!("by {from}"))),
                );
            }
            Input::FromPartition { from, .. } => out.push(message(from.0, 1)),
            Input::PushFailed { key, deadline } => self.failed.push((key.0, deadline.0)),
            Input::StreamsChanged { streams } => self.streams = streams,
            Input::ClusterWide(_) => {}
            Input::Tick => {
                let (due, later) = self.later.iter().partition(|(due, _)| *due <= now);
                self.later = later;
                let due: Vec<_> = due;
                out.extend(due.into_iter().map(|(_, request)| outcome(request, "later")));
            }
        }
    }

    fn next_due(&self) -> Option<Millis> {
        self.later.iter().map(|(due, _)| *due).min()
    }

    fn position(&self) -> u64 {
        0
    }

    fn pinned_clock(&self) -> Option<Millis> {
        None
    }

    fn observe(&self) -> EngineStats {
        EngineStats { held_requests: self.held.len(), ..EngineStats::default() }
    }

    fn restore(self, _: &StoredState) -> Result<Self, CodecError> {
        Ok(self)
    }

    fn begin(&mut self, _: Millis) {}

    fn keep_details(&mut self, _: bool) {}

    fn supervise(&mut self, _: Arc<dyn Supervisor>) {}

    fn history(&mut self) -> Result<Vec<u8>, CodecError> {
        Ok(Vec::new())
    }

    fn purge(&mut self) {}

    fn records(&mut self) -> Vec<Record> {
        Vec::new()
    }

    fn record_all(&mut self, _: Millis) {}

    fn snapshot(&mut self) -> Result<Vec<u8>, CodecError> {
        Ok(Vec::new())
    }
}
