//! Runs the incident tutorial of `docs/concepts/embedded-broker.md`.

use std::process::Command;

use crate::process::{Process, address, beegate, run};

/// The shell blocks of the tutorial, joined into one script.
fn script() -> String {
    let page = include_str!("../../docs/concepts/embedded-broker.md");
    let (_, section) = page.split_once("## A job that fails").expect("the tutorial");
    let section = section.split("\n## ").next().unwrap_or(section);
    section.split("```sh\n").skip(1).filter_map(|block| block.split("```").next()).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl and jq; .ci/run runs it"]
async fn the_incident_tutorial_resolves_its_incident() {
    let gateway = Process::embedded("").await;
    let wrapper = r#"beegate() { "$BINARY" "$@" --address "$GRPC" --timeout 30s; }"#;
    let script = script().replace("localhost:8080", address(&gateway.rest));
    let (code, out, err) = run(Command::new("bash")
        .args(["-euo", "pipefail", "-c", &format!("{wrapper}\n{script}")])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("BINARY", beegate().get_program())
        .env("GRPC", address(&gateway.grpc)));
    assert_eq!(code, 0, "{out}{err}");
    // The failed job is printed only if it could be activated again.
    assert!(out.contains(r#""elementId":"insure""#), "{out}");
}
