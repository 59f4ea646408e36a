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

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use clap::builder::PossibleValuesParser;
use xtask::bench_options::Options;

use run::Run;
use sections::{TABLES, Table};

/// The tables that compare beegate with itself at two sizes, or measure no time.
const WITH_ANY_CLIENTS: [&str; 2] = ["sizes", "idle-connections"];

/// Measures a beegate binary. Run this with `cargo xtask bench`.
#[derive(Parser)]
#[command(mut_arg("sections", |it| it.value_parser(PossibleValuesParser::new(sections::names()))))]
struct Arguments {
    /// The binary to measure.
    #[arg(required_unless_present = "hop")]
    binary: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
    /// Give an instrumented binary the work that its profile should reflect.
    #[arg(long)]
    train: bool,
    /// Serve as the bare hop, with these options in JSON.
    #[arg(long, exclusive = true, hide = true)]
    hop: Option<String>,
}

fn main() -> ExitCode {
    let Arguments { binary, options, train, hop } = Arguments::parse();
    let binary = binary.unwrap_or_default();
    let done = match hop {
        Some(options) => hop::run(&options),
        None if train => existing(&binary).and_then(|it| training::run(&Run::for_training(it))),
        None => bench(&binary, &options),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn selects(options: &Options, table: &str, section: &str) -> bool {
    let all = options.sections.is_empty() && options.compare.is_none();
    all || options.sections.iter().any(|name| name == table || name == section)
}

fn check_complete(options: &Options) -> Result<()> {
    let whole_tables = options.sections.iter().all(|name| TABLES.iter().any(|t| t.name == name));
    ensure!(!options.write || whole_tables, "--write needs whole tables, such as `costs`");
    Ok(())
}

/// Whether a selected figure depends on the speed of this program's clients.
fn needs_fast_clients(options: &Options) -> bool {
    let is_selected =
        |table: &Table| table.sections.iter().any(|it| selects(options, table.name, it.0));
    let mut others = TABLES.iter().filter(|table| !WITH_ANY_CLIENTS.contains(&table.name));
    !options.smoke && (options.compare.is_some() || others.any(is_selected))
}

fn bench(binary: &Path, options: &Options) -> Result<()> {
    check_complete(options)?;
    let is_too_slow = cfg!(debug_assertions) && needs_fast_clients(options);
    ensure!(!is_too_slow, "the load generator must be optimised");
    let run = Run::new(existing(binary)?, options.turns.map(usize::from), options.smoke);
    let machine = page::machine(&run.binary)?;
    println!("{machine}");
    let mut blocks = vec![("machine", machine)];
    if let Some(other) = &options.compare {
        println!("\n{}", sections::compare::table(&run, &existing(other)?)?);
    }
    for table in &TABLES {
        let mut lines = Vec::new();
        for (name, measure) in table.sections {
            if !selects(options, table.name, name) {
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
    // Drawn in every run, so that a smoke run notices a row that the chart misses.
    let mut chart = None;
    if let Some((_, table)) = blocks.iter_mut().find(|(name, _)| *name == "polling") {
        chart = Some(chart::draw(table)?);
        *table = chart::excerpt(table)?;
    }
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
    use super::*;

    fn parse(words: &[&str]) -> Result<Options> {
        let options = Arguments::try_parse_from([&["bench", "binary"], words].concat())?.options;
        check_complete(&options).map(|()| options)
    }

    #[test]
    fn a_name_selects_a_table_or_one_of_its_sections() {
        let selects = |words: &[&str]| selects(&parse(words).unwrap(), "costs", "hop");
        assert!(selects(&[]) && selects(&["costs"]) && selects(&["hop", "latency"]));
        assert!(!selects(&["tls"]) && !selects(&["--compare", "other"]));
    }

    #[test]
    fn only_some_tables_can_do_without_an_optimised_build() {
        let needs = |words: &[&str]| needs_fast_clients(&parse(words).unwrap());
        assert!(needs(&[]) && needs(&["sizes", "hop"]) && needs(&["sizes", "--compare", "other"]));
        assert!(!needs(&["sizes", "growth"]) && !needs(&["fleets"]) && !needs(&["--smoke"]));
    }

    #[test]
    fn only_complete_measurements_are_written() {
        assert!(parse(&["--write", "costs", "latency"]).is_ok());
        for words in [["--write", "hop"], ["--write", "--smoke"], ["--turns", "0"], ["hop", "x"]] {
            assert!(parse(&words).is_err(), "{words:?}");
        }
    }
}
