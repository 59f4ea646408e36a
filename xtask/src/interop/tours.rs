//! Tours: programs that exercise a gateway through a client library, with any brokers behind it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};

use super::licences;
use crate::gateway::{Gateway, target_folder};
use crate::{cache, cargo, root, run};

const PYTHON_FOLDER: &str = "tests/interop/python";
/// The checks of schemathesis. It does not check that invalid input is rejected, because 8.6
/// coerces much of it.
const SCHEMA_CHECKS: &str = "no_server_error,answers_at_once,status_code_conformance,\
    content_type_conformance,response_headers_conformance,response_schema_conformance";

/// Features that the embedded broker lacks; the library tours check that they are rejected with a
/// clear message. Possible entries: `decision`, `form`, `signal`, `user_task` (each a file that the
/// tours deploy), `modification`, `migration`.
const EMBEDDED_LACKS: &str = "";

/// The addresses that a tour uses. An empty one is not available.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// host:port of gRPC.
    pub grpc: String,
    /// URL of REST.
    pub rest: String,
    /// URL of beegate's health and metrics.
    pub monitoring: String,
    /// URL of beegate's admin endpoints.
    pub admin: String,
    /// URL of the admin endpoints of the embedded broker, which exposes its internal state.
    pub embedded: String,
}

impl Target {
    /// The addresses of a beegate gateway.
    pub fn beegate(gateway: &Gateway) -> Self {
        Self {
            grpc: format!("127.0.0.1:{}", gateway.grpc),
            rest: url(gateway.rest),
            monitoring: url(gateway.monitoring),
            admin: url(gateway.admin),
            embedded: String::new(),
        }
    }
}

/// A port on loopback as a URL.
pub fn url(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

/// The installed clients.
pub struct Tours {
    python: PathBuf,
    rust_client: PathBuf,
}

impl Tours {
    /// Installs the clients into the cache if necessary.
    pub fn prepare() -> Result<Self> {
        Ok(Self { python: python()?, rust_client: rust_program("beegate-interop-zeebe-rs")? })
    }

    /// Runs every tour.
    pub fn run(&self, target: &Target) -> Result<()> {
        with(&mut self.script("clients/tour.py"), target)?;
        with(&mut self.script("clients/rest_tour.py"), target)?;
        with(&mut Command::new(&self.rust_client), target)
    }

    /// Runs every BPMN element that the embedded broker supports.
    pub fn elements(&self, target: &Target) -> Result<()> {
        with(&mut self.script("clients/elements_tour.py"), target)
    }

    /// Replays the recorded exchanges of a suite against the only gateway of a broker.
    pub fn replay(&self, target: &Target, suite: &str) -> Result<()> {
        with(self.script("recorded/replay.py").env("TEST_REPLAY_SUITE", suite), target)
    }

    /// Checks what clients see when brokers are overloaded, or when the broker process `lost` dies.
    pub fn hard_times(&self, target: &Target, lost: Option<u32>) -> Result<()> {
        let mut script = self.script("recorded/hard_times.py");
        script
            .env("TEST_HARD_TIMES", if lost.is_some() { "lost" } else { "overload" })
            .env("TEST_HARD_TIMES_BROKER", lost.map_or(String::new(), |pid| pid.to_string()));
        with(&mut script, target)
    }

    /// Sends valid and invalid requests for every operation of the OpenAPI document, with a fixed
    /// seed. The gateway must be the only one in its cluster.
    pub fn schema(&self, target: &Target) -> Result<()> {
        let bin = environment("schemathesis-venv", "schemathesis-requirements.txt")?;
        // The filters of the searches are so large that covering them would take many minutes.
        // `contract` sends each of their properties.
        let commands = ["--exclude-tag", "searches", "--phases", "examples,coverage,fuzzing"];
        Self::fuzz(&bin, target, &commands, "30")?;
        Self::fuzz(&bin, target, &["--include-tag", "searches", "--phases", "fuzzing"], "5")
    }

    fn fuzz(bin: &Path, target: &Target, selection: &[&str], examples: &str) -> Result<()> {
        run(Command::new(bin.join("schemathesis"))
            // It writes its findings into the working directory.
            .current_dir(cache()?)
            .env("PYTHONPATH", root().join(PYTHON_FOLDER).join("clients"))
            .env("SCHEMATHESIS_HOOKS", "schema_hooks")
            .arg("run")
            .arg(format!("{}/v2/openapi.json", target.rest))
            .args(selection)
            .args(["--checks", SCHEMA_CHECKS, "--max-examples", examples, "--seed", "1"])
            .args(["--request-timeout", "20", "--continue-on-failure", "--no-color"])
            .args(["--generation-database", "none", "--warnings", "off"]))
    }

    /// A command that runs a script of `tests/interop/python`.
    pub fn script(&self, name: &str) -> Command {
        script(&self.python, name)
    }
}

/// A command that runs a script of `tests/interop/python` with this Python.
pub fn script(python: &Path, name: &str) -> Command {
    let mut command = interpreter(python);
    command.arg(format!("{PYTHON_FOLDER}/{name}"));
    command
}

/// This Python, with the modules that all suites share on its path.
pub fn interpreter(python: &Path) -> Command {
    let mut command = Command::new(python);
    command.env("PYTHONPATH", root().join(PYTHON_FOLDER));
    command
}

fn with(command: &mut Command, target: &Target) -> Result<()> {
    point(command, target);
    run(command)
}

/// Passes the target's addresses to a tour.
pub fn point(command: &mut Command, target: &Target) {
    command
        .env("TEST_TOUR_GRPC", &target.grpc)
        .env("TEST_TOUR_REST", &target.rest)
        .env("TEST_TOUR_MONITORING", &target.monitoring)
        .env("TEST_TOUR_ADMIN", &target.admin)
        .env("TEST_TOUR_EMBEDDED", &target.embedded)
        .env("TEST_TOUR_LACKS", if target.embedded.is_empty() { "" } else { EMBEDDED_LACKS });
}

/// A Python with pyzeebe.
pub fn python() -> Result<PathBuf> {
    Ok(environment("venv", "requirements.txt")?.join("python"))
}

/// Installs a requirements file into a cached virtual environment and returns its `bin` directory.
pub fn environment(name: &str, requirements: &str) -> Result<PathBuf> {
    let requirements = root().join(PYTHON_FOLDER).join(requirements);
    xtask::virtual_environment(name, &requirements, |bin| {
        licences::check_python(&bin.join("python"))
    })
}

/// Builds the zeebe-rs tour and the Rust SDK's program together, so that they share their
/// dependencies, and returns the one with this name.
pub fn rust_program(name: &str) -> Result<PathBuf> {
    if Command::new("protoc").arg("--version").output().is_err() {
        bail!("the interop suite builds zeebe-rs, which needs protoc; beegate itself does not");
    }
    let target = target_folder();
    let manifest = Path::new("tests/interop/rust-client/Cargo.toml");
    run(cargo()
        .args(["build", "--locked", "--workspace", "--manifest-path"])
        .arg(manifest)
        .arg("--target-dir")
        .arg(&target))?;
    Ok(target.join("debug").join(name))
}
