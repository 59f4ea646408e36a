//! The broker of a test run: `beegate dev --ephemeral` as a child process, used through its API.

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use http::Method;
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::items::{Evaluation, Item};
use crate::connection::Client;
use crate::error::CallError;
use crate::output::warn;
use crate::search::Search;
use beegate_config::Loader;

/// The timeout of a call. It only guards against a broker that hangs.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Ends a search whose results grow as fast as they are read.
const ITEMS_MAX: usize = 200_000;

/// A running broker. Dropping it stops the broker.
pub(super) struct Broker {
    pub(super) client: Client,
    pub(super) addresses: Addresses,
    _process: Process,
}

/// The line that the broker prints when it is ready.
#[derive(Debug, Deserialize)]
pub(super) struct Addresses {
    /// `HOST:PORT`.
    pub(super) grpc: String,
    /// A URL.
    pub(super) rest: String,
    /// A URL.
    pub(super) monitoring: String,
}

/// The response of `/actuator/idle`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Idle {
    pub(super) idle: bool,
    pub(super) next_due_milli: Option<i64>,
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // This closes its standard input, which stops it.
        if let Err(error) = self.0.wait() {
            warn(format!("cannot wait for the broker: {error}"));
        }
    }
}

impl Broker {
    /// Starts a broker with one partition, like Camunda's container.
    pub(super) fn start(loader: &Loader) -> Result<Self, CallError> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["dev", "--ephemeral", "--set", "broker.partitions=1"]);
        if let Some(file) = &loader.file {
            command.arg("--config").arg(file);
        }
        for (key, value) in &loader.overrides {
            command.arg("--set").arg(format!("{key}={value}"));
        }
        // In a group of its own it outlives Ctrl-C, so that it can still be asked what happened.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = Process(command.spawn()?);
        let mut line = String::new();
        if let Some(output) = process.0.stdout.take() {
            BufReader::new(output).read_line(&mut line)?;
        }
        if line.is_empty() {
            return Err(CallError::Failed("the broker did not start".to_owned()));
        }
        let addresses: Addresses = serde_json::from_str(&line)
            .map_err(|_| CallError::Failed("tests need the broker's REST port".to_owned()))?;
        let client = Client::without_credentials(&addresses.grpc, &addresses.rest, TIMEOUT)?;
        Ok(Self { client, addresses, _process: process })
    }

    /// All items that match, oldest first. Fields of the filter that are null are left out.
    pub(super) async fn search<T: Item>(&self, filter: Value) -> Result<Vec<T>, CallError> {
        let search = Search { path: T::PATH, filter, sort: T::ORDER, limit: ITEMS_MAX };
        parse(search.send(&self.client).await?.items.into())
    }

    /// An evaluation with its inputs and rules.
    pub(super) async fn evaluation(&self, summary: &Evaluation) -> Result<Value, CallError> {
        let key = &summary.decision_evaluation_instance_key;
        self.client.get(&format!("/v2/decision-instances/{key}")).await
    }

    /// Waits until the engine has nothing left to do at the current time.
    pub(super) async fn idle(&self) -> Result<Idle, CallError> {
        parse(self.control(Method::GET, "idle", None).await?)
    }

    /// The time on the broker's clock.
    pub(super) async fn now(&self) -> Result<Timestamp, CallError> {
        parse(self.control(Method::GET, "clock", None).await?["instant"].take())
    }

    /// Stops the clock at this time, in milliseconds since the epoch.
    pub(super) async fn pin_clock(&self, time: i64) -> Result<(), CallError> {
        self.control(Method::POST, "clock/pin", Some(&json!({"epochMilli": time}))).await.map(drop)
    }

    /// Deletes all data.
    pub(super) async fn purge(&self) -> Result<(), CallError> {
        self.control(Method::POST, "cluster/purge", None).await.map(drop)
    }

    async fn control(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, CallError> {
        let url = format!("{}/actuator/{path}", self.addresses.monitoring);
        self.client.http().await?.json(method, &url, None, body).await
    }
}

/// Reads a response of the broker.
pub(super) fn parse<T: DeserializeOwned>(response: Value) -> Result<T, CallError> {
    serde_json::from_value(response)
        .map_err(|error| CallError::Failed(format!("cannot read the broker's response: {error}")))
}
