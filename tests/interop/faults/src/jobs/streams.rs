//! Job streams across restarts of brokers and gateways.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use xtask::gateway::http_request;

use super::worker::{Ledger, StreamWorker, collect};
use super::{SETTLE, fresh_type, partitions};
use crate::client::Client;
use crate::figures::ms;
use crate::stage::{Stage, start_beegate};
use crate::verdict::Verdicts;

/// The time in which a stream is registered again at a broker that has lost it, plus a margin.
const REGISTERED: Duration = Duration::from_secs(45);
/// The time limit for jobs that nothing delays.
const SOON: Duration = Duration::from_secs(30);

/// A broker is killed and restarted while the client's stream stays open.
pub async fn survive(stage: &Stage, ledger: &Ledger, verdicts: &mut Verdicts) -> Result<()> {
    let job_type = fresh_type("stream");
    let worker = StreamWorker::open(stage.client(), &job_type, ledger).await?;
    let all: BTreeSet<i32> = stage.partitions().into_iter().collect();
    wait_for_streams(stage, 1, SOON).await?;
    let mut pushed = async |claim: &str, wanted: &BTreeSet<i32>, limit| {
        let pushed = pushed_from(stage, &worker, &job_type, wanted, limit).await;
        let found =
            pushed.as_ref().map_or_else(|e| format!("{e:#}"), |t| format!("within {} ms", ms(*t)));
        verdicts.check(claim, pushed.is_ok(), &found);
    };
    pushed("a stream gets jobs of every partition", &all, SOON).await;
    let (victim, away) = stage.victim()?;
    stage.cluster.fault(&format!("kill broker {victim}"))?;
    let rest = all.iter().filter(|partition| !away.contains(partition)).copied().collect();
    pushed("it gets them without the broker that died", &rest, SOON).await;
    stage.cluster.fault(&format!("start broker {victim}"))?;
    let ready = Instant::now();
    wait_for_streams(stage, 1, REGISTERED).await?;
    println!("  registered again {} ms after the broker was ready", ms(ready.elapsed()));
    pushed("it gets the jobs of the restarted broker", &all, REGISTERED).await;
    for partition in &away {
        stage.cluster.fault(&format!("move {partition} {}", (victim + 1) % 3))?;
    }
    pushed("it gets those of partitions that moved", &all, SOON).await;
    stage.rebalance()?;
    let end = worker.end();
    verdicts.check("the stream never ended", end.is_none(), &end.unwrap_or_default());
    for taken in worker.taken() {
        stage.client().complete(taken.job.key).await?;
    }
    Ok(())
}

/// A gateway with a fixed member id is killed with streams open, and started again.
pub async fn ghost(stage: &Stage, ledger: &Ledger, verdicts: &mut Verdicts) -> Result<()> {
    const JOBS: usize = 9;
    let job_type = fresh_type("ghost");
    let name = "faults-ghost";
    let more = ["cluster.member_id=faults-ghost"];
    let mut first = start_beegate(&stage.cluster, name, &more)?;
    let worker = StreamWorker::open(Client::connect(first.grpc).await?, &job_type, ledger).await?;
    wait_for_streams(stage, 1, SOON).await?;
    first.kill()?;
    drop(worker);
    // Brokers still push to the killed gateway's streams.
    let mut creator = stage.client();
    for _ in 0..JOBS {
        creator.create_work(&job_type).await?;
    }
    let same_port = format!("cluster.port={}", first.internal);
    let second = start_beegate(&stage.cluster, "faults-ghost-2", &[more[0], &same_port])?;
    let began = Instant::now();
    let gone = wait_for_streams(stage, 0, REGISTERED).await;
    verdicts.check(
        "brokers remove the streams of the killed gateway",
        gone.is_ok(),
        &gone.as_ref().map_or_else(
            |e| format!("{e:#}"),
            |t| format!("{} ms after its successor was ready", ms(*t)),
        ),
    );
    let taken =
        collect(Client::connect(second.grpc).await?, &job_type, JOBS, REGISTERED, ledger).await?;
    verdicts.check(
        "no job is lost",
        taken.len() == JOBS,
        &format!("{} of {JOBS} within {} ms", taken.len(), ms(began.elapsed())),
    );
    // A stream through the successor works like any other.
    let worker = StreamWorker::open(Client::connect(second.grpc).await?, &job_type, ledger).await?;
    wait_for_streams(stage, 1, SOON).await?;
    let all: BTreeSet<i32> = stage.partitions().into_iter().collect();
    let pushed = pushed_from(stage, &worker, &job_type, &all, SOON).await;
    verdicts.check(
        "streams of the successor get jobs of every partition",
        pushed.is_ok(),
        &pushed.as_ref().map_or_else(|e| format!("{e:#}"), |t| format!("within {} ms", ms(*t))),
    );
    for taken in taken.iter().chain(&worker.taken()) {
        creator.complete(taken.job.key).await?;
    }
    drop(worker);
    second.stop()?;
    Ok(())
}

/// Creates instances until each of these partitions has pushed a job, and returns the elapsed time.
async fn pushed_from(
    stage: &Stage,
    worker: &StreamWorker,
    job_type: &str,
    wanted: &BTreeSet<i32>,
    limit: Duration,
) -> Result<Duration> {
    let began = Instant::now();
    let mut creator = stage.client();
    loop {
        let came: Vec<i64> =
            worker.taken().iter().filter(|t| t.at > began).map(|t| t.job.key).collect();
        let came = partitions(&came);
        if came.is_superset(wanted) {
            return Ok(began.elapsed());
        }
        if began.elapsed() > limit {
            bail!("after {limit:?} jobs came only from partitions {came:?}");
        }
        // A failed creation hit a partition without a leader; the next one goes to another
        // partition.
        if let Err(status) = creator.create_work(job_type).await {
            println!("    a creation failed: {} {}", status.code(), status.message());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Waits until every broker has the expected number of job streams, and returns the elapsed time.
async fn wait_for_streams(stage: &Stage, wanted: u64, limit: Duration) -> Result<Duration> {
    let known = |node| {
        let port = stage.cluster.shape.admin_port(node);
        let (_, body) = http_request("GET", port, "/broker", Duration::from_secs(2)).ok()?;
        let told: serde_json::Value = serde_json::from_str(&body).ok()?;
        told["job_stream_registrations"].as_u64()
    };
    let began = Instant::now();
    loop {
        let found: Vec<Option<u64>> = (0..stage.cluster.shape.brokers).map(known).collect();
        if found.iter().all(|streams| *streams == Some(wanted)) {
            return Ok(began.elapsed());
        }
        if began.elapsed() > limit {
            bail!("after {limit:?} the brokers have {found:?} job streams, not {wanted} each");
        }
        tokio::time::sleep(SETTLE / 5).await;
    }
}
