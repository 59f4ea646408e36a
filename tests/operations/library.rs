//! A Rust program configures and starts a gateway through `beegate::bootstrap`.

use std::assert_matches;
use std::process::Command;

use beegate::bootstrap::{self, RunError};
use beegate::config::{Layers, LiveConfig};
use harness::{Retry, eventually, ports, web};
use serde_json::Value;

fn config(rest: u16, admin: u16) -> LiveConfig {
    let file = format!(
        r#"
        grpc = {{ host = "127.0.0.1", port = 0 }}
        rest = {{ host = "127.0.0.1", port = {rest} }}
        monitoring = {{ host = "127.0.0.1", port = 0 }}
        admin = {{ port = {admin} }}
        broker = {{ command_port = 0, internal_port = 0, partitions = 2 }}
        "#
    );
    let layers = Layers { file: Some(("config.toml".to_owned(), file)), ..Layers::default() };
    let loaded = layers.load().expect("known keys");
    loaded.config.validate().expect("valid");
    LiveConfig::new(loaded, None)
}

/// `bootstrap::run` takes over the signals of its process, so that Ctrl-C would no longer end the
/// other tests.
#[test]
fn a_program_starts_and_stops_a_gateway() {
    let mut this = Command::new(std::env::current_exe().expect("the test binary"));
    let (code, output, errors) =
        crate::process::run(this.args(["--ignored", "--exact", "library::program"]));
    assert!(code == 0 && output.contains("1 passed"), "{output}{errors}");
}

#[tokio::test]
#[ignore = "the test above runs it in a process of its own"]
async fn program() {
    let start = |live| std::thread::spawn(move || bootstrap::run(&live, None));
    let rest = ports::address();
    let admin = ports::address();
    let gateway = start(config(rest.port(), admin.port()));
    let mut retry = Retry::default();
    while web::get(format!("http://{admin}/actors")).await.is_err() {
        retry.pause("the gateway does not listen").await;
    }
    let topology = web::get(format!("http://{rest}/v2/topology")).await.expect("a response");
    assert_eq!(topology.json::<Value>().await.expect("JSON")["partitionsCount"], 2);

    let second = start(config(rest.port(), 0)).join().expect("no panic");
    assert_matches!(second, Err(RunError::Http { table: "rest", .. }));

    let drain = web::client().post(format!("http://{admin}/drain"));
    // The gateway may stop before it has responded.
    let response = drain.json(&serde_json::json!({})).send().await;
    eventually(&format!("it stops after {response:?}"), || gateway.is_finished()).await;
    gateway.join().expect("no panic").expect("an orderly stop");
}
