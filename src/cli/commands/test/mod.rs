//! `beegate test`: runs a project's process tests on a broker of their own.
//!
//! `project` finds the models and the JSON cases of Camunda Process Test, and `plan` chooses a case's
//! models. `suite` isolates each case, and `runner` takes its steps to `actions` and `assertions`.
//! `diagnosis` explains a failure, and `warnings` questions a pass. `command` runs another test
//! runner instead. Both use only the broker's public API.

mod actions;
mod assertions;
mod broker;
mod cases;
mod command;
mod coverage;
mod diagnosis;
mod environment;
mod exclusions;
mod failure;
mod html;
mod instruction;
mod listeners;
mod markup;
mod mocks;
mod observer;
mod plan;
mod project;
mod report;
mod runner;
mod select;
mod suite;
mod warnings;
mod workers;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;

use super::dev::CAMUNDA_VERSIONS;
use crate::error::{CallError, execute, optional};
use crate::output::hints::duration_option;
use crate::output::{print, print_json, printable, warn};
use crate::project::releases::{Releases, print_source};
use beegate_config::Loader;
use beegate_runtime::os::NULL_DEVICE;
use broker::Broker;
use cases::Case;
use coverage::Coverage;
use exclusions::Exclusions;
use project::Project;
use report::{Explained, Outcome};
use suite::Suite;
use workers::Workers;

const STRICT: &str = "--strict allows no warnings";
const NO_CREDENTIALS: &str = "beegate test needs a broker without authentication; leave out \
    `authentication.mode` and `broker.authorizations`";

/// Arguments of `beegate test`.
#[derive(Args, Debug)]
pub struct TestArguments {
    /// Test cases and models, or folders that contain them.
    #[arg(value_name = "PATH", default_value = ".")]
    paths: Vec<PathBuf>,

    /// Runs only the cases whose name contains this text, ignoring case.
    #[arg(long, value_name = "TEXT", conflicts_with = "command")]
    filter: Option<String>,

    /// Keeps running, and runs the cases again when a file changes.
    #[arg(long, conflicts_with = "command")]
    watch: bool,

    /// Fails on warnings, such as an unused mock or a case without assertions.
    #[arg(long)]
    strict: bool,

    /// A shell command that runs job workers beside the cases. Can be repeated.
    #[arg(long, value_name = "COMMAND", conflicts_with = "command")]
    worker: Vec<String>,

    /// How long a worker may take to start, and how long a step is repeated beside workers.
    #[arg(long, value_name = "DURATION", value_parser = duration_option, default_value = "60s")]
    worker_timeout: Duration,

    /// Leaves models out of the coverage, and prefers others with their ids, by their path or a
    /// pattern as in .gitignore. Can be repeated.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,

    /// Hides the global option, which is refused.
    #[arg(long, global = true, hide = true)]
    data: Option<String>,

    /// The Camunda release to behave like; short for `--set broker.camunda_version=VERSION`.
    #[arg(long, value_name = "VERSION", value_parser = CAMUNDA_VERSIONS)]
    pub(crate) camunda: Option<String>,

    /// Lets the searches of a COMMAND lag; short for `--set broker.search_lag=DURATION`.
    #[arg(long, value_name = "DURATION")]
    pub(crate) search_lag: Option<String>,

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
    // The broker stops after the runtime, which has then closed the connections to it.
    let (broker, project) = match start(arguments, loader) {
        Ok(both) => both,
        Err(error) => return error.report(),
    };
    execute(async {
        if !arguments.command.is_empty() {
            return run_command(arguments, &broker, &project).await;
        }
        if broker.needs_credentials().await {
            return Err(CallError::Failed(NO_CREDENTIALS.to_owned()));
        }
        let mut workers = None;
        if !arguments.worker.is_empty() {
            workers =
                Some(Workers::start(&broker, &arguments.worker, arguments.worker_timeout).await?);
        }
        if arguments.watch {
            watch(arguments, &broker, project.searched, workers).await
        } else {
            run_cases(arguments, &broker, &project, workers.as_mut(), started).await
        }
    })
}

/// Reads the project, and starts a broker of its release.
fn start(arguments: &TestArguments, loader: &Loader) -> Result<(Broker, Project), CallError> {
    let project = arguments.project()?;
    let mut loader = loader.clone();
    if loader.file.is_none() {
        let release = Releases::new(&loader).common(project.own_files(), &arguments.paths);
        let release = release.map_err(|error| CallError::Failed(error.to_string()))?;
        print_source(&release, arguments.json);
        loader.overrides.extend(release.settings);
        // The broker would look in the working directory, which may be another project's.
        loader.file = Some(NULL_DEVICE.into());
    }
    // The assertions of JSON cases read the searches once, and trust them.
    let may_lag = !arguments.command.is_empty();
    Ok((Broker::start(&loader, may_lag)?, project))
}

