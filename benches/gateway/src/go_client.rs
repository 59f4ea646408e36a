//! Runs instances with Zeebe's official Go client.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result};
use xtask::{cache, run};

const MODULE: &str = "tests/interop/go-client";

/// The program in the module's folder `instances`.
pub struct GoClient(PathBuf);

impl GoClient {
    pub fn build() -> Result<Self> {
        let program = cache()?.join("go-instances");
        let mut build = Command::new("go");
        build.env("CGO_ENABLED", "0").args(["build", "-C", MODULE, "-mod=readonly", "-o"]);
        run(build.arg(&program).arg("./instances")).context("this row needs Go")?;
        Ok(Self(program))
    }

    /// Runs `count` instances to their end, and completes their jobs.
    pub fn run(&self, port: u16, count: usize, in_flight: usize) -> Result<()> {
        let arguments = [format!("127.0.0.1:{port}"), count.to_string(), in_flight.to_string()];
        // The client would prefer `ZEEBE_ADDRESS` to its argument.
        run(Command::new(&self.0).args(arguments).env_clear().env("HOME", cache()?))
    }
}
