//! Runs the JSON cases of `beegate test` through the Java library: for its verdicts, which are the
//! reference, and to compare the time that both need.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::libraries::{attempt, java_and_maven, maven, require_program};
use super::licences;
use crate::gateway::{Backend, Gateway};
use crate::{cache, java, root, run, skipped};

const FOLDER: &str = "tests/interop/process-test/json";
const MODELS: [&str; 3] = ["order.bpmn", "small.bpmn", "fee.dmn"];
/// How often `beegate test` is timed. The median counts.
const TURNS: usize = 5;
/// How much longer a project of ten times the size may take.
const GROWTH_MAX: f64 = 13.0;

/// Checks the library's verdicts. It runs under `beegate test --`, whose coverage must outlast the
/// library's purges.
pub fn check(binary: &Path) -> Result<()> {
    if java_and_maven()?.is_none() {
        return Ok(());
    }
    let mut suite = prepare()?;
    suite.arg("test");
    let report = output()?.join("coverage.html").display().to_string();
    run(&mut wrapped(binary, &["--min-coverage", "90", "--coverage", &report], &suite)?)?;
    check_report(&report)?;
    println!("json-cases passed");
    Ok(())
}

/// Opens the coverage report in a browser, which must draw its diagrams and tables.
fn check_report(file: &str) -> Result<()> {
    if skipped(require_program("chromium", "--version"))? {
        return Ok(());
    }
    let profile = tempfile::tempdir()?;
    let mut browser = Command::new("chromium");
    browser.args(["--headless", "--no-sandbox", "--host-resolver-rules=MAP * ~NOTFOUND"]);
    browser.arg(format!("--user-data-dir={}", profile.path().display()));
    let page = xtask::output(browser.args(["--dump-dom", &format!("file://{file}")]))?;
    for part in [r#"data-id="charge""#, r#"<tr class="unmatched">"#, "first → resumed"] {
        ensure!(page.contains(part), "{file} does not show {part}");
    }
    Ok(())
}

/// `beegate test OPTIONS CASES -- COMMAND`.
fn wrapped(binary: &Path, options: &[&str], command: &Command) -> Result<Command> {
    let mut test = Command::new(binary.canonicalize()?);
    test.arg("test").args(options).arg(cases());
    test.arg("--").arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => test.env(name, value),
            None => test.env_remove(name),
        };
    }
    Ok(test)
}

/// Prints the table of docs/development/benchmarks.md.
pub fn benchmark(binary: &Path) -> Result<()> {
    java_and_maven()?.context("the benchmark needs Java and Maven")?;
    let file: Value = serde_json::from_slice(&fs::read(cases().join("passing.json"))?)?;
    let passing = file["testCases"].as_array().context("a file without cases")?;
    let count = passing.len();
    let library = library_seconds(binary)?;
    let [own, hundred, thousand] = [count, 100, 1000].map(|count| seconds(binary, passing, count));
    let own = own?;
    let hundred = hundred?;
    let thousand = thousand?;
    println!("| cases | run by | time | ratio |\n|---:|---|---:|---|");
    println!("| {count} | the Java library | {library:.2} s | |");
    println!("| {count} | `beegate test` | {own:.2} s | 1/{:.0} of the library |", library / own);
    println!("| 100 | `beegate test` | {hundred:.2} s | |");
    println!(
        "| 1,000 | `beegate test` | {thousand:.2} s | {:.1} times 100 cases |",
        thousand / hundred
    );
    let few = modules_seconds(binary, 30)?;
    let many = modules_seconds(binary, 300)?;
    let ratio = many / few;
    println!("| 30, each with a model | `beegate test` | {few:.2} s | |");
    println!("| 300, each with a model | `beegate test` | {many:.2} s | {ratio:.1} times 30 |");
    ensure!(ratio <= GROWTH_MAX, "ten times the project takes over {GROWTH_MAX} times as long");
    Ok(())
}

/// The time that Surefire reports for the class, so without the start of Maven, Java and the broker.
fn library_seconds(binary: &Path) -> Result<f64> {
    let mut suite = prepare()?;
    let settings = ["broker.partitions=1", "rest.keys=string"];
    let log = cache()?.join("json-cases.log");
    let gateway = Gateway::start(binary, Backend::Embedded, &settings, log)?;
    suite.env("CAMUNDA_PROCESSTEST_RUNTIMEMODE", "remote");
    for (name, port) in [
        ("CLIENT_GRPCADDRESS", gateway.grpc),
        ("CLIENT_RESTADDRESS", gateway.rest),
        ("CAMUNDAMONITORINGAPIADDRESS", gateway.monitoring),
    ] {
        suite.env(format!("CAMUNDA_PROCESSTEST_REMOTE_{name}"), format!("http://127.0.0.1:{port}"));
    }
    run(suite.args(["-Dtest=Benchmark", "test"]))?;
    gateway.stop()?;
    let report =
        fs::read_to_string(output()?.join("surefire-reports/TEST-beegate.json.Benchmark.xml"))?;
    let report = roxmltree::Document::parse(&report)?;
    Ok(report.root_element().attribute("time").context("a report without a time")?.parse()?)
}

/// The time of the whole command for this many cases.
fn seconds(binary: &Path, passing: &[Value], count: usize) -> Result<f64> {
    let project = tempfile::tempdir()?;
    for model in MODELS {
        fs::copy(cases().join(model), project.path().join(model))?;
    }
    let repeated = Vec::from_iter(passing.iter().cycle().take(count));
    fs::write(project.path().join("cases.json"), json!({"testCases": repeated}).to_string())?;
    median_seconds(binary, project.path())
}

/// The time for this many modules, each with a model and a case of its own.
fn modules_seconds(binary: &Path, count: usize) -> Result<f64> {
    let project = tempfile::tempdir()?;
    fs::copy(cases().join("fee.dmn"), project.path().join("fee.dmn"))?;
    for name in ["order.bpmn", "recorded.json"] {
        let text = fs::read_to_string(cases().join(name))?;
        for module in 0..count {
            let own =
                |text: &str, id| text.replace(&format!("\"{id}\""), &format!("\"{id}{module}\""));
            let file = project.path().join(format!("{module}-{name}"));
            fs::write(file, own(&own(&text, "order"), "shipping"))?;
        }
    }
    median_seconds(binary, project.path())
}

fn median_seconds(binary: &Path, project: &Path) -> Result<f64> {
    let mut times = Vec::new();
    for _ in 0..TURNS {
        let started = Instant::now();
        let status =
            Command::new(binary).arg("test").arg(project).stdout(Stdio::null()).status()?;
        times.push(started.elapsed());
        ensure!(status.success(), "`beegate test` exited with {status}");
    }
    times.sort();
    Ok(times[TURNS / 2].as_secs_f64())
}

/// Downloads and compiles the suite, and returns Maven's command without a goal.
fn prepare() -> Result<Command> {
    let output = output()?;
    let java = java::home()?;
    let maven = || {
        let mut maven = maven(FOLDER, &java);
        maven.arg(format!("-Doutput.folder={}", output.display()));
        maven
    };
    attempt(|| licences::check_maven(maven(), &output))?;
    // Downloads are retried, tests are not.
    attempt(|| run(maven().arg("test-compile")))?;
    Ok(maven())
}

fn cases() -> PathBuf {
    root().join(FOLDER).join("cases")
}

fn output() -> Result<PathBuf> {
    Ok(cache()?.join("json-cases"))
}
