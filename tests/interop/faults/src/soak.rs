//! The soak test: minutes of mixed load through beegate. Memory must not grow and no call may fail.

mod load;
mod process;
mod rest;

use std::time::{Duration, Instant};

use anyhow::Result;

use crate::SoakOptions;
use crate::stage::Stage;
use crate::verdict::Verdicts;
use load::Mix;
use process::{Sampled, cpu, rss_kb, slope};

/// How long the CPU use of the idle gateway is measured.
const IDLE: Duration = Duration::from_secs(60);
/// The interval between memory samples.
const SAMPLE: Duration = Duration::from_secs(5);
/// The maximum memory growth over ten minutes, in KB per minute. 1 MB a minute would be 1.4 GB a
/// day; the allocator's warm-up stays below this limit.
const SLOPE_MAX: f64 = 300.0;

/// Runs the soak test and prints the results.
pub async fn run(options: &SoakOptions) -> Result<()> {
    let mut verdicts = Verdicts::default();
    let stage = Stage::set(xtask::cluster::Shape::at(options.ports)).await?;
    let minutes = options.minutes;
    idle(&stage, minutes).await?;
    verdicts.begin(&format!("{minutes} minutes of mixed load"));
    let mix = Mix::start(&stage).await?;
    let samples = watch(&stage, Duration::from_secs(60 * minutes)).await?;
    let (done, failed) = mix.finish().await;
    for (what, count) in &done {
        println!("  {what:<28}{count:>8}");
    }
    let settled = &samples[samples.len() / 3..];
    let grows = slope(settled);
    let last = samples.last().map_or(0, |sample| sample.rss_kb);
    println!(
        "  beegate: RSS {} KB at first, {last} KB at last; {grows:.1} KB/min over the last two thirds",
        samples.first().map_or(0, |sample| sample.rss_kb),
    );
    for ((what, code, message), count) in &failed {
        println!("    {what}: {count} × {code} {message}");
    }
    verdicts.check("nothing failed", failed.is_empty(), &failed.values().sum::<usize>());
    let quiet: Vec<&String> = done.iter().filter(|(_, n)| **n == 0).map(|(what, _)| what).collect();
    verdicts.check("every kind of call was made", quiet.is_empty(), &format!("missing: {quiet:?}"));
    // In a shorter run, the warm-up has more weight.
    let bound = SLOPE_MAX * (10.0 / minutes.max(1) as f64).max(1.0);
    verdicts.check(
        "memory does not grow",
        grows < bound,
        &format!("{grows:.1} KB/min, bound {bound:.0}"),
    );
    verdicts.conclude()
}

/// Measures beegate's resource use when idle.
async fn idle(stage: &Stage, minutes: u64) -> Result<()> {
    let pid = stage.beegate.pid();
    let span = IDLE.min(Duration::from_secs(10 * minutes));
    let before = cpu(pid)?;
    let began = Instant::now();
    tokio::time::sleep(span).await;
    let share = 100.0 * (cpu(pid)? - before).as_secs_f64() / began.elapsed().as_secs_f64();
    let span = span.as_secs();
    let rss = rss_kb(pid)?;
    println!("  idle for {span} s: {share:.2} % of a core, RSS {rss} KB");
    Ok(())
}

async fn watch(stage: &Stage, span: Duration) -> Result<Vec<Sampled>> {
    let began = Instant::now();
    let mut samples = Vec::new();
    while began.elapsed() < span {
        let rss_kb = rss_kb(stage.beegate.pid())?;
        samples.push(Sampled { at: began.elapsed(), rss_kb });
        tokio::time::sleep(SAMPLE).await;
    }
    Ok(samples)
}
