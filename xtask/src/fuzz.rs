//! Builds the targets in `fuzz/` with the stable toolchain, and runs each on its seeds.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::gateway::target_folder;
use crate::{cargo, root, run};

/// An input fails if it needs more memory or time than this.
const CAPS: [&str; 2] = ["-rss_limit_mb=512", "-timeout=30"];

/// Runs these targets, or all of them.
pub fn run_seeds(selected: Vec<String>) -> Result<()> {
    let mut build = cargo();
    build.args(["build", "--manifest-path", "fuzz/Cargo.toml", "--target-dir"]);
    run(build.arg(target_folder()))?;
    let corpus = tempfile::tempdir()?;
    run(Command::new("python3").arg("fuzz/seeds.py").arg(corpus.path()))?;
    let targets = if selected.is_empty() { all_targets()? } else { selected };
    for target in targets {
        let seeds = corpus.path().join(&target);
        ensure!(seeds.is_dir(), "fuzz/seeds.py has no seeds for {target}");
        let mut fuzzer =
            Command::new(std::path::absolute(target_folder())?.join("debug").join(&target));
        // Given files instead of a folder, libFuzzer runs each once and needs no instrumentation.
        fuzzer.args(CAPS).current_dir(&seeds);
        let mut count = 0;
        for seed in fs::read_dir(&seeds)? {
            fuzzer.arg(seed?.file_name());
            count += 1;
        }
        let output = fuzzer.output().with_context(|| format!("cannot run the target {target}"))?;
        let log = String::from_utf8_lossy(&output.stderr);
        let last_seed = log.rfind("Running: ").map_or(&*log, |start| &log[start..]);
        ensure!(output.status.success(), "{target} exited with {}\n{last_seed}", output.status);
        println!("{target}: {count} seeds passed");
    }
    Ok(())
}

fn all_targets() -> Result<Vec<String>> {
    let mut targets = Vec::new();
    for entry in fs::read_dir(root().join("fuzz/fuzz_targets"))? {
        let path = entry?.path();
        targets.extend(path.file_stem().map(|name| name.to_string_lossy().into_owned()));
    }
    targets.sort();
    Ok(targets)
}
