//! Validates exported spans against the official OpenTelemetry messages.

use std::path::Path;

use anyhow::Result;

use super::tours::{Target, Tours, point};
use crate::gateway::{Backend, Gateway};
use crate::{cache, ports, run};

/// Starts a gateway that exports spans to the script, which also makes the traced calls.
pub fn check(tours: &Tours, binary: &Path) -> Result<()> {
    let port = ports::free(1)?.into_iter().sum::<u16>();
    let endpoint = format!("tracing.otlp_endpoint=http://127.0.0.1:{port}");
    let log = cache()?.join("interop-traces.log");
    let gateway = Gateway::start(binary, Backend::Embedded, &[&endpoint], log)?;
    let mut script = tours.script("otlp_check.py");
    point(&mut script, &Target::beegate(&gateway));
    run(script.env("BEEGATE_OTLP_PORT", port.to_string()))?;
    gateway.stop()?;
    Ok(())
}
