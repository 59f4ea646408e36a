//! Job delivery cases: waking long polls, streams that outlive brokers, clients that disconnect,
//! and a gateway that restarts with the same member id.

mod gone;
mod streams;
mod worker;

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::time::timeout;

use crate::Options;
use crate::client::partition_of;
use crate::figures::ms;
use crate::stage::Stage;
use crate::verdict::Verdicts;
use worker::Ledger;

/// Longer than any case, so a job only reappears if the gateway yielded it.
const JOB_TIMEOUT: Duration = Duration::from_secs(1800);
/// The long-poll timeout. Without a notification, a poll finds the job after the probe interval of
/// 10 s.
const POLL: Duration = Duration::from_secs(40);
/// The time limit from the creation's response until the parked client has the job.
const WAKE: Duration = Duration::from_secs(1);
/// Time for a poll to query every partition and park.
const SETTLE: Duration = Duration::from_millis(1500);

/// Runs the selected cases.
pub async fn play(stage: &Stage, options: &Options, verdicts: &mut Verdicts) {
    let ledger = Ledger::default();
    let mut played = false;
    for (name, title) in [
        ("jobs-wake", "a parked poll is woken"),
        ("jobs-gone", "clients that disconnect or do not read"),
        ("jobs-stream", "a job stream outlives a broker"),
        ("jobs-ghost", "a gateway is killed and restarts with the same member id"),
    ] {
        if !options.wants(name, true) {
            continue;
        }
        played = true;
        verdicts.begin(title);
        let done = match name {
            "jobs-wake" => wake(stage, &ledger, verdicts).await,
            "jobs-gone" => gone::play(stage, &ledger, verdicts).await,
            "jobs-stream" => streams::survive(stage, &ledger, verdicts).await,
            _ => streams::ghost(stage, &ledger, verdicts).await,
        };
        done.unwrap_or_else(|error| verdicts.broke(&error));
    }
    if played {
        verdicts.begin("all jobs together");
        let (jobs, twice) = ledger.sum();
        verdicts.check(
            "no job was delivered twice",
            twice.is_empty(),
            &format!("{jobs} jobs, twice: {twice:?}"),
        );
    }
}

/// A job type that no earlier run used.
pub fn fresh_type(name: &str) -> String {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    format!("{name}-{}", now.map(|since| since.as_millis()).unwrap_or_default())
}

/// Measures how long a waiting poll takes to receive a newly created job.
async fn wake(stage: &Stage, ledger: &Ledger, verdicts: &mut Verdicts) -> Result<()> {
    const ROUNDS: usize = 9;
    let job_type = fresh_type("wake");
    let mut times = Vec::new();
    let mut creations = Vec::new();
    for _ in 0..ROUNDS {
        let mut poller = stage.client();
        let polled = job_type.clone();
        let poll = tokio::spawn(async move {
            let mut answers = poller.poll(&polled, 1, JOB_TIMEOUT, POLL).await?;
            while let Some(answer) = answers.message().await? {
                if let Some(job) = answer.jobs.into_iter().next() {
                    return Ok(Some((job, Instant::now())));
                }
            }
            Ok::<_, tonic::Status>(None)
        });
        tokio::time::sleep(SETTLE).await;
        let began = Instant::now();
        stage.client().create_work(&job_type).await?;
        let created = Instant::now();
        creations.push(created - began);
        let found = timeout(POLL, poll).await.context("the poll hung")??;
        let (job, at) = found?.context("the poll ended empty")?;
        ledger.note(&job);
        times.push(at.saturating_duration_since(created));
        stage.client().complete(job.key).await?;
    }
    times.sort_unstable();
    creations.sort_unstable();
    // Waking takes one more broker command, so the bound depends on the broker's current latency.
    let median = times[ROUNDS / 2];
    let longest = times[ROUNDS - 1];
    let bound = WAKE + creations[ROUNDS / 2] * 3;
    verdicts.check(
        "a parked poll is woken at once",
        median < bound,
        &format!("median {} ms, longest {} ms, bound {} ms", ms(median), ms(longest), ms(bound)),
    );
    Ok(())
}

/// Partitions of these jobs.
fn partitions<'a>(keys: impl IntoIterator<Item = &'a i64>) -> std::collections::BTreeSet<i32> {
    keys.into_iter().map(|&key| partition_of(key)).collect()
}
