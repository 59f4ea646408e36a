//! The CPU time of a sample of each kind of operation at two sizes, through gRPC, REST and the
//! commands. A new feature adds a row to a [`Scene`], or a scene.

pub mod embedded;
pub mod gateways;
pub mod lookups;

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use xtask::load::usage;

use crate::run::{Run, median, ratios, rounded, spread};

pub const HEADER: &str = "\
| operation | N | CPU time at the smaller N | at the larger | ratio | ideal |
|---|---:|---:|---:|---:|---:|";

/// The ideal ratio of an operation whose work does not depend on N.
const CONSTANT: u8 = 1;
/// That of one whose work is ten times as much.
pub const LINEAR: u8 = 10;

/// Running servers.
trait Servers: Sized {
    /// Something that can be done with them any number of times.
    type Operation: Copy + 'static;

    /// The CPU time of doing it once.
    fn time(&self, run: &Run, operation: Self::Operation) -> Result<Duration>;

    /// Stops them, and checks that they never panicked.
    fn stop(self) -> Result<()>;
}

/// Servers in a state of size N, and the operations that are measured on them.
struct Scene<S: Servers> {
    sizes: [usize; 2],
    start: fn(&Run, usize) -> Result<S>,
    /// Each with its name and its ideal ratio.
    operations: &'static [(&'static str, u8, S::Operation)],
}

/// Starts each scene at both sizes, and measures its operations in alternating turns.
fn rows<S: Servers>(run: &Run, scenes: &[Scene<S>]) -> Result<Vec<String>> {
    let mut rows = Vec::new();
    for scene in scenes {
        let [small, large] = scene.sizes.map(|size| run.count(size));
        let mut sides = [(scene.start)(run, small)?, (scene.start)(run, large)?];
        for &(name, ideal, operation) in scene.operations {
            let turns = run.alternate(3, &mut sides, |servers| {
                Ok(servers.time(run, operation)?.as_secs_f64() * 1e6)
            });
            let turns = turns.with_context(|| format!("in row `{name}`"))?;
            rows.push(row(name, [small, large], turns, ideal));
        }
        sides.into_iter().try_for_each(S::stop)?;
    }
    Ok(rows)
}

/// A line of the table, from the microseconds of each turn at both sizes.
pub fn row(name: &str, [small, large]: [usize; 2], turns: [Vec<f64>; 2], ideal: u8) -> String {
    let ratio = spread(&ratios(&turns[1], &turns[0]));
    let times = turns.map(|turns| with_unit(median(&turns))).join(" | ");
    format!("| {name} | {small}; {large} | {times} | {ratio} | {ideal} |")
}

fn with_unit(micros: f64) -> String {
    if micros < 1e3 {
        format!("{} µs", rounded(micros))
    } else {
        format!("{} ms", rounded(micros / 1e3))
    }
}

/// The CPU time of `work`, in a server and in the commands that it runs. It is repeated, because
/// only a coarse clock includes threads and processes that end. `settle` waits for deferred work.
fn time_repeated(
    run: &Run,
    server: u32,
    mut work: impl FnMut() -> Result<()>,
    settle: impl FnOnce() -> Result<()>,
) -> Result<Duration> {
    let used = || anyhow::Ok(usage::coarse_cpu_time(server)? + usage::cpu_time_of_children()?);
    let before = used()?;
    let end = Instant::now() + run.seconds(0.5);
    let mut repeats = 0;
    while repeats == 0 || Instant::now() < end {
        work()?;
        repeats += 1;
    }
    settle()?;
    Ok((used()? - before) / repeats)
}

/// Runs a command of the binary, and checks that it succeeds and prints `expected`.
fn command(run: &Run, arguments: &[&str], expected: &str) -> Result<()> {
    let mut command = Command::new(&run.binary);
    // Neither the user's variables nor the repository's config.toml must apply.
    command.args(arguments).env_clear().current_dir(std::env::temp_dir());
    let output = command.output()?;
    let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(output.status.success(), "the command ended with {}: {printed}", output.status);
    ensure!(printed.contains(expected), "the command did not print `{expected}`: {printed}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    /// Servers whose operations take N to some power of microseconds.
    struct Powers(u64);

    impl Servers for Powers {
        type Operation = u32;

        fn time(&self, _: &Run, power: u32) -> Result<Duration> {
            Ok(Duration::from_micros(self.0.checked_pow(power).context("too slow")?))
        }

        fn stop(self) -> Result<()> {
            Ok(())
        }
    }

    fn measure(operations: &'static [(&'static str, u8, u32)]) -> Result<Vec<String>> {
        let start = |_: &Run, size| Ok(Powers(size as u64));
        rows(
            &Run::new(PathBuf::new(), None, false),
            &[Scene { sizes: [20, 200], start, operations }],
        )
    }

    #[test]
    fn a_ratio_above_the_ideal_is_reported_and_is_no_error() {
        let expected = "| square | 20; 200 | 400 µs | 40.0 ms | 100 (100–100) | 10 |";
        assert_eq!(measure(&[("square", LINEAR, 2)]).unwrap(), [expected]);
    }

    #[test]
    fn a_failed_operation_is_an_error_that_names_its_row() {
        let error = measure(&[("endless", CONSTANT, 99)]).unwrap_err();
        assert_eq!(format!("{error:#}"), "in row `endless`: too slow");
    }
}
