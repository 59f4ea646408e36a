//! Checks that no limit harms a healthy call, on slow links and beside a party in trouble.
//!
//! Each seed runs twice at the same time: with the default limits, and with all of them lifted.
//! Healthy parties have a fixed amount of work. Without limits they must do all of it. With the
//! defaults they must do nine tenths, and in neither run may they get an error.
//!
//! The run without limits sets the deadline of the other. Time is counted in ticks, which last
//! longer on a busy machine. So this finds parties that starve, and measures no throughput.

mod application;
mod brokers;
mod calls;
mod connection;
mod draw;
mod link;
mod stage;

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Result, ensure};

use application::Tally;
use draw::Draw;
use stage::Stage;

/// Each of them has found a fault.
const DEFAULT_SEEDS: [u64; 6] = [1, 2, 8, 9, 41, 43];
/// The shortest tick.
const TICK: Duration = Duration::from_millis(200);
/// The ticks in which the troubled party takes what it can, before the others start.
const HEAD_START: usize = 15;
/// The defaults get half as many ticks again, and these, in which to notice a stalled client.
const GRACE: usize = 50;
/// The ticks that the run without limits may take.
const TICKS_MAX: usize = 450;

const LIFTED: &[&str] = &[
    "limits.in_flight=1000000",
    "limits.in_flight_per_session=1000000",
    "limits.in_flight_per_partition=1000000",
    "limits.adaptive_concurrency=false",
    "limits.request_bytes=64GB",
    "limits.response_bytes=64GB",
    "limits.calls_per_connection=1000000",
    "limits.polls_per_job_type=1000000",
    "limits.job_streams=1000000",
    "limits.pushed_jobs=10000",
    "limits.pushed_bytes=1GB",
    "abuse.header_timeout=0s",
    "abuse.body_timeout=0s",
    "abuse.pings=0",
    "abuse.settings=0",
    "abuse.resets=0",
    "abuse.continuations=0",
    "abuse.window_updates=0",
    "abuse.other_frames=0",
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Passed,
    Failed,
    /// A party was harmed, but the machine had stalled it, so the gateway may have been right.
    Skipped,
}

/// Which seeds to run.
#[derive(clap::Args)]
pub struct Options {
    /// How many seeds run at the same time. A seed mostly waits for its links.
    #[arg(long, default_value = "6")]
    at_once: NonZeroUsize,
    /// Run only these seeds, or ranges as FIRST-LAST [default: those that have found a fault].
    #[arg(value_parser = crate::seed_range)]
    pub seeds: Vec<RangeInclusive<u64>>,
}

/// Runs the seeds, and fails if one of them harms a healthy party.
pub fn run(Options { at_once, seeds }: Options) -> Result<()> {
    let seeds: Vec<u64> = if seeds.is_empty() {
        DEFAULT_SEEDS.to_vec()
    } else {
        seeds.into_iter().flatten().collect()
    };
    ensure!(!seeds.is_empty(), "there is nothing to run");
    let binary = crate::gateway::build()?;
    let next = AtomicUsize::new(0);
    let verdicts = crate::concurrently(0..at_once.get(), |_| {
        let taken = std::iter::from_fn(|| seeds.get(next.fetch_add(1, Relaxed)).copied());
        Ok(taken.map(|seed| (seed, judge(&binary, seed))).collect::<Vec<_>>())
    })?;
    let [passed, failed, skipped] =
        [Verdict::Passed, Verdict::Failed, Verdict::Skipped].map(|wanted| {
            let matching = verdicts.iter().flatten().filter(|(_, verdict)| *verdict == wanted);
            matching.map(|(seed, _)| *seed).collect::<BTreeSet<_>>()
        });
    println!(
        "{} seeds passed, {} failed and {} were skipped",
        passed.len(),
        failed.len(),
        skipped.len()
    );
    ensure!(failed.is_empty(), "these seeds failed: {failed:?}");
    ensure!(skipped.len() <= passed.len(), "the machine is too busy; lower --at-once");
    Ok(())
}

/// Runs a seed, and prints its verdict.
fn judge(binary: &Path, seed: u64) -> Verdict {
    let draw = Draw::new(seed);
    let title = format!("seed {seed}, {:?} with {:?}", draw.trouble, draw.troubled.role);
    let (verdict, report) =
        compare(binary, &draw).unwrap_or_else(|error| (Verdict::Failed, format!("{error:#}")));
    match verdict {
        Verdict::Passed => println!("ok: {title}: {report}"),
        Verdict::Failed => println!("not ok: {title}: {report}"),
        Verdict::Skipped => println!("skipped, because the machine stalled: {title}: {report}"),
    }
    verdict
}

fn compare(binary: &Path, draw: &Draw) -> Result<(Verdict, String)> {
    let mut stages = [Stage::start(binary, draw, &[])?, Stage::start(binary, draw, LIFTED)?];
    stages.iter_mut().try_for_each(Stage::start_trouble)?;
    wait(&stages, HEAD_START, || false)?;
    stages.iter_mut().try_for_each(Stage::start_healthy)?;
    let [defaults, lifted] = &stages;
    let ticks = wait(&stages, TICKS_MAX, || lifted.is_settled())?;
    let references = lifted.tallies()?;
    let more = wait(&stages, ticks / 2 + GRACE, || defaults.is_settled())?;
    let mut findings = Vec::new();
    let mut done = 0;
    let mut work = 0;
    for ((party, tally), reference) in draw.healthy.iter().zip(defaults.tallies()?).zip(references)
    {
        done += tally.done;
        work += party.work();
        if !reaches(&reference, party.work()) || !reaches(&tally, (party.work() * 9).div_ceil(10)) {
            findings.push(format!("harmed: {party:?}"));
            findings.push(format!("  with the defaults: {}", describe(&tally, party.work())));
            findings.push(format!("  without limits: {}", describe(&reference, party.work())));
        }
    }
    let summary =
        format!("{done} of {work} done; {ticks} ticks, and {more} more with the defaults");
    if findings.is_empty() {
        return Ok((Verdict::Passed, summary));
    }
    let verdict =
        if stages.iter().any(Stage::was_paused) { Verdict::Skipped } else { Verdict::Failed };
    let head = vec![summary, format!("troubled: {:?}", draw.troubled)];
    Ok((verdict, [head, findings, defaults.limits_at_work()?].concat().join("\n  ")))
}

/// Waits for a condition for at most `ticks`, and returns how many have passed.
fn wait(stages: &[Stage], ticks: usize, condition: impl Fn() -> bool) -> Result<usize> {
    for tick in 0..ticks {
        if condition() {
            return Ok(tick);
        }
        std::thread::sleep(TICK);
        stages.iter().try_for_each(Stage::wait_for_turn)?;
    }
    Ok(ticks)
}

fn reaches(tally: &Tally, goal: usize) -> bool {
    tally.errors.is_empty() && tally.done >= goal
}

fn describe(Tally { done, errors }: &Tally, work: usize) -> String {
    let first = errors.first().map(|error| format!(", the first: {error}")).unwrap_or_default();
    format!("{done} of {work} done, {} errors{first}", errors.len())
}
