//! `beegate verify` under access rules.

use super::{PATIENT, assert_nothing_is_left, target, verify};
use crate::process::Process;

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_with_names_skips_only_the_calls_that_have_no_process_id() {
    let rule = "[[access.rules]]\neffect = 'deny'\noperations = ['start']\nnames = ['runaway']";
    let gateway = Process::embedded_with(&format!("{PATIENT}{rule}"), &[]).await;
    verify(&format!("{} --run-process", target(&gateway)), "")
        .exits(0)
        .has("jobs", "pass", "over REST", "")
        .has("instances", "pass", "", "")
        .has("expressions", "skip", "refuses conditionals", "");
    assert_nothing_is_left(&gateway).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_check_that_a_rule_refuses_is_skipped_with_that_rule() {
    let rule =
        |operation| format!("[[access.rules]]\neffect = 'deny'\noperations = ['{operation}']\n");
    let rules = rule("read") + &rule("operate");
    let gateway = Process::embedded_with(&format!("{PATIENT}{rules}"), &[]).await;
    verify(&target(&gateway), "")
        .exits(0)
        .has("reads", "skip", "Access rule 1 denies the operation 'read'", "")
        .has("leaders", "skip", "Access rule 2 denies the operation 'operate'", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_created_that_a_rule_keeps_from_being_removed() {
    let rule = "[[access.rules]]\neffect = 'deny'\noperations = ['operate']";
    let gateway = Process::embedded_with(&format!("{PATIENT}{rule}"), &[]).await;
    let only =
        |gateway: &Process, name: &str| verify(&format!("{} --only {name}", target(gateway)), "");
    only(&gateway, "jobs").exits(1).has("cancellation", "skip", "an access rule", "");
    only(&gateway, "decisions").exits(0);
    assert_nothing_is_left(&gateway).await;

    let rule = "[[access.rules]]\neffect = 'deny'\noperations = ['deploy']\nnames = ['payroll']";
    let gateway = Process::embedded_with(&format!("{PATIENT}{rule}"), &[]).await;
    for name in ["decisions", "resources"] {
        let verified = only(&gateway, name);
        verified.has(name, "skip", "refuses the deletion", "");
        verified.has("cleanup", "skip", "nothing was deployed", "");
    }
}
