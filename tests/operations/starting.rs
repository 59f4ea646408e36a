//! What may and may not end a start: signals, and the quotas of clients.

use serde_json::json;

use crate::dev_process::{Dev, Folder, service};
use crate::process::{Running, on_loopback, signal};

/// A seed that starts this many instances.
fn seed(times: u32) -> Folder {
    let folder = Folder::new();
    folder.write("pay.bpmn", &service("pay"));
    folder.write("seed.json", &json!({"start": [{"process": "pay", "times": times}]}).to_string());
    folder
}

#[tokio::test]
async fn a_seed_counts_against_no_quota() {
    let folder = seed(20);
    let quotas = ["--set=quotas.client.rate=1", "--set=quotas.tenant.rate=1"];
    let dev = Dev::start(&[&["--seed", folder.path()], &quotas[..]].concat());
    assert_eq!(dev.post("process-instances/search", json!({})).await["page"]["totalItems"], 20);
}

#[cfg(unix)]
#[tokio::test]
async fn a_signal_waits_for_a_seed_whose_directory_other_brokers_may_use() {
    let folder = seed(50);
    let data = Folder::new();
    let port = harness::ports::next();
    let mut command = on_loopback();
    command.args(["--seed", folder.path(), "--data", data.path(), "--set=broker.partitions=1"]);
    command.arg(format!("--set=broker.internal_port={port}"));
    command.arg(format!("--set=broker.contact_points=127.0.0.1:{port}"));
    command.args(["--set=broker.cluster_size=2", "--set=broker.failover=false"]);
    let mut gateway = Running::start(&mut command);
    gateway.err.until("event=cluster_member_joins");
    signal(gateway.child.id(), "INT");
    assert_eq!(gateway.ended().await, Some(0));
    let log = gateway.err.rest();
    assert!(log.contains("event=seeded files=1 instances=50"), "{log}");
}

/// A library that makes the lookup of one name hang.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
const SILENT_NAME_SERVER: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **out) {
  if (name && !strcmp(name, "gateway.invalid")) {
    fputs("the lookup hangs\n", stderr);
    for (;;) pause();
  }
  __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
  return real(name, port, hints, out);
}
"#;

/// The command of a gateway for which the lookup of `gateway.invalid` hangs.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn with_silent_name_server(folder: &Folder) -> std::process::Command {
    let source = folder.write("names.c", SILENT_NAME_SERVER);
    let library = format!("{}/names.so", folder.path());
    let mut compiler = std::process::Command::new("cc");
    compiler.args(["-shared", "-fPIC", &source, "-ldl", "-o", &library]);
    assert!(compiler.status().expect("a C compiler").success());
    let mut command = on_loopback();
    command.env("LD_PRELOAD", &library);
    command
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[tokio::test]
async fn the_ports_open_while_the_name_server_is_silent() {
    let folder = Folder::new();
    let mut command = with_silent_name_server(&folder);
    command.env("BEEGATE_CLUSTER_ADVERTISED_HOST", "gateway.invalid");
    command.arg("--set=cluster.initial_contact_points=gateway.invalid:26502");
    let mut gateway = Running::start(&mut command);
    gateway.err.until("the lookup hangs");
    gateway.err.until("event=started");
    signal(gateway.child.id(), "INT");
    assert_eq!(gateway.ended().await, Some(0));
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[tokio::test]
async fn a_signal_cancels_a_start_that_waits_for_a_name_server() {
    let folder = Folder::new();
    let mut command = with_silent_name_server(&folder);
    command.env("BEEGATE_CLUSTER_HOST", "gateway.invalid");
    command.arg("--set=cluster.initial_contact_points=127.0.0.1:1");
    let mut gateway = Running::start(&mut command);
    gateway.err.until("the lookup hangs");
    signal(gateway.child.id(), "INT");
    assert_eq!(gateway.ended().await, Some(0));
    let log = gateway.err.rest();
    assert!(log.contains("event=start_cancelled cause=SIGINT"), "{log}");
    assert!(!log.contains("event=cluster_member_joins"), "{log}");
}

#[tokio::test]
async fn an_exporter_with_unreadable_progress_warns_and_starts_over() {
    let data = Folder::new();
    let records = Folder::new();
    let target = format!("--set=broker.export_to=file:{}/records.jsonl", records.path());
    let arguments = ["--data", data.path(), &target];
    Dev::start(&arguments).stop().await;
    data.write("exporter-1.json", "{");
    let dev = Dev::start(&arguments);
    let warning = dev.process.err.find("event=exporter_begins_anew");
    assert!(warning.contains("exporter-1.json"), "{warning}");
}
