//! The fault suite and the soak test: `cargo xtask faults` and `cargo xtask soak`.
//!
//! Three embedded brokers run as separate processes behind beegate. They are killed, stopped and
//! moved, and partitions change leaders, while beegate is under load.

mod client;
mod commands;
mod failover;
mod figures;
mod jobs;
mod load;
mod membership;
mod overload;
mod soak;
mod stage;
mod verdict;

use std::process::ExitCode;

use anyhow::{Context, Result, bail};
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
}

impl Options {
    fn from_args(words: &[&str]) -> Result<Self> {
        let mut options = Self { short: false, only: None, minutes: 10, ports: 30000 };
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let mut value = || words.next().with_context(|| format!("{word} needs a value"));
            match *word {
                "--short" => options.short = true,
                "--only" => options.only = Some((*value()?).to_owned()),
                "--minutes" => options.minutes = value()?.parse()?,
                "--ports" => options.ports = value()?.parse()?,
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
        "faults" => runtime.block_on(faults(&options)),
        "soak" => runtime.block_on(soak::run(&options)),
        other => bail!("unknown suite {other}"),
    }
}

async fn faults(options: &Options) -> Result<()> {
    let mut verdicts = Verdicts::default();
    if options.wants("failover", true) {
        verdicts.begin("survivors take over from killed leaders");
        let done = failover::play(options, &mut verdicts).await;
        done.unwrap_or_else(|error| verdicts.broke(&error));
    }
    let stage = Stage::set(Shape::at(options.ports)).await?;
    jobs::play(&stage, options, &mut verdicts).await;
    membership::play(&stage, options, &mut verdicts).await;
    if options.wants("overload", true) {
        verdicts.begin("overloaded brokers");
        let done = overload::play(&stage, &mut verdicts).await;
        done.unwrap_or_else(|error| verdicts.broke(&error));
    }
    commands::play(&stage, options, &mut verdicts).await;
    verdicts.conclude()
}
