//! `beegate test`: runs a project's process tests on a broker of their own.
//!
//! `project` finds the models and the JSON cases of Camunda Process Test. `suite` isolates each
//! case, `runner` takes its steps to `actions` and `assertions`, and `diagnosis` explains a failure.
//! `command` runs another test runner instead. Both use only the broker's public API.

mod actions;
mod assertions;
mod broker;
mod cases;
mod command;
mod coverage;
mod diagnosis;
mod failure;
mod html;
mod instruction;
mod markup;
mod mocks;
mod observer;
mod project;
mod report;
mod runner;
mod select;
mod suite;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use clap::Args;
use serde_json::json;

use super::dev::CAMUNDA_VERSIONS;
use crate::error::{CallError, execute};
use crate::output::{print, print_json, printable, warn};
use beegate_config::Loader;
use broker::Broker;
use cases::{Case, CaseFile};
use coverage::Coverage;
use project::Project;
use report::{Explained, Outcome};
use suite::Suite;

/// Arguments of `beegate test`.
#[derive(Args, Debug)]
pub struct TestArguments {
    /// Test cases and models, or folders that contain them [default: the working directory].
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,

    /// Runs only the cases whose name contains this text, ignoring case.
    #[arg(long, value_name = "TEXT", conflicts_with = "command")]
    filter: Option<String>,

    /// Keeps running, and runs the cases again when a file changes.
    #[arg(long, conflicts_with = "command")]
    watch: bool,

    /// The Camunda release to behave like; short for `--set broker.camunda_version=VERSION`.
    #[arg(long, value_name = "VERSION", value_parser = CAMUNDA_VERSIONS)]
    pub(crate) camunda: Option<String>,

    /// Writes the results as JUnit XML.
    #[arg(long, value_name = "FILE", conflicts_with = "command")]
    junit: Option<PathBuf>,

    /// Prints the results and the coverage as JSON.
    #[arg(long, conflicts_with = "command")]
    json: bool,

    /// Writes the coverage with the diagrams as one HTML file.
    #[arg(long, value_name = "FILE")]
    coverage: Option<PathBuf>,

    /// Fails if less than this share of all elements, flows and rules is covered.
    #[arg(long, value_name = "PERCENT", value_parser = percentage)]
    min_coverage: Option<f64>,

    /// A test runner to run against the broker instead of the JSON cases, such as `mvn test`.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

fn percentage(text: &str) -> Result<f64, &'static str> {
    let number = text.trim_end_matches('%').parse().ok();
    number.filter(|number| (0.0..=100.0).contains(number)).ok_or("is not a number from 0 to 100")
}

pub(crate) fn run(arguments: &TestArguments, loader: &Loader) -> ExitCode {
    let started = Instant::now();
    if loader.overrides.iter().any(|(key, _)| key == "broker.data") {
        return CallError::Failed("tests purge their broker, so it has no --data".to_owned())
            .report();
    }
    // It stops after the runtime, which has then closed the connections to it.
    let broker = match Broker::start(loader) {
        Ok(broker) => broker,
        Err(error) => return error.report(),
    };
    execute(async {
        if !arguments.command.is_empty() {
            run_command(arguments, &broker).await
        } else if arguments.watch {
            watch(arguments, &broker).await
        } else {
            run_cases(arguments, &broker, started).await
        }
    })
}

async fn run_command(arguments: &TestArguments, broker: &Broker) -> Result<ExitCode, CallError> {
    let project = Project::read(&arguments.paths)?;
    let (code, hits) = command::run(broker, &arguments.command).await?;
    let coverage = hits.coverage(&project.models);
    print(coverage.text());
    let is_covered = finish_coverage(arguments, broker, &coverage).await?;
    Ok(if code == 0 && !is_covered { ExitCode::FAILURE } else { code.into() })
}

async fn watch(arguments: &TestArguments, broker: &Broker) -> Result<ExitCode, CallError> {
    loop {
        let stamps = project::stamps(&arguments.paths);
        match run_cases(arguments, broker, Instant::now()).await {
            Err(error @ CallError::Unreachable { .. }) => return Err(error),
            Err(error) => warn(error),
            Ok(_) => {}
        }
        warn("waiting for changes; press Ctrl-C to stop");
        while project::stamps(&arguments.paths) == stamps {
            tokio::time::sleep(crate::project::watch::INTERVAL).await;
        }
    }
}

async fn run_cases(
    arguments: &TestArguments,
    broker: &Broker,
    started: Instant,
) -> Result<ExitCode, CallError> {
    let project = Project::read(&arguments.paths)?;
    let mut suite = Suite::new(broker, &project);
    let mut outcomes: Vec<Outcome> = Vec::new();
    let mut record = |outcome: Outcome| {
        if !arguments.json {
            if outcomes.last().is_none_or(|last| last.file != outcome.file) {
                print(printable(&outcome.file));
            }
            print(outcome.text());
        }
        outcomes.push(outcome);
    };
    for file in &project.files {
        match &file.cases {
            Ok(cases) => {
                for case in cases.iter().filter(|case| arguments.selects(case)) {
                    record(suite.run(file, case).await?);
                }
            }
            Err(error) => record(unreadable(file, error)),
        }
    }
    if outcomes.is_empty() {
        return Err(CallError::Failed(match &arguments.filter {
            Some(filter) if !project.files.is_empty() => {
                format!("no case has `{filter}` in its name")
            }
            _ => "found no JSON file with `testCases`; for other tests, name their command: \
                  beegate test -- mvn test"
                .to_owned(),
        }));
    }
    let coverage = suite.hits.coverage(&project.models);
    let failed = report::failed(&outcomes);
    let passed = outcomes.len() - failed;
    if arguments.json {
        print_json(
            &json!({"passed": passed, "failed": failed, "cases": outcomes, "coverage": coverage}),
        );
    } else {
        let seconds = started.elapsed().as_secs_f64();
        print(format!("{}\n{passed} passed, {failed} failed in {seconds:.2} s", coverage.text()));
    }
    if let Some(file) = &arguments.junit {
        write(file, &report::junit(&outcomes))?;
    }
    let is_covered = finish_coverage(arguments, broker, &coverage).await?;
    Ok(if failed == 0 && is_covered { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl TestArguments {
    fn selects(&self, case: &Case) -> bool {
        let name = case.name.to_lowercase();
        self.filter.as_ref().is_none_or(|filter| name.contains(&filter.to_lowercase()))
    }
}

fn unreadable(file: &CaseFile, error: &str) -> Outcome {
    Outcome {
        file: file.path.display().to_string(),
        name: "the file cannot be read".to_owned(),
        seconds: 0.0,
        failure: Some(Explained { actual: error.to_owned(), ..Explained::default() }),
    }
}

/// Writes the HTML report, and returns whether the coverage is high enough.
async fn finish_coverage(
    arguments: &TestArguments,
    broker: &Broker,
    coverage: &Coverage<'_>,
) -> Result<bool, CallError> {
    if let Some(file) = &arguments.coverage {
        write(file, &html::render(broker, coverage).await?)?;
    }
    let percent = coverage.percent.unwrap_or_default();
    let missed = arguments.min_coverage.filter(|minimum| percent < *minimum);
    if let Some(minimum) = missed {
        warn(format!("the coverage of {percent:.1}% is below --min-coverage {minimum}"));
    }
    Ok(missed.is_none())
}

fn write(file: &Path, content: &str) -> Result<(), CallError> {
    let created = file.parent().map_or(Ok(()), std::fs::create_dir_all);
    created
        .and_then(|()| std::fs::write(file, content))
        .map_err(|error| CallError::file(file, error))
}
