//! One order starts one instance with the libraries for Node, Go, Python and Java, despite a timeout
//! or an unknown outcome.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::job_streams::words;
use super::libraries;
use super::tours::{environment, script};
use crate::run;

/// Builds the clients whose toolchains are installed, and runs the test with them.
pub fn check(binary: &Path) -> Result<()> {
    let bin = environment("orchestration-10", "orchestration-10-requirements.txt")?;
    let python = bin.join("python");
    let mut clients =
        BTreeMap::from([("python", words(&script(&python, "clients/ordering_client.py")))]);
    if let Some(java) = libraries::newest_java("beegate.tour.Orders")? {
        clients.insert("java", words(&java));
    }
    if let Some(folder) = libraries::node()? {
        clients.insert("node", words(Command::new("node").arg(folder.join("orders.js"))));
    }
    if let Some(go) = libraries::go_program("orders")? {
        clients.insert("go", words(&go));
    }
    let mut test = script(&python, "clients/test_orders.py");
    run(test.env("TEST_BINARY", binary).env("TEST_CLIENTS", serde_json::to_string(&clients)?))
}

/// Runs the manual's safe retries and Node's start messages, as far as their toolchains are installed.
pub fn check_retries(binary: &Path) -> Result<()> {
    let bin = environment("orchestration-10", "orchestration-10-requirements.txt")?;
    let python = bin.join("python");
    let mut clients =
        BTreeMap::from([("Python", words(&script(&python, "clients/safe_retry.py")))]);
    if let Some(java) = libraries::newest_java("beegate.tour.SafeRetry")? {
        clients.insert("Java", words(&java));
    }
    let mut test = script(&python, "clients/test_retries.py");
    if let Some(folder) = libraries::node()? {
        let node = |file| words(Command::new("node").arg(folder.join(file)));
        clients.insert("TypeScript", node("safe_retry.mts"));
        test.env("TEST_START_MESSAGES", serde_json::to_string(&node("start_message.js"))?);
    }
    run(test.env("TEST_BINARY", binary).env("TEST_CLIENTS", serde_json::to_string(&clients)?))
}
