//! Compares the counts for parts of the hot path and for complete calls with a baseline.

mod calls;
mod valgrind;

use std::fmt::Write as _;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::{gateway, root, skipped};

/// The baseline file, with one line per count.
const BASELINE: &str = "benches/counts.txt";
/// The baseline is only valid for this CPU architecture.
const ARCHITECTURE: &str = "x86_64";
/// The maximum growth of a count, in percent.
const GROWTH_MAX: f64 = 5.0;

#[derive(clap::Args)]
pub struct Options {
    /// Fail if a count has grown by more than 5%.
    #[arg(long, conflicts_with = "keep")]
    guard: bool,
    /// Save the counts as the new baseline.
    #[arg(long)]
    keep: bool,
    /// Count only complete calls. With `TEST_BINARY`, this builds nothing.
    #[arg(long, conflicts_with_all = ["guard", "keep"])]
    calls: bool,
}

/// Measures the counts and prints their deviation from the baseline.
pub fn run(Options { guard, keep, calls: only_calls }: Options) -> Result<()> {
    let valgrind = Command::new("valgrind").arg("--version").output().context("no valgrind");
    if skipped(valgrind)? {
        return Ok(());
    }
    if guard && std::env::consts::ARCH != ARCHITECTURE {
        println!("skipped: {BASELINE} is for {ARCHITECTURE}");
        return Ok(());
    }
    let output = if only_calls { String::new() } else { count_parts()? };
    let path = root().join(BASELINE);
    let baseline = std::fs::read_to_string(&path).unwrap_or_default();
    let baseline: Vec<_> = baseline.lines().filter_map(parse_count).collect();
    let mut report = String::new();
    let mut grown = Vec::new();
    let mut per_call = calls::count(&gateway::build()?)?;
    if !guard && !only_calls {
        // Valgrind intercepts `memcpy` only in a shared C library, which `release` uses.
        per_call.extend(calls::copies(&crate::bench::release_binary()?)?);
    }
    let per_call =
        per_call.iter().map(|(name, count)| ((name.as_str(), *count), calls::is_steady(name)));
    for ((name, count), guarded) in
        output.lines().filter_map(parse_count).map(|row| (row, true)).chain(per_call)
    {
        writeln!(report, "{name:<68} {count:>10}")?;
        let before = baseline.iter().find(|(baseline, _)| *baseline == name);
        let change = before.map(|(_, before)| (count - before) / before.max(1.0) * 100.0);
        let delta = change.map_or("new".to_owned(), |change| format!("{change:+.1} %"));
        println!("{name:<68} {count:>10} {delta:>8}");
        if guarded && change.is_none_or(|change| change > GROWTH_MAX) {
            grown.push(name);
        }
    }
    ensure!(!report.is_empty(), "the bench counted nothing");
    if keep {
        return std::fs::write(&path, report).context("cannot save the baseline");
    }
    let accept = "if that is worth it, `cargo xtask counts --keep` accepts it";
    ensure!(!guard || grown.is_empty(), "grown by more than {GROWTH_MAX} %: {grown:?}; {accept}");
    Ok(())
}

/// Builds and runs the program that counts the codecs and the engine. Returns its output.
fn count_parts() -> Result<String> {
    // Build together with the gateway, so that both use the same compiled crates.
    let binaries = xtask::dist::build_for_tests(&["beegate", "benches"])?;
    let mut bench = Command::new(binaries.join("counts"));
    bench.stderr(std::process::Stdio::inherit());
    let output = bench.current_dir(root()).output().context("cannot run the bench")?;
    ensure!(output.status.success(), "the bench ended with {}", output.status);
    String::from_utf8(output.stdout).context("the bench prints text")
}

/// Splits a line into a name and a trailing number.
fn parse_count(line: &str) -> Option<(&str, f64)> {
    let (name, count) = line.trim_end().rsplit_once(' ')?;
    Some((name.trim_end(), count.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_ending_in_a_number_are_counts() {
        assert_eq!(
            parse_count("JSON to MsgPack, 1 KB, gRPC     26108"),
            Some(("JSON to MsgPack, 1 KB, gRPC", 26108.0))
        );
        assert_eq!(parse_count("instructions per repetition, valgrind-3.19.0"), None);
        assert_eq!(parse_count(""), None);
    }
}
