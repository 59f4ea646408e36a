//! The seeded fault test of the embedded broker's storage, in `tests/interop/python`.

use std::path::Path;

use anyhow::Result;

use crate::interop::tours::script;
use crate::{gateway, run};

/// Runs the test with each of these seeds, or with its default one.
pub fn run_faults(seeds: &[u64]) -> Result<()> {
    let binary = gateway::build()?;
    run(script(Path::new("python3"), "storage_faults.py")
        .arg(binary)
        .args(seeds.iter().map(u64::to_string)))
}
