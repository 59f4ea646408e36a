//! Histories: a mixed load runs on three brokers and two gateways while faults overlap. Everything
//! that clients see is recorded, and checked against the manual's guarantees after the cluster has
//! healed.
//!
//! A seed fixes the faults, but not the timing. Jobs show which commands took effect, so every
//! process ends with one.

mod calls;
mod checks;
mod cluster;
mod exceptions;
mod history;
mod load;
mod models;
mod run;
mod schedule;
#[cfg(test)]
mod tests;
mod workers;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;

use crate::Options;
use crate::verdict::Verdicts;
use checks::{Finding, Guarantee};

/// The ports of one cluster. The first block belongs to the other cases.
const PORT_BLOCK: u16 = 100;

/// The result of one seed.
pub struct Run {
    /// The folder with its history, findings and log.
    folder: PathBuf,
    findings: Result<Vec<Finding>>,
}

/// Runs the selected seeds.
pub fn play(binary: &Path, options: &Options) -> Result<Vec<Run>> {
    let seeds = options.seeds.clone().unwrap_or(if options.short { 1..=1 } else { 1..=6 });
    ensure!(!seeds.is_empty(), "there is no seed in {seeds:?}");
    let seeds = Mutex::new(seeds);
    let cache = xtask::cache()?;
    let runs = xtask::concurrently(1..=options.parallel.get(), |block| {
        let run = |seed| {
            let folder = cache.join(format!("history-{seed}"));
            let findings = play_seed(
                binary,
                &options.settings,
                seed,
                options.ports + block * PORT_BLOCK,
                &folder,
            )
            .inspect_err(|error| println!("  history {seed}: {error:#}"))
            .with_context(|| format!("see {}", folder.display()));
            Run { folder, findings }
        };
        Ok(std::iter::from_fn(|| seeds.lock().next()).map(run).collect::<Vec<_>>())
    })?;
    Ok(runs.into_iter().flatten().collect())
}

fn play_seed(
    binary: &Path,
    settings: &[String],
    seed: u64,
    ports: u16,
    folder: &Path,
) -> Result<Vec<Finding>> {
    fs::create_dir_all(folder)?;
    let began = Instant::now();
    let history = run::record(binary, settings, seed, ports, folder)?;
    let findings = checks::check(&history);
    fs::write(folder.join("history.json"), serde_json::to_vec_pretty(&history)?)?;
    fs::write(folder.join("findings.json"), serde_json::to_vec_pretty(&findings)?)?;
    let violations = findings.iter().filter(|finding| !finding.is_exception).count();
    println!(
        "  history {seed}: {} faults, {} calls and {} jobs in {} s; {violations} violations",
        history.faults.len(),
        history.calls.len(),
        history.jobs.len(),
        began.elapsed().as_secs(),
    );
    Ok(findings)
}

/// Gives one verdict for each guarantee.
pub fn judge(runs: Vec<Run>, verdicts: &mut Verdicts) {
    let mut all = Vec::new();
    for Run { folder, findings } in runs {
        match findings {
            Ok(findings) => all.extend(findings.into_iter().map(|it| (it, folder.clone()))),
            Err(error) => verdicts.broke(&error),
        }
    }
    for (guarantee, claim) in Guarantee::CLAIMS {
        let (exceptions, mut violations): (Vec<_>, Vec<_>) = all
            .iter()
            .filter(|(finding, _)| finding.guarantee == guarantee)
            .partition(|(finding, _)| finding.is_exception);
        let mut found =
            format!("{} violations, {} documented exceptions", violations.len(), exceptions.len());
        violations.dedup_by_key(|(_, folder)| folder.clone());
        found.extend(violations.iter().map(|(_, folder)| format!("; see {}", folder.display())));
        verdicts.check(claim, violations.is_empty(), &found);
    }
}
