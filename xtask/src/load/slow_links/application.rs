//! Runs the callers of a party, creates their jobs, and counts the outcomes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Result, bail};
use beegate_wire::record::JobRecord;
use tokio::time::{interval, sleep};

use super::brokers::Broker;
use super::calls::{self, Call};
use super::connection::Connection;
use super::draw::{Party, Protocol, Role};
use super::link::Link;
use crate::gateway::Ports;
use crate::load::stub::job;

/// How long a worker pauses after an error.
const BACKOFF: Duration = Duration::from_secs(1);

/// What has become of a party's work.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// Jobs that were received and completed, or commands that succeeded.
    pub done: usize,
    pub errors: Vec<String>,
}

/// A party at work. It stops with its runtime.
pub struct Application {
    pub link: Arc<Link>,
    name: String,
    party: Party,
    /// Those that have its jobs and get its commands.
    brokers: Vec<Arc<Broker>>,
    stalls: bool,
    tally: Mutex<Tally>,
}

impl Application {
    pub fn start(
        name: String,
        party: &Party,
        brokers: &[Arc<Broker>],
        gateway: Ports,
        stalls: bool,
    ) -> Result<Arc<Self>> {
        let (port, connections) = match party.protocol {
            Protocol::Grpc => (gateway.grpc, party.connections),
            Protocol::RestHttp2 => (gateway.rest, party.connections),
            Protocol::RestHttp1 => (gateway.rest, party.callers),
        };
        let link = Arc::new(Link::new(party.rate, party.round_trip, connections));
        let connect = |_| Arc::new(Connection::new(party.clone(), Arc::clone(&link), port, stalls));
        let connections: Vec<_> = (0..connections).map(connect).collect();
        let brokers = brokers.to_vec();
        let tally = Mutex::default();
        let this = Arc::new(Self { link, name, party: party.clone(), brokers, stalls, tally });
        let callers = connections.into_iter().cycle().take(party.callers).enumerate();
        if matches!(party.role, Role::Polls | Role::Streams) {
            let jobs = party.payloads.iter().map(|bytes| job(&calls::variables(*bytes)));
            tokio::spawn(Arc::clone(&this).create_jobs(jobs.collect::<Result<_>>()?));
            for (caller, connection) in callers {
                tokio::spawn(Arc::clone(&this).work(connection, this.job_type(caller)));
            }
        } else {
            let commands: Vec<_> =
                this.brokers.iter().map(|to| this.commands(to.partition)).collect();
            for (caller, connection) in callers {
                let commands = commands[caller % commands.len()].clone();
                tokio::spawn(Arc::clone(&this).send_all(connection, commands));
            }
        }
        Ok(this)
    }

    pub fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether more time would not change the verdict.
    pub fn is_settled(&self) -> bool {
        let tally = self.tally();
        tally.done >= self.party.work() || !tally.errors.is_empty()
    }

    fn job_type(&self, caller: usize) -> String {
        format!("{}-{}", self.name, caller % self.party.job_types)
    }

    /// A caller's command for each round.
    fn commands(&self, partition: u16) -> Vec<Call> {
        let Party { role, protocol, .. } = self.party;
        // No worker gets a job with this key.
        let key = i64::from(partition) << 51 | 1 << 40;
        let command = |payload: &usize| match role {
            Role::Messages => Call::message(protocol, partition, *payload),
            _ => Call::result(protocol, key, *payload),
        };
        self.party.payloads.iter().map(command).collect()
    }

    async fn create_jobs(self: Arc<Self>, jobs: Vec<JobRecord>) {
        let mut rounds = interval(self.party.interval);
        for (round, job) in jobs.iter().enumerate() {
            rounds.tick().await;
            for caller in 0..self.party.callers {
                let broker = &self.brokers[(round + caller) % self.brokers.len()];
                let job_type = self.job_type(caller);
                while self.party.role == Role::Streams && !broker.has_stream(&job_type) {
                    sleep(Duration::from_millis(50)).await;
                }
                let job = JobRecord { job_type: job_type.into(), ..job.clone() };
                tokio::spawn(Arc::clone(broker).create(job));
            }
        }
    }

    async fn send_all(self: Arc<Self>, connection: Arc<Connection>, commands: Vec<Call>) {
        let mut rounds = interval(self.party.interval);
        for command in commands {
            rounds.tick().await;
            self.execute(&connection, &command).await;
        }
    }

    /// Sends a command once, and counts its outcome.
    async fn execute(&self, connection: &Connection, command: &Call) {
        let exchange = async {
            calls::read(self.party.protocol, connection.send(command).await?, |_| Ok(())).await
        };
        match exchange.await {
            Ok(()) => self.tally().done += 1,
            Err(error) => self.tally().errors.push(format!("{error:#}")),
        }
    }

    async fn work(self: Arc<Self>, connection: Arc<Connection>, job_type: String) {
        while self.tally().done < self.party.work() {
            let outcome = match self.party.role {
                Role::Streams => self.stream(&connection, &job_type).await,
                _ => self.poll(&connection, &job_type).await,
            };
            if let Err(error) = outcome {
                self.tally().errors.push(format!("{error:#}"));
                sleep(BACKOFF).await;
            }
        }
    }

    /// Like the Java client, this discards the jobs of a poll that fails.
    async fn poll(&self, connection: &Connection, job_type: &str) -> Result<()> {
        let Party { protocol, batch, .. } = self.party;
        // A stalled worker never polls again.
        let wait_ms = if self.stalls { 30_000 } else { 5_000 };
        let response = connection.send(&Call::poll(protocol, job_type, batch, wait_ms)).await?;
        let mut keys = Vec::new();
        let receive = |message| calls::polled_keys(protocol, message).map(|more| keys.extend(more));
        calls::read(protocol, response, receive).await?;
        for key in keys {
            self.execute(connection, &Call::result(protocol, key, 0)).await;
        }
        Ok(())
    }

    async fn stream(self: &Arc<Self>, connection: &Arc<Connection>, job_type: &str) -> Result<()> {
        let receive = |message| {
            let result = Call::result(Protocol::Grpc, calls::pushed_key(message)?, 0);
            let this = Arc::clone(self);
            let connection = Arc::clone(connection);
            tokio::spawn(async move { this.execute(&connection, &result).await });
            Ok(())
        };
        calls::read(Protocol::Grpc, connection.send(&Call::stream(job_type)).await?, receive)
            .await?;
        bail!("the stream has ended")
    }
}
