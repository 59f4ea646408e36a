//! `beegate verify` while an access rule stops another process.

use super::{PATIENT, assert_nothing_is_left, target, verify};
use crate::process::Process;

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_with_names_skips_only_the_calls_that_have_no_process_id() {
    let rule = "[[access.rules]]\neffect = 'deny'\noperations = ['start']\nnames = ['runaway']";
    let gateway = Process::embedded_with(&format!("{PATIENT}{rule}"), &[]).await;
    verify(&format!("{} --run-process", target(&gateway)), "")
        .exits(0)
        .has("jobs", "pass", "over REST", "")
        .has("instances", "skip", "refuses creations by key", "")
        .has("expressions", "skip", "refuses conditionals", "");
    assert_nothing_is_left(&gateway).await;
}
