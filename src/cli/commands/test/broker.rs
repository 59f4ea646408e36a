//! The broker of a test run: `beegate dev --ephemeral` as a child process, used through its API.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use http::{Method, Request, StatusCode};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};

use crate::client::Client;
use crate::commands::dev::search_lag;
use crate::error::CallError;
use crate::output::warn;
use beegate_config::{Config, Loader, Preset};
use beegate_model::{Release, UtcTime};
use beegate_operations::{Failure as _, Rest as _};
use beegate_rest_model::explanation::Decision;
use beegate_rest_model::items::{Evaluation, Item, Page};
use beegate_runtime::os;

/// The timeout of a call. It only guards against a broker that hangs.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Items per page, if they may hold the values of variables.
pub(super) const SHORT_PAGE: usize = 100;
/// Items per page, if they hold only keys and names.
pub(super) const LONG_PAGE: usize = 1_000;

/// A running broker. Dropping it stops the broker.
pub(super) struct Broker {
    pub(super) client: Client,
    pub(super) addresses: Addresses,
    /// The sources of its configuration.
    pub(super) loader: Loader,
    /// The configured lag in words, even if it does not apply.
    pub(super) search_lag: Option<String>,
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
    /// A URL.
    pub(super) admin: Option<String>,
}

/// The response of `/actuator/idle`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Idle {
    pub(super) idle: bool,
    pub(super) next_due_milli: Option<i64>,
}

/// The response of `/actuator/clock`.
#[derive(Deserialize)]
struct Clock {
    instant: UtcTime,
}

/// A child that stops when its standard input closes.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // This closes its standard input, which stops it.
        if let Err(error) = self.0.wait() {
            warn(format!("cannot wait for a child process: {error}"));
        }
    }
}

impl Broker {
    /// Starts a broker with one partition, like Camunda's container. `broker.search_lag` applies
    /// only if it `may_lag`.
    pub(super) fn start(loader: &Loader, may_lag: bool) -> Result<Self, CallError> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["dev", "--ephemeral", "--set", "broker.partitions=1"]);
        command.args(["--set", "slow_log.log=false"]);
        if let Some(file) = &loader.file {
            command.arg("--config").arg(file);
        }
        for (key, value) in &loader.overrides {
            let is_file_store = key == "documents.store" && value.trim() == "file";
            if is_file_store || key == "documents.directory" {
                warn(format!("`{key}` is ignored, because tests delete all documents"));
                continue;
            }
            if key == "broker.secrets" {
                // Other users of the machine can read a command line.
                command.env(Config::variable(key), value);
            } else {
                command.arg("--set").arg(format!("{key}={value}"));
            }
        }
        if !may_lag {
            command.args(["--set", "broker.search_lag=0s"]);
        }
        // In a group of its own it outlives Ctrl-C, so that it can still be asked what happened.
        os::detach(&mut command).stdin(Stdio::piped()).stdout(Stdio::piped());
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
        // With this preset, as in `dev`, Spring's files and variables are left to the workers.
        let fixed = vec![("broker.enabled", "true".to_owned())];
        let loader = Loader { preset: Preset { fixed, ..Preset::default() }, ..loader.clone() };
        let mut as_broker = loader.clone();
        as_broker.preset.is_ephemeral = true;
        let loaded = as_broker.load_for_client().map_err(CallError::Configuration)?;
        let search_lag = search_lag(&loaded.config);
        Ok(Self { client, addresses, loader, search_lag, _process: process })
    }

    /// The Camunda release that it announces.
    pub(super) async fn release(&self) -> Result<Release, CallError> {
        let topology: Value = self.client.get("topology").await?;
        Ok(topology["brokers"][0]["version"].as_str().map(Release::of).unwrap_or_default())
    }

    /// Whether the broker asks for credentials. Other errors show in the calls that follow.
    pub(super) async fn needs_credentials(&self) -> bool {
        self.release().await.is_err_and(|error| error.has_status(StatusCode::UNAUTHORIZED))
    }

    /// Visits all items of a kind, however many, with one page in memory at a time.
    pub(super) async fn for_each<T: Item>(
        &self,
        limit: usize,
        mut visit: impl AsyncFnMut(T) -> Result<(), CallError>,
    ) -> Result<(), CallError> {
        let mut request = json!({"page": {"limit": limit}});
        let mut first_total = None;
        let mut visited = 0;
        loop {
            let Page::<T> { items, page } = self.client.post(T::PATH, request).await?;
            // The first count ends the search, even if a process keeps adding items.
            let total = *first_total.get_or_insert(page.total_items);
            for item in items {
                visit(item).await?;
                visited += 1;
            }
            if visited >= total || page.end_cursor.is_none() {
                return Ok(());
            }
            request = json!({"page": {"limit": limit, "after": page.end_cursor}});
        }
    }

    /// An evaluation with its inputs and rules.
    pub(super) async fn evaluation(&self, summary: &Evaluation) -> Result<Decision, CallError> {
        let key = &summary.decision_evaluation_instance_key;
        self.client.get(&format!("decision-instances/{key}")).await
    }

    /// Waits until the engine has nothing left to do at the current time.
    pub(super) async fn idle(&self) -> Result<Idle, CallError> {
        self.control(Method::GET, "idle", None).await
    }

    /// The time on the broker's clock.
    pub(super) async fn now(&self) -> Result<UtcTime, CallError> {
        self.control(Method::GET, "clock", None).await.map(|Clock { instant }| instant)
    }

    /// Stops the clock at this time, in milliseconds since the epoch.
    pub(super) async fn pin_clock(&self, time: i64) -> Result<(), CallError> {
        self.control(Method::POST, "clock/pin", Some(&json!({"epochMilli": time})))
            .await
            .map(|IgnoredAny| ())
    }

    /// Lets the searches show what a lag or a pause still holds back.
    pub(super) async fn catch_up(&self) -> Result<(), CallError> {
        self.control(Method::POST, "searches/catch-up", None).await.map(|IgnoredAny| ())
    }

    /// Deletes all data.
    pub(super) async fn purge(&self) -> Result<(), CallError> {
        self.control(Method::POST, "cluster/purge", None).await.map(|IgnoredAny| ())
    }

    /// Whether no client has finished a request yet.
    pub(super) async fn is_unused(&self) -> Result<bool, CallError> {
        let request = Request::get(format!("{}/actuator/prometheus", self.addresses.monitoring));
        let metrics = self.client.http().await?.send(request, "").await?.into_body();
        Ok(String::from_utf8_lossy(&metrics).contains("\nbeegate_requests_total 0\n"))
    }

    async fn control<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T, CallError> {
        let url = format!("{}/actuator/{path}", self.addresses.monitoring);
        self.client.http().await?.json(method, &url, None, body).await
    }
}
