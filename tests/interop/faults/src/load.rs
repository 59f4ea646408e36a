//! An open-loop load: a fixed rate of requests to each partition and the same rate of instance
//! creations, whether or not earlier requests have completed.
//!
//! Every request produces exactly one sample, even if it exceeds its deadline.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use beegate_proto::gateway as pb;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;
use tonic::{Code, Status};

use crate::client::{Client, partition_of};
use crate::stage::Stage;

/// The client's deadline, longer than the gateway's own timeout of 15 s.
pub const CLIENT_DEADLINE: Duration = Duration::from_secs(20);

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A command for an entity of this partition.
    Keyed(i32),
    /// An instance creation, on a partition that the gateway chooses.
    Create,
}

/// One request and its outcome.
#[derive(Clone, Debug)]
pub struct Sample {
    /// The kind of request.
    pub kind: Kind,
    /// When it was sent, relative to the start of the load.
    pub start: Duration,
    /// The latency.
    pub took: Duration,
    /// The code and message, if it failed.
    pub failure: Option<(Code, String)>,
}

impl Sample {
    /// When the response arrived, relative to the start of the load.
    pub fn end(&self) -> Duration {
        self.start + self.took
    }
}

type Samples = Arc<Mutex<Vec<Sample>>>;

/// A running load.
pub struct Load {
    began: Instant,
    samples: Samples,
    pacers: JoinSet<JoinSet<()>>,
    stop: tokio::sync::watch::Sender<bool>,
}

impl Load {
    /// Starts `rate` requests per second for each partition and for creations.
    pub fn start(stage: &Stage, rate: u32) -> Self {
        let (stop, stopped) = tokio::sync::watch::channel(false);
        let mut load = Self {
            began: Instant::now(),
            samples: Samples::default(),
            pacers: JoinSet::new(),
            stop,
        };
        let keyed = stage.anchors().iter();
        let keyed = keyed.map(|(&partition, &key)| (Kind::Keyed(partition), key));
        for (kind, key) in keyed.chain([(Kind::Create, 0)]) {
            let client = stage.client();
            let samples = load.samples.clone();
            let pacer = Pacer { kind, key, client, began: load.began, samples };
            load.pacers.spawn(pacer.run(rate, stopped.clone()));
        }
        load
    }

    /// Time since the load began.
    pub fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Waits until a request begun after `since` succeeded on each of the partitions.
    pub async fn wait_until_served(
        &self,
        partitions: &[i32],
        since: Duration,
        limit: Duration,
    ) -> Result<()> {
        loop {
            let missing: Vec<_> = {
                let samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
                let served = |partition: &i32| {
                    samples.iter().any(|sample| {
                        sample.kind == Kind::Keyed(*partition)
                            && sample.start >= since
                            && sample.failure.is_none()
                    })
                };
                partitions.iter().filter(|partition| !served(partition)).collect()
            };
            if missing.is_empty() {
                return Ok(());
            }
            if self.now() > since + limit {
                bail!("not served {limit:?} after the fault: partitions {missing:?}");
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Stops, waits for outstanding responses, and returns all samples.
    pub async fn finish(mut self) -> Vec<Sample> {
        self.stop.send_replace(true);
        while let Some(joined) = self.pacers.join_next().await {
            let mut requests = joined.expect("a pacer does not panic");
            while requests.join_next().await.is_some() {}
        }
        std::mem::take(&mut *self.samples.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

struct Pacer {
    kind: Kind,
    key: i64,
    client: Client,
    began: Instant,
    samples: Samples,
}

impl Pacer {
    /// Sends at a fixed rate and catches up immediately if it falls behind. Returns the requests
    /// still in flight.
    async fn run(self, rate: u32, mut stopped: tokio::sync::watch::Receiver<bool>) -> JoinSet<()> {
        let mut ticks = tokio::time::interval(Duration::from_secs(1) / rate);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Burst);
        let mut requests = JoinSet::new();
        loop {
            tokio::select! {
                _ = stopped.changed() => return requests,
                _ = ticks.tick() => {}
            }
            while requests.try_join_next().is_some() {}
            requests.spawn(self.one());
        }
    }

    fn one(&self) -> impl Future<Output = ()> + Send + 'static {
        let kind = self.kind;
        let key = self.key;
        let mut client = self.client.clone();
        let samples = self.samples.clone();
        let began = self.began;
        async move {
            let start = began.elapsed();
            let call = async {
                match kind {
                    Kind::Keyed(_) => client.touch(key, CLIENT_DEADLINE).await,
                    Kind::Create => client.create_tick(CLIENT_DEADLINE).await,
                }
            };
            // A gateway that ignores the deadline must not stop us from counting.
            let answer = tokio::time::timeout(CLIENT_DEADLINE + Duration::from_secs(2), call).await;
            let failure = match answer {
                Ok(Ok(())) => None,
                Ok(Err(status)) => Some((status.code(), status.message().to_owned())),
                Err(_) => Some((Code::Unknown, "no response even after the deadline".to_owned())),
            };
            let took = began.elapsed() - start;
            let sample = Sample { kind, start, took, failure };
            samples.lock().unwrap_or_else(PoisonError::into_inner).push(sample);
        }
    }
}

/// Checks after the fault that one command to each partition succeeds.
pub async fn probe(stage: &Stage) -> Result<(), Status> {
    let mut client = stage.client();
    for &key in stage.anchors().values() {
        client.touch(key, CLIENT_DEADLINE).await.map_err(|status| {
            Status::new(
                status.code(),
                format!("partition {} is not served: {}", partition_of(key), status.message()),
            )
        })?;
    }
    client.create_tick(CLIENT_DEADLINE).await
}

/// A request that writes to an entity without growing its state.
pub fn touching(key: i64) -> pb::SetVariablesRequest {
    pb::SetVariablesRequest {
        element_instance_key: key,
        variables: r#"{"touched":true}"#.to_owned(),
        local: true,
        ..Default::default()
    }
}
