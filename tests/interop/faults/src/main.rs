//! The fault suite and the soak test: `cargo xtask faults` and `cargo xtask soak`.
//!
//! Three embedded brokers run as separate processes behind beegate. They are killed, stopped and
//! moved, and partitions change leaders, while beegate is under load.

mod client;
mod commands;
mod figures;
mod histories;
mod jobs;
mod load;
mod membership;
mod overload;
mod soak;
mod stage;
mod verdict;

use std::num::NonZeroU16;
use std::ops::RangeInclusive;
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use tokio::runtime::Runtime;
use xtask::cluster::Shape;

use stage::Stage;
use verdict::Verdicts;

/// Command-line options.
#[derive(Debug)]
pub struct Options {
    /// The CI mode, with fewer and shorter cases.
    pub short: bool,
    only: Option<String>,
    minutes: u64,
    ports: u16,
    /// The seeds of the histories, and how many of them run at once.
    seeds: Option<RangeInclusive<u64>>,
    parallel: NonZeroU16,
    /// Further settings of their clusters, each as `KEY=VALUE`.
    settings: Vec<String>,
}

impl Options {
    fn from_args(words: &[&str]) -> Result<Self> {
        let mut options = Self {
            short: false,
            only: None,
            minutes: 10,
            ports: 30000,
            seeds: None,
            parallel: 3.try_into()?,
            settings: Vec::new(),
        };
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let mut value = || words.next().with_context(|| format!("{word} needs a value"));
            match *word {
                "--short" => options.short = true,
                "--only" => options.only = Some((*value()?).to_owned()),
                "--minutes" => options.minutes = value()?.parse()?,
                "--ports" => options.ports = value()?.parse()?,
                "--set" => options.settings.push((*value()?).to_owned()),
                "--parallel" => options.parallel = value()?.parse()?,
                "--seeds" => {
                    let range = *value()?;
                    let (first, last) = range.split_once('-').unwrap_or((range, range));
                    options.seeds = Some(first.parse()?..=last.parse()?);
                }
                other => bail!("unknown option {other}"),
            }
        }
        Ok(options)
    }

    /// Whether a case is selected.
    pub fn wants(&self, name: &str, in_short: bool) -> bool {
        match &self.only {
            Some(only) => name.starts_with(only.as_str()),
            None => in_short || !self.short,
        }
    }
}

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let done = run(&words);
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("faults: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(words: &[&str]) -> Result<()> {
    let Some((&suite, words)) = words.split_first() else { bail!("`faults` or `soak`?") };
    let options = Options::from_args(words)?;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    match suite {
        "faults" => faults(&runtime, &options),
        "soak" => runtime.block_on(soak::run(&options)),
        other => bail!("unknown suite {other}"),
    }
}

fn faults(runtime: &Runtime, options: &Options) -> Result<()> {
    let mut verdicts = Verdicts::default();
    let binary = xtask::gateway::build()?;
    std::thread::scope(|scope| {
        // The histories have clusters of their own and mostly wait, so they run beside the rest.
        let histories = options
            .wants("histories", true)
            .then(|| scope.spawn(|| histories::play(&binary, options)));
        if histories.is_none() || options.only.is_none() {
            let done = runtime.block_on(single_faults(options, &mut verdicts));
            done.unwrap_or_else(|error| verdicts.broke(&error));
        }
        if let Some(histories) = histories {
            let runs = histories.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            verdicts.begin("histories of overlapping faults");
            match runs {
                Ok(runs) => histories::judge(runs, &mut verdicts),
                Err(error) => verdicts.broke(&error),
            }
        }
    });
    verdicts.conclude()
}

async fn single_faults(options: &Options, verdicts: &mut Verdicts) -> Result<()> {
    let stage = Stage::set(Shape::at(options.ports)).await?;
    jobs::play(&stage, options, verdicts).await;
    membership::play(&stage, options, verdicts).await;
    if options.wants("overload", true) {
        verdicts.begin("overloaded brokers");
        let done = overload::play(&stage, verdicts).await;
        done.unwrap_or_else(|error| verdicts.broke(&error));
    }
    commands::play(&stage, options, verdicts).await;
    Ok(())
}
