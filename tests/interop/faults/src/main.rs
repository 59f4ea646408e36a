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

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use tokio::runtime::Runtime;
use xtask::cluster::Shape;
use xtask::fault_options::{Options, SoakOptions};

use stage::Stage;
use verdict::Verdicts;

#[derive(Parser)]
enum Suite {
    Faults(Options),
    Soak(SoakOptions),
}

fn main() -> ExitCode {
    match run(Suite::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("faults: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(suite: Suite) -> Result<()> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    match suite {
        Suite::Faults(options) => faults(&runtime, &options),
        Suite::Soak(options) => runtime.block_on(soak::run(&options)),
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
