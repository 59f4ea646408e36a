//! Overloads brokers that have a low request limit. Checks which requests are rejected, and that
//! work in progress can still be finished.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tokio::task::JoinSet;
use tonic::{Code, Status};
use xtask::gateway::http_request;

use crate::client::Client;
use crate::jobs::fresh_type;
use crate::stage::Stage;
use crate::verdict::Verdicts;

/// The limit of concurrent requests for each partition leader.
const LIMIT: u32 = 5;
/// Clients that create instances, one after the other.
const CREATORS: usize = 150;
/// The backoff after a rejection.
const PAUSE: Duration = Duration::from_millis(5);
/// The number of completions and of cancellations, and their concurrency.
const ENDINGS: usize = 80;
const AT_ONCE: usize = 40;
/// Time for the overload to build up.
const WARM_UP: Duration = Duration::from_secs(3);
const JOB_TIMEOUT: Duration = Duration::from_secs(600);
const DEADLINE: Duration = Duration::from_secs(20);

/// The outcomes of one kind of command.
#[derive(Debug, Default)]
struct Tally {
    taken: AtomicUsize,
    refused: AtomicUsize,
    failed: AtomicUsize,
}

impl Tally {
    /// Records the outcome and returns whether the command was rejected.
    fn note(&self, answer: &Result<(), Status>) -> bool {
        let refused = matches!(answer, Err(status) if status.code() == Code::ResourceExhausted);
        let count = match answer {
            Ok(()) => &self.taken,
            Err(_) if refused => &self.refused,
            Err(status) => {
                if self.failed.load(Relaxed) == 0 {
                    println!("    failed: {status}");
                }
                &self.failed
            }
        };
        count.fetch_add(1, Relaxed);
        refused
    }

    fn refused(&self) -> usize {
        self.refused.load(Relaxed)
    }
}

impl std::fmt::Display for Tally {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [taken, refused, failed] =
            [&self.taken, &self.refused, &self.failed].map(|count| count.load(Relaxed));
        write!(f, "{taken} taken, {refused} refused, {failed} failed")
    }
}

/// The outcomes of all commands.
struct Seen {
    creations: Tally,
    completions: Tally,
    cancellations: Tally,
    deployments: Tally,
}

/// Runs the case.
pub async fn play(stage: &Stage, verdicts: &mut Verdicts) -> Result<()> {
    let jobs = jobs(stage).await?;
    let instances = instances(stage).await?;
    limit(stage, Some(LIMIT)).await?;
    let played = press(stage, jobs, instances).await;
    limit(stage, None).await?;
    let ours = played?;
    let refused = ours.creations.refused();
    verdicts.check("the brokers are overloaded", refused > 100, &ours.creations);
    for (what, tally) in [
        ("completions", &ours.completions),
        ("cancellations", &ours.cancellations),
        ("deployments", &ours.deployments),
    ] {
        let all = tally.refused() == 0 && tally.failed.load(Relaxed) == 0;
        verdicts.check(&format!("{what} are still accepted"), all, tally);
    }
    let (status, metrics) = http_request("GET", stage.beegate.monitoring, "/metrics", DEADLINE)?;
    ensure!(status == 200, "the metrics request returned {status}");
    let lines =
        metrics.lines().filter(|line| line.starts_with("beegate_partition_throttled_total"));
    let shed: f64 = lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum();
    let found = format!("{shed} rejections came from the gateway");
    verdicts.check("beegate is no stricter than the leaders", shed == 0.0, &found);
    let taken = ours.creations.taken.load(Relaxed);
    verdicts.check("creations within capacity succeed", taken > CREATORS, &ours.creations);
    Ok(())
}

/// Sets or removes each leader's limit of concurrent requests.
async fn limit(stage: &Stage, most: Option<u32>) -> Result<()> {
    let request = most.map_or_else(
        || json!({ "enabled": false }),
        |most| json!({ "enabled": true, "algorithm": "FIXED", "fixed": { "limit": most } }),
    );
    let address = format!("http://127.0.0.1:{}/actuator/flowControl", stage.beegate.admin);
    let set = reqwest::Client::new().post(address).json(&json!({ "request": request }));
    let answer = set.send().await.context("flow control")?;
    ensure!(answer.status().is_success(), "flow control: {}", answer.text().await?);
    Ok(())
}

/// Activated jobs to complete.
async fn jobs(stage: &Stage) -> Result<Vec<i64>> {
    let job_type = fresh_type("overload");
    let mut client = stage.client();
    for _ in 0..ENDINGS {
        client.create_work(&job_type).await?;
    }
    let began = Instant::now();
    let mut keys = Vec::new();
    while keys.len() < ENDINGS {
        ensure!(began.elapsed() < DEADLINE * 3, "only {} jobs came", keys.len());
        let most = i32::try_from(ENDINGS - keys.len())?;
        let mut answers = client.poll(&job_type, most, JOB_TIMEOUT, DEADLINE).await?;
        while let Some(answer) = answers.message().await? {
            keys.extend(answer.jobs.into_iter().map(|job| job.key));
        }
    }
    Ok(keys)
}

/// Waiting instances to cancel.
async fn instances(stage: &Stage) -> Result<Vec<i64>> {
    let mut client = stage.client();
    let mut keys = Vec::new();
    for _ in 0..ENDINGS {
        keys.push(client.create_work("nobody-takes-this").await?);
    }
    Ok(keys)
}

/// Creates instances continuously while finishing the existing jobs and instances.
async fn press(stage: &Stage, jobs: Vec<i64>, instances: Vec<i64>) -> Result<Seen> {
    let creations = Arc::new(Tally::default());
    let over = Arc::new(AtomicBool::new(false));
    let mut creators = JoinSet::new();
    for _ in 0..CREATORS {
        let mut client = stage.client();
        let noted = creations.clone();
        let over = over.clone();
        creators.spawn(async move {
            while !over.load(Relaxed) {
                if noted.note(&client.create_tick(DEADLINE).await) {
                    tokio::time::sleep(PAUSE).await;
                }
            }
        });
    }
    tokio::time::sleep(WARM_UP).await;
    let client = stage.client();
    let completions =
        each(&client, jobs, |mut client, key| async move { client.complete(key).await });
    let completions = completions.await;
    let cancellations =
        each(&client, instances, |mut client, key| async move { client.cancel(key).await });
    let cancellations = cancellations.await;
    let deployments = each(&client, vec![0; 5], |mut client, _| async move {
        client.deploy().await.map_err(|error| match error.downcast::<Status>() {
            Ok(status) => status,
            Err(other) => Status::unknown(format!("{other:#}")),
        })
    });
    let deployments = deployments.await;
    over.store(true, Relaxed);
    while creators.join_next().await.is_some() {}
    let creations = Arc::into_inner(creations).context("all creators ended")?;
    Ok(Seen { creations, completions, cancellations, deployments })
}

/// Runs the command once for every key, concurrently.
async fn each<F>(client: &Client, keys: Vec<i64>, act: impl Fn(Client, i64) -> F) -> Tally
where
    F: Future<Output = Result<(), Status>> + Send + 'static,
{
    let tally = Tally::default();
    let mut open = JoinSet::new();
    for key in keys {
        if open.len() == AT_ONCE
            && let Some(Ok(answer)) = open.join_next().await
        {
            tally.note(&answer);
        }
        open.spawn(act(client.clone(), key));
    }
    while let Some(ended) = open.join_next().await {
        if let Ok(answer) = ended {
            tally.note(&answer);
        }
    }
    tally
}
