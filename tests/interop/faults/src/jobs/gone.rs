//! Clients that disconnect with a poll in flight, and one that opens a stream and does not read it.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::worker::{Ledger, collect};
use super::{JOB_TIMEOUT, POLL, SETTLE, fresh_type};
use crate::client::Client;
use crate::figures::ms;
use crate::stage::Stage;
use crate::verdict::Verdicts;

/// How soon a job must reach the next client. The job timeout is half an hour, so only a job that
/// was yielded or never activated can.
const BACK: Duration = Duration::from_secs(20);
/// The initial retries of every job.
const RETRIES: i32 = 3;

/// Runs the cases for both kinds of client.
pub async fn play(stage: &Stage, ledger: &Ledger, verdicts: &mut Verdicts) -> Result<()> {
    vanish(stage, ledger, verdicts).await?;
    not_reading(stage, ledger, verdicts).await
}

/// The outcome for the job of a client that disconnected.
enum Fate {
    /// The client received the job.
    Had,
    /// The next client received the job, with this delay and these retries.
    Back(Duration, i32),
    /// No client received the job.
    Stuck,
}

/// Breaks a client's connection during a long poll, at several times around a job's creation.
async fn vanish(stage: &Stage, ledger: &Ledger, verdicts: &mut Verdicts) -> Result<()> {
    const ROUNDS: u32 = 7;
    /// How many rounds may lose a job that is on the wire when the client disconnects. If the
    /// client's OS accepted the job, the gateway cannot know whether the client read it, so
    /// yielding it could deliver it twice.
    const ON_THE_WIRE: usize = 3;
    let mut waits = Vec::new();
    let mut had = 0;
    let mut retries_changed = 0;
    let mut stuck = [0, 0];
    for round in 0..ROUNDS {
        for (open, window) in [(false, 0), (true, 1 << 16)] {
            // The first round's client disconnects well before the job exists, the last one's at
            // about the time the broker activates it.
            match vanish_once(stage, ledger, Duration::from_millis(5) * round, window).await? {
                Fate::Had => had += 1,
                Fate::Stuck => stuck[usize::from(open)] += 1,
                Fate::Back(wait, retries) => {
                    waits.push(wait);
                    retries_changed += usize::from(retries != RETRIES);
                }
            }
        }
    }
    waits.sort_unstable();
    println!(
        "  polls cut off: {}; {had} had the job already, {} came to the next client, longest wait \
         {} ms",
        2 * ROUNDS,
        waits.len(),
        ms(waits.last().copied().unwrap_or_default()),
    );
    verdicts.check(
        "no job stays with a client that disconnected before receiving any of it",
        stuck[0] == 0,
        &stuck[0],
    );
    verdicts.check(
        "few are lost on the wire",
        stuck[1] <= ON_THE_WIRE,
        &format!("{} of {ROUNDS}", stuck[1]),
    );
    verdicts.check("retries are unchanged", retries_changed == 0, &retries_changed);
    Ok(())
}

/// Disconnects one client this long after the creation was sent. With a window of 0, its transport
/// accepts no data.
async fn vanish_once(stage: &Stage, ledger: &Ledger, after: Duration, window: u32) -> Result<Fate> {
    let job_type = fresh_type("vanish");
    let mut doomed = Client::connect_with_window(stage.beegate.grpc, window).await?;
    let polled = job_type.clone();
    let noted = ledger.clone();
    let poll = tokio::spawn(async move {
        let mut answers = doomed.poll(&polled, 1, JOB_TIMEOUT, POLL).await?;
        let mut came = false;
        while let Some(answer) = answers.message().await? {
            for job in &answer.jobs {
                noted.note(job);
                came = true;
            }
        }
        Ok::<_, tonic::Status>(came)
    });
    tokio::time::sleep(SETTLE).await;
    let mut creator = stage.client();
    let created_type = job_type.clone();
    let create = tokio::spawn(async move { creator.create_work(&created_type).await });
    tokio::time::sleep(after).await;
    poll.abort();
    create.await??;
    if matches!(poll.await, Ok(Ok(true))) {
        return Ok(Fate::Had);
    }
    let began = Instant::now();
    let taken = collect(stage.client(), &job_type, 1, BACK, ledger).await?;
    let Some(taken) = taken.first() else { return Ok(Fate::Stuck) };
    stage.client().complete(taken.job.key).await?;
    Ok(Fate::Back(taken.at - began, taken.job.retries))
}

/// A client opens a stream with a small window and reads nothing; another one polls.
async fn not_reading(stage: &Stage, ledger: &Ledger, verdicts: &mut Verdicts) -> Result<()> {
    const JOBS: usize = 60;
    /// The maximum number of jobs in flight to the client that does not read: `limits.pushed_bytes`
    /// in jobs of 2 KB, plus what its OS buffers.
    const STUCK: usize = 36;
    let job_type = fresh_type("not-reading");
    let mut lazy = Client::connect_with_window(stage.beegate.grpc, 1024).await?;
    let stream = lazy.stream(&job_type, JOB_TIMEOUT).await?;
    tokio::time::sleep(SETTLE).await;
    let mut creator = stage.client();
    for _ in 0..JOBS {
        creator.create_work_with(&job_type, 2_000).await?;
    }
    let began = Instant::now();
    let want = JOBS - STUCK;
    let taken = collect(stage.client(), &job_type, want, BACK, ledger).await?;
    let longest = taken.iter().map(|taken| taken.at - began).max().unwrap_or_default();
    verdicts.check(
        "a stream that is not read holds few jobs",
        taken.len() >= want,
        &format!("{} of {JOBS} came to a poll within {} ms", taken.len(), ms(longest)),
    );
    let changed = taken.iter().filter(|taken| taken.job.retries != RETRIES).count();
    verdicts.check("retries are unchanged", changed == 0, &changed);
    drop((stream, lazy));
    // Jobs that beegate has not passed to the transport are yielded when the client disconnects.
    let rest =
        collect(stage.client(), &job_type, JOBS - taken.len(), Duration::from_secs(5), ledger)
            .await?;
    println!(
        "  after the stream ended {} more arrived; {} are held by the disconnected client",
        rest.len(),
        JOBS - taken.len() - rest.len()
    );
    for taken in taken.iter().chain(&rest) {
        creator.complete(taken.job.key).await?;
    }
    Ok(())
}
