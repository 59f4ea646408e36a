//! The streams of the Java, Python, Node and Go libraries outlive tokens and restarts, and
//! their workers appear in the attempts.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::libraries;
use super::tours::Tours;
use crate::run;

/// Builds the workers whose toolchains are installed, and runs the test with them.
pub fn check(tours: &Tours, binary: &Path) -> Result<()> {
    let mut workers =
        BTreeMap::from([("python", words(&tours.script("clients/streaming_worker.py")))]);
    if let Some(java) = libraries::newest_java("beegate.tour.StreamingWorker")? {
        workers.insert("java", words(&java));
    }
    if let Some(folder) = libraries::node()? {
        workers.insert("node", words(Command::new("node").arg(folder.join("streaming_worker.js"))));
    }
    if let Some(go) = libraries::go_program("streaming")? {
        workers.insert("go", words(&go));
    }
    let mut test = tours.script("clients/test_job_streams.py");
    run(test.env("TEST_BINARY", binary).env("TEST_WORKERS", serde_json::to_string(&workers)?))
}

/// The program and the arguments of a command.
pub(super) fn words(command: &Command) -> Vec<String> {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    words.map(|word| word.to_string_lossy().into_owned()).collect()
}
