//! The tests of stored data in `tests/interop/python/storage`: the upload of a file store's
//! documents, and the seeded faults of the embedded broker's storage.

use std::path::Path;

use anyhow::Result;

use crate::interop::tours::script;
use crate::{gateway, run};

/// Runs the faults with each of these seeds, or with its default one.
pub fn run_faults(seeds: &[u64]) -> Result<()> {
    let binary = gateway::build()?;
    run(script(Path::new("python3"), "storage/document_upload.py").env("TEST_BINARY", &binary))?;
    run(script(Path::new("python3"), "storage/storage_faults.py")
        .arg(binary)
        .args(seeds.iter().map(u64::to_string)))
}
