//! Measures a beegate binary and prints the tables of `docs/development/benchmarks.md`.
//!
//! `cargo xtask bench` runs this with the binary's path as the first argument.

mod chart;
mod go_client;
mod hop;
mod page;
mod plain_gateway;
mod references;
mod run;
mod sections;
mod training;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail, ensure};

use run::Run;
use sections::TABLES;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        ["--hop", options] => hop::run(options),
        [binary, "--train"] => {
            existing(binary.as_ref()).and_then(|binary| training::run(&Run::for_training(binary)))
        }
        [binary, options @ ..] => Options::parse(options).and_then(|o| bench(binary.as_ref(), &o)),
        [] => Err(anyhow::anyhow!("run this with `cargo xtask bench`")),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

#[derive(Debug, Default)]
struct Options<'a> {
    /// Names of tables and sections. None means all.
    selected: Vec<&'a str>,
    compare: Option<&'a Path>,
    turns: Option<usize>,
    smoke: bool,
    write: bool,
}

impl<'a> Options<'a> {
    fn parse(words: &[&'a str]) -> Result<Self> {
        let (mut options, mut words) = (Self::default(), words.iter().copied());
        while let Some(word) = words.next() {
            match word {
                "--smoke" => options.smoke = true,
                "--write" => options.write = true,
                "--compare" => {
                    options.compare =
                        Some(words.next().context("--compare needs a binary")?.as_ref());
                }
                "--turns" => {
                    let turns = words.next().and_then(|n| n.parse().ok()).filter(|&n| n > 0);
                    options.turns = Some(turns.context("--turns needs a positive number")?);
                }
                name if sections::names().contains(&name) => options.selected.push(name),
                other => bail!(
                    "unknown argument `{other}`: expected --compare BINARY, --turns N, --smoke, \
                     --write, or one of {}",
                    sections::names().join(", ")
                ),
            }
        }
        let whole_tables =
            options.selected.iter().all(|&name| TABLES.iter().any(|t| t.name == name));
        ensure!(!options.write || whole_tables, "--write needs whole tables, such as `costs`");
        let unpublished = options.smoke || options.compare.is_some();
        ensure!(!options.write || !unpublished, "--write excludes --smoke and --compare");
        Ok(options)
    }

    fn selects(&self, table: &str, section: &str) -> bool {
        let all = self.selected.is_empty() && self.compare.is_none();
        all || self.selected.contains(&table) || self.selected.contains(&section)
    }
}

fn bench(binary: &Path, options: &Options) -> Result<()> {
    ensure!(options.smoke || !cfg!(debug_assertions), "the load generator must be optimised");
    let run = Run::new(existing(binary)?, options.turns, options.smoke);
    let machine = page::machine(&run.binary)?;
    println!("{machine}");
    let mut blocks = vec![("machine", machine)];
    if let Some(other) = options.compare {
        println!("\n{}", sections::compare::table(&run, &existing(other)?)?);
    }
    for table in &TABLES {
        let mut lines = Vec::new();
        for (name, measure) in table.sections {
            if !options.selects(table.name, name) {
                continue;
            }
            if lines.is_empty() {
                println!("\n{}", table.header);
                lines.push(table.header.to_owned());
            }
            let rows = measure(&run).with_context(|| format!("in section `{name}`"))?;
            println!("{}", rows.join("\n"));
            lines.extend(rows);
        }
        if !lines.is_empty() {
            blocks.push((table.name, lines.join("\n")));
        }
    }
    let polling = blocks.iter().find(|(name, _)| *name == "polling");
    // Drawn in every run, so that a smoke run notices a row that the chart misses.
    let chart = polling.map(|(_, table)| chart::draw(table)).transpose()?;
    if options.smoke {
        // The training, the comparison and the page's markers can break, too.
        training::run(&run)?;
        println!("\n{}", sections::compare::table(&run, &run.binary)?);
        page::updated(&blocks)?;
    }
    if options.write {
        std::fs::write(page::path(), page::updated(&blocks)?)?;
        if let Some(chart) = chart {
            std::fs::write(chart::path(), chart)?;
        }
    }
    Ok(())
}

/// The absolute path, because gateways start in another directory.
fn existing(binary: &Path) -> Result<PathBuf> {
    binary.canonicalize().with_context(|| format!("cannot find {}", binary.display()))
}

#[cfg(test)]
mod tests {
    use super::Options;

    #[test]
    fn a_name_selects_a_table_or_one_of_its_sections() {
        let selects = |words: &[&str]| Options::parse(words).unwrap().selects("costs", "hop");
        assert!(selects(&[]) && selects(&["costs"]) && selects(&["hop", "latency"]));
        assert!(!selects(&["tls"]) && !selects(&["--compare", "other"]));
    }

    #[test]
    fn only_complete_measurements_are_written() {
        assert!(Options::parse(&["--write", "costs", "latency"]).is_ok());
        for words in [["--write", "hop"], ["--write", "--smoke"], ["--turns", "0"], ["hop", "x"]] {
            assert!(Options::parse(&words).is_err(), "{words:?}");
        }
    }
}
