//! The matrix of failing neighbours, in `tests/interop/python/neighbours`.

use std::path::Path;

use anyhow::Result;

use crate::interop::tours::interpreter;
use crate::{cargo, gateway, run};

/// Runs these rows, or all.
pub fn run_matrix(rows: &[String]) -> Result<()> {
    // A static binary would ignore the preloaded library that fakes DNS and the clock.
    let binary = match std::env::var_os("TEST_BINARY") {
        Some(binary) => binary.into(),
        None => {
            run(cargo().args(["build", "--package", "beegate"]))?;
            gateway::target_folder().join("debug/beegate")
        }
    };
    let mut python = interpreter(Path::new("python3"));
    python.args(["-m", "neighbours"]);
    run(python.arg(binary).args(rows))
}
