//! The API contract: every operation of the newest SDKs and every MCP tool, against `beegate dev`.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::tours::{rust_program, script};
use crate::run;

/// Requires credentials. The suite never sends any, so the password does not matter.
const GUARDED: [&str; 2] = [
    "authentication.mode=basic",
    r#"authentication.users=[{name = "demo", password_hash = "$pbkdf2-sha256$i=600000$MG9i7UAPPfLXCVF1WU7k0Q$wbaSRXv2lcEvKhmW7KRiQlY/lY/pTILws2hkj+AAdxg"}]"#,
];

/// Runs the scenario with each SDK, and the MCP client. `python` has the Python SDK, and `node` is
/// the directory with the Node libraries.
pub fn check(binary: &Path, python: &Path, node: Option<&Path>) -> Result<()> {
    let guarded = Dev::start(binary, &GUARDED)?;
    let scenario = |other_sdk: Option<(&str, &Path)>| {
        let fresh = Dev::start(binary, &[r#"broker.secrets=["MAIL=stamp"]"#])?;
        let mut command = script(python, "contract");
        command.env("PYTHONDONTWRITEBYTECODE", "1").args([&fresh.rest, &guarded.rest]);
        if let Some((name, program)) = other_sdk {
            command.arg(name).arg(program);
        }
        run(&mut command)?;
        fresh.stop()
    };
    scenario(None)?;
    let models = rust_program("beegate-interop-rust-sdk")?;
    scenario(Some(("Rust", &models)))?;
    scenario(Some(("Go", &models)))?;
    if let Some(node) = node {
        scenario(Some(("TypeScript", &node.join("contract.js"))))?;
        for version in [None, Some("2026-07-28")] {
            let fresh = Dev::start(binary, &[])?;
            let mut client = Command::new("node");
            client.arg(node.join("mcp.js")).args(version);
            run(client.env("TEST_TOUR_REST", &fresh.rest))?;
            fresh.stop()?;
        }
    }
    guarded.stop()
}

/// A running `beegate dev --ephemeral`. Dropping it closes its standard input, which ends it.
struct Dev {
    child: Child,
    /// The URL of its REST port.
    rest: String,
}

impl Dev {
    fn start(binary: &Path, settings: &[&str]) -> Result<Self> {
        let mut command = Command::new(binary);
        command.args(["dev", "--ephemeral"]).args(settings.iter().flat_map(|it| ["--set", it]));
        // Outside the repository, so that its config.toml is not picked up.
        command.current_dir(std::env::temp_dir()).env_remove("TEST_BINARY");
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let mut line = String::new();
        BufReader::new(child.stdout.as_mut().context("no output")?).read_line(&mut line)?;
        let addresses: Value = serde_json::from_str(&line).context("beegate dev did not start")?;
        let rest = addresses["rest"].as_str().context("no REST address")?.to_owned();
        Ok(Self { child, rest })
    }

    fn stop(mut self) -> Result<()> {
        // This closes its standard input.
        let status = self.child.wait()?;
        ensure!(status.success(), "beegate dev exited with {status}");
        Ok(())
    }
}
