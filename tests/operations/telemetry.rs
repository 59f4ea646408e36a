//! Metrics and log events of the binary, in situations that no other test stages.

use std::time::Instant;

use harness::Retry;
use harness::process::{Broker, Process, address};
use harness::raw::Raw;

#[tokio::test]
async fn a_gateway_with_another_clusters_name_says_why_it_finds_no_broker() {
    let settings = ["cluster.name=other", "cluster.membership.probe_timeout=2s"];
    let gateway = Process::starting(Broker::start(), &settings).await;
    let line = gateway.logged("event=member_not_understood cause=\"127.0.0.1:").await;
    assert!(line.contains("WARN") && line.contains("another cluster"), "{line}");
}

#[tokio::test]
async fn readiness_names_a_contact_point_that_is_a_port_for_clients() {
    let other = Process::start(&[]).await;
    let port = address(&other.grpc);
    let contact = format!("cluster.initial_contact_points={port}");
    let settings = [contact.as_str(), "cluster.membership.probe_timeout=2s"];
    let gateway = Process::starting(other.broker(), &settings).await;
    let expected = format!("handshake with {port} failed: it speaks another protocol");
    let mut retry = Retry::default();
    loop {
        let readiness = gateway.get(&gateway.monitoring, "/ready").await;
        if readiness.contains(&expected) {
            break;
        }
        retry.pause(&readiness).await;
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "the process's metrics come from /proc")]
async fn the_metrics_of_the_process_agree_with_the_operating_system() {
    let begin = Instant::now();
    let gateway = Process::start(&["abuse.header_timeout=1h"]).await;
    let metrics = gateway.metrics();
    let value = async |series| metrics.value(series).await.expect(series);
    let folder = format!("/proc/{}", gateway.pid());

    let earlier = gateway.cpu().as_secs_f64();
    let cpu = value("process_cpu_seconds_total").await;
    assert!(earlier - 0.001 < cpu && cpu < gateway.cpu().as_secs_f64() + 0.001, "{cpu}");
    metrics.until("process_cpu_usage", |share| share > 0.0 && share <= 1.0).await;
    let uptime = value("process_uptime_seconds").await;
    assert!(uptime < begin.elapsed().as_secs_f64(), "{uptime}");
    metrics.until("process_uptime_seconds", |later| later > uptime).await;
    let cpus = std::thread::available_parallelism().expect("known");
    metrics.show(&format!("system_cpu_count {cpus}")).await;

    let is_resident = |bytes: f64| (bytes / gateway.resident() as f64 - 1.0).abs() < 0.1;
    let resident = metrics.until("process_resident_memory_bytes", is_resident).await;
    let memory = std::fs::read_to_string("/proc/meminfo").expect("readable");
    let kib: f64 = memory.split_whitespace().nth(1).expect("the total").parse().expect("a number");
    let limit = value(r#"jvm_memory_max_bytes{area="heap",id="process"}"#).await;
    assert!(resident < limit && limit <= kib * 1024.0, "{limit}");

    let threads = || std::fs::read_dir(format!("{folder}/task")).expect("it runs").count();
    metrics.until("process_threads", |count| count as usize == threads()).await;
    let limits = std::fs::read_to_string(format!("{folder}/limits")).expect("it runs");
    let (_, files) = limits.split_once("Max open files").expect("the limit");
    let soft = files.split_whitespace().next().expect("a number");
    metrics.show(&format!("process_files_max_files {soft}")).await;
    let before = value("process_files_open_files").await;
    let mut clients = Vec::new();
    for _ in 0..50 {
        clients.push(Raw::connect(&gateway.rest).await);
    }
    // The gateway opens and closes a few connections of its own.
    metrics.until("process_files_open_files", |count| (count - before - 50.0).abs() < 20.0).await;
}
