//! Validates exported spans against the official OpenTelemetry messages, and follows a trace from
//! a creation to its worker with the OpenTelemetry SDK and the Collector's receiver.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::libraries::{attempt, require_program};
use super::tours::{Target, Tours, environment, point, script};
use crate::gateway::{Backend, Gateway};
use crate::{cache, ports, run, skipped};

const COLLECTOR: &str = "tests/interop/otel-collector";

/// Starts a gateway that exports spans to the script, which also makes the traced calls.
pub fn check(tours: &Tours, binary: &Path) -> Result<()> {
    let port = ports::free(1)?.into_iter().sum::<u16>();
    let endpoint = format!("tracing.otlp_endpoint=http://127.0.0.1:{port}");
    let log = cache()?.join("interop-traces.log");
    let gateway = Gateway::start(binary, Backend::Embedded, &[&endpoint], log)?;
    let mut script = tours.script("traces/otlp_check.py");
    point(&mut script, &Target::beegate(&gateway));
    run(script.env("TEST_OTLP_PORT", port.to_string()))?;
    gateway.stop()?;
    job_traces(binary)
}

fn job_traces(binary: &Path) -> Result<()> {
    if skipped(require_program("go", "version"))? {
        return Ok(());
    }
    let collector = cache()?.join("otel-collector");
    attempt(|| {
        let mut build = Command::new("go");
        build.env("CGO_ENABLED", "0").args(["build", "-C", COLLECTOR, "-mod=readonly", "-o"]);
        run(build.arg(&collector).arg("."))
    })?;
    let python = environment("traces-venv", "traces-requirements.txt")?.join("python");
    let mut test = script(&python, "traces/job_traces.py");
    run(test.env("TEST_BINARY", binary).env("TEST_COLLECTOR", collector))
}