async fn run_command(
    arguments: &TestArguments,
    broker: &Broker,
    project: &Project,
) -> Result<ExitCode, CallError> {
    let (code, observer) = command::run(broker, project, &arguments.command).await?;
    let lag = broker.search_lag.as_ref().map(|lag| format!("with searches that {lag}"));
    if broker.needs_credentials().await {
        lag.into_iter().for_each(|lag| print(format!("tested {lag}")));
        warn(format!("no coverage and no check of the models: {NO_CREDENTIALS}"));
        observer.warnings.iter().for_each(|warning| warn(format!("warning: {warning}")));
        let needs_coverage = arguments.min_coverage.is_some_and(|minimum| minimum > 0.0);
        let fails = needs_coverage || (arguments.strict && !observer.warnings.is_empty());
        return Ok(if code == 0 && fails { ExitCode::FAILURE } else { code.into() });
    }
    let coverage = observer.hits.coverage();
    print(coverage.text());
    let lag = lag.map_or_default(|lag| format!(", {lag}"));
    print(format!("tested for Camunda {}{lag}", broker.release().await?));
    if project.models.is_empty() {
        warn(format!(
            "no coverage: no model is in {}; name their folder before `--`",
            project.places()
        ));
    }
    let mut warnings = &observer.warnings | &observer.hits.warnings;
    let checked = Suite::new(broker, project, None).check_models().await;
    warnings.extend(optional(checked, "cannot check the models").into_iter().flatten());
    warnings.iter().for_each(|warning| warn(format!("warning: {warning}")));
    let is_covered = finish_coverage(arguments, broker, &coverage).await?;
    let fails = !is_covered || (arguments.strict && !warnings.is_empty());
    Ok(if code == 0 && fails { ExitCode::FAILURE } else { code.into() })
}

async fn watch(
    arguments: &TestArguments,
    broker: &Broker,
    mut paths: Vec<PathBuf>,
    mut workers: Option<Workers>,
) -> Result<ExitCode, CallError> {
    loop {
        let stamps = project::stamps(&paths);
        let run = async {
            let project = arguments.project()?;
            paths.clone_from(&project.searched);
            run_cases(arguments, broker, &project, workers.as_mut(), Instant::now()).await
        };
        match run.await {
            Err(error @ CallError::Unreachable { .. }) => return Err(error),
            Err(error) => warn(error),
            Ok(_) => {}
        }
        warn("waiting for changes; press Ctrl-C to stop");
        while project::stamps(&paths) == stamps {
            tokio::time::sleep(crate::project::watch::INTERVAL).await;
        }
    }
}

async fn run_cases(
    arguments: &TestArguments,
    broker: &Broker,
    project: &Project,
    workers: Option<&mut Workers>,
    started: Instant,
) -> Result<ExitCode, CallError> {
    let mut suite = Suite::new(broker, project, workers);
    let mut outcomes = Vec::<Outcome>::new();
    let mut warnings = Vec::new();
    let mut record = |mut outcome: Outcome| {
        if arguments.strict && !outcome.warnings.is_empty() {
            outcome.failure.get_or_insert_with(|| Explained::error(STRICT.to_owned()));
        }
        if !arguments.json {
            if outcomes.last().is_none_or(|last| last.file != outcome.file) {
                print(printable(&outcome.file));
            }
            print(outcome.text());
        }
        outcomes.push(outcome);
    };
    for file in &project.files {
        let name = file.path.display().to_string();
        match &file.cases {
            Ok(cases) if cases.is_empty() => warnings.push(format!("{name} has no case")),
            Ok(cases) => {
                for case in cases.iter().filter(|case| arguments.selects(case)) {
                    record(suite.run(file, case).await?);
                }
            }
            Err(error) => {
                let error = format!("{error}; if it holds no cases, --exclude it");
                record(Outcome::error(name, "the file cannot be read", error));
            }
        }
    }
    warnings.extend(&suite.check_models().await? | &suite.hits.warnings);
    warnings.extend(suite.unused_files());
    if arguments.strict && !warnings.is_empty() {
        record(Outcome::error("project".to_owned(), "its files", STRICT.to_owned()));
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
    let coverage = suite.hits.coverage();
    let failed = report::failed(&outcomes);
    let passed = outcomes.len() - failed;
    let count = warnings.len() + outcomes.iter().flat_map(|outcome| &outcome.warnings).count();
    let release = broker.release().await?.to_string();
    if arguments.json {
        print_json(&json!({
            "passed": passed, "failed": failed, "warnings": count, "camundaVersion": release,
            "cases": outcomes, "projectWarnings": warnings, "coverage": coverage,
        }));
    } else {
        let count = match count {
            0 => String::new(),
            1 => ", 1 warning".to_owned(),
            count => format!(", {count} warnings"),
        };
        let seconds = started.elapsed().as_secs_f64();
        print(report::warning_lines(&warnings) + &coverage.text());
        print(format!(
            "\n{passed} passed, {failed} failed{count} in {seconds:.2} s, for Camunda {release}"
        ));
        if let Some(lag) = &broker.search_lag {
            print(format!("searches {lag} only for a command after `--`, not for JSON cases"));
        }
    }
    if let Some(file) = &arguments.junit {
        write(file, &report::junit(&outcomes, &warnings))?;
    }
    let is_covered = finish_coverage(arguments, broker, &coverage).await?;
    Ok(if failed == 0 && is_covered { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl TestArguments {
    fn project(&self) -> Result<Project, CallError> {
        let first = &self.paths[0];
        if self.command.is_empty() && first.extension().is_none() && !first.exists() {
            let cause = "there is no such folder; a command follows `--`: beegate test -- mvn test";
            return Err(CallError::file(first, cause));
        }
        Project::read(&self.paths, &Exclusions::new(&self.exclude)?)
    }

    fn selects(&self, case: &Case) -> bool {
        let name = case.name.to_lowercase();
        self.filter.as_ref().is_none_or(|filter| name.contains(&filter.to_lowercase()))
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
