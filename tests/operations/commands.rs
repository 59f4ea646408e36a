//! `beegate check`, `beegate convert`, `beegate status`.

use std::io::Write as _;
use std::process::Stdio;

use serde_json::{Value, json};

use crate::process::{Process, Running, address, beegate, on_loopback, run};

fn file(text: &str) -> tempfile::NamedTempFile {
    let mut file = tempfile::NamedTempFile::new().expect("a file");
    file.write_all(text.as_bytes()).expect("writes");
    file
}

const EMBEDDED: &str =
    "it runs the embedded broker, because it has no cluster.initial_contact_points";

#[test]
fn a_misplaced_contact_point_or_a_url_causes_a_warning_but_starts() {
    for (text, expected, part) in [
        ("cluster.contact_points = ['b:1']", 78, "did you mean `cluster.initial_contact_points`?"),
        ("[gateway]", 78, "`beegate --print-defaults` lists all keys"),
        ("broker.contact_points = ['b:1']", 1, "set cluster.initial_contact_points instead"),
        ("cluster.initial_contact_points = ['a:1', 'http://b:1']", 1, "has a URL"),
        (
            "broker = { cluster_size = 2, data = 'd', contact_points = ['tcp://b:1'] }",
            1,
            "has a URL",
        ),
        ("broker = { cluster_size = 2, data = 'd', contact_points = ['b:1'] }", 0, ""),
        ("cluster.initial_contact_points = ['a:1', '[::1]:1']", 0, ""),
    ] {
        let (code, _, err) = run(beegate()
            .args(["check", "--strict", "--config"])
            .arg(file(&format!("authentication.mode = 'none'\n{text}")).path()));
        assert!(code == expected && err.contains(part), "{text} gave {code}: {err}");
    }
    let gateway =
        Running::start(on_loopback().args(["--set", "broker.contact_points=http://127.0.0.1:1"]));
    let log = gateway.err.until("event=started");
    assert!(log.contains("broker.cluster_size is 1") && log.contains("has a URL"), "{log}");
}

#[tokio::test]
async fn the_tools_offer_only_what_a_gateway_has() {
    for (gateway, has_searches) in
        [(Process::start(&[]).await, false), (Process::embedded("").await, true)]
    {
        assert_eq!(gateway.admin_json("/problems").await["without_searches"], !has_searches);
        let call = |line: &str, url| {
            run(beegate().args(line.split(' ')).args([
                "--timeout",
                "90s",
                "--address",
                address(url),
            ]))
            .1
        };
        let diagnosis = call("doctor", &gateway.admin);
        let is_clean = diagnosis.contains("No problems");
        assert_eq!(
            diagnosis.contains("Older incidents are not checked. If there are any,"),
            has_searches && is_clean,
            "{diagnosis}"
        );
        let fleet = call("status --fleet", &gateway.grpc);
        assert!(fleet.contains("If a load balancer hides other gateways"), "{fleet}");
    }
    let (code, _, err) = run(beegate().arg("serve"));
    assert!(code == 2 && err.contains("without a command") && !err.contains("resolve"), "{err}");
    assert!(run(beegate().args(["health", "--help"])).1.contains("has started"));
}

#[test]
fn check_reports_errors_and_has_exit_codes() {
    let good = file("[authentication]\nmode = 'none'\n");
    let (code, out, err) = run(beegate().arg("check").arg("--config").arg(good.path()));
    let mode = format!("authentication mode: none, chosen by {}:2", good.path().display());
    assert_eq!(
        (code, out, err.as_str()),
        (0, format!("configuration is valid\n{EMBEDDED}\n{mode}\n"), "")
    );

    let odd = "ZEEBE_GATEWAY_THREADS_MANAGEMENTTHREADS";
    let (code, out, err) = run(beegate().arg("check").env(odd, "4"));
    let valid = format!(
        "configuration is valid, with 1 warning\n{EMBEDDED}\nauthentication mode: none, because gRPC and REST listen only on loopback\n"
    );
    assert_eq!((code, out), (0, valid));
    assert!(err.contains("has no effect: beegate has no JVM threads"), "{err}");
    assert_eq!(run(beegate().args(["check", "--strict"]).env(odd, "4")).0, 1);

    let bad = file("[grpc]\nprot = 1\n");
    let (code, _, err) = run(beegate().arg("--config").arg(bad.path()).arg("check"));
    assert_eq!(code, 78);
    assert!(err.contains(":2: unknown key `grpc.prot`; did you mean `grpc.port`?"), "{err}");

    let rule = file("[limits]\nin_flight = 0\n");
    let (code, _, err) = run(beegate().arg("check").arg("--config").arg(rule.path()));
    assert_eq!((code, err.as_str()), (78, "beegate: `limits.in_flight` must be greater than 0\n"));
}

#[test]
fn an_unreadable_default_file_is_an_error() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::create_dir(folder.path().join("config.toml")).expect("a folder in place of the file");
    let (code, _, err) = run(beegate().arg("check").current_dir(folder.path()));
    assert!(code == 78 && err.contains("config.toml: ") && err.contains("--config FILE"), "{err}");
    let other = file("");
    let mut advised = beegate();
    advised.args(["check", "--config"]).arg(other.path()).current_dir(folder.path());
    assert_eq!(run(&mut advised).0, 0);
}

#[test]
fn an_option_with_a_small_bare_number_gets_a_warning() {
    for (timeout, warnings) in [("60", 1), ("60ms", 0)] {
        let (.., err) =
            run(beegate().args(["health", "--timeout", timeout, "--set", "grpc.prot=1"]));
        assert_eq!(err.matches("warning: 60 means 60ms").count(), warnings, "{err}");
    }
}

#[test]
fn convert_succeeds_once_nothing_is_missing() {
    let folder = tempfile::tempdir().expect("a folder");
    let write = |name, text: &str| std::fs::write(folder.path().join(name), text).expect("writes");
    let command = |line: &str| run(beegate().current_dir(folder.path()).args(line.split(' ')));
    write("gateway.yaml", "camunda.cluster.initial-contact-points: a:26502");
    let (code, _, err) = command("convert gateway.yaml");
    assert!(code == 1 && err.contains("`rest.reads_from`"), "{err}");

    let complete = "convert gateway.yaml --set rest.reads_from=http://a:8080";
    let (code, out, err) = command(complete);
    assert_eq!(code, 0, "{err}");
    write("config.toml", &out);
    let (_, out, err) = command("check");
    assert!(out.contains("mode: cluster") && !out.contains(EMBEDDED), "{out}{err}");

    write("gateway-prod.yml", "");
    let (code, _, err) = command(complete);
    assert!(code == 1 && err.contains("gateway-prod.yml"), "{err}");
}

#[test]
fn convert_names_the_files_that_may_protect_the_original() {
    for (input, other, expected) in [
        ("application-prod.yaml", "application.yaml", 1),
        ("application.yaml", "config/application.yaml", 1),
        ("config/application.yaml", "application.yaml", 1),
        ("config/application.yaml", "compose.yaml", 0),
        ("merged.yaml", "application.yaml", 0),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::create_dir(folder.path().join("config")).expect("a folder");
        for name in [input, other] {
            std::fs::write(folder.path().join(name), "server.port: 8081").expect("writes");
        }
        let (code, _, err) = run(beegate().current_dir(folder.path()).args(["convert", input]));
        assert_eq!((code, err.contains(other)), (expected, expected == 1), "{input}: {err}");
    }
}

#[test]
fn convert_reads_files_and_standard_input() {
    let yaml =
        "zeebe: { gateway: { network: { port: 26600 }, threads: { managementThreads: 2 } } }";
    let source = file(yaml);
    let (code, out, err) = run(beegate().arg("convert").arg(source.path()));
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("[grpc]\n# zeebe.gateway.network.port\nport = 26600\n"), "{out}");
    assert!(err.contains("zeebe.gateway.threads.managementThreads"), "{err}");
    assert!(err.contains("has no effect: beegate has no JVM threads"), "{err}");
    let converted = file(&out);
    let (code, _, err) = run(beegate().arg("check").arg("--config").arg(converted.path()));
    assert_eq!(code, 0, "{err}");

    let mut child = beegate();
    child
        .args(["convert", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = child.spawn().expect("starts");
    let input = child.stdin.take().expect("a pipe");
    { input }.write_all(b"spring.profiles.active: identity-auth\n").expect("writes");
    let output = child.wait_with_output().expect("ends");
    assert_eq!(output.status.code(), Some(1));
    let out = String::from_utf8(output.stdout).expect("text");
    assert!(out.contains("NOT CONVERTED"), "{out}");

    assert_eq!(run(beegate().args(["convert", "/no/such/file"])).0, 78);
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_a_cluster_and_its_health() {
    let gateway = Process::embedded("").await;
    let (code, out, err) = run(beegate().args(["status", "--address", address(&gateway.grpc)]));
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("1 of 1 brokers, 3 partitions, replication factor 1"), "{out}");
    assert!(out.contains("3          0       -          healthy"), "{out}");
    let (code, out, _) =
        run(beegate().args(["status", "--json", "--address", address(&gateway.grpc)]));
    let status: Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!((code, &status["partitions"][0]["leader"]), (0, &json!(0)));
    let nobody = ["status", "--address", "127.0.0.1:1", "--timeout", "2s"];
    let (code, _, err) = run(beegate().args(nobody));
    assert_eq!(code, 2);
    assert!(
        err.contains("cannot connect to 127.0.0.1:1") && err.contains("`beegate dev`"),
        "{err}"
    );
    assert_eq!(run(beegate().args(["status", "--address", "nonsense"])).0, 2);
    let tls = ["status", "--tls", "--address", address(&gateway.grpc), "--timeout", "5s"];
    assert_eq!(run(beegate().args(tls)).0, 2, "it does not speak TLS");
}

#[tokio::test]
async fn a_process_runs_from_a_shell() {
    let gateway = Process::embedded("").await;
    let call = |arguments: &[&str]| {
        let (code, out, err) = run(beegate().args(arguments).args([
            "--address",
            address(&gateway.grpc),
            "--timeout",
            "30s",
        ]));
        let note = format!("beegate: deployed to {}\n", address(&gateway.grpc));
        let expected = if arguments[0] == "deploy" { &note } else { "" };
        assert_eq!((code, err.as_str()), (0, expected), "{arguments:?}: {out}");
        out
    };
    let model = concat!(env!("CARGO_MANIFEST_DIR"), "/src/cli/arguments/order.bpmn");
    let deployed = call(&["deploy", model]);
    assert!(deployed.starts_with("process order, version 1, key "), "{deployed}");
    let started = call(&["start", "order", "--variables", r#"{"orderId":"o-1","amount":20}"#]);
    let instance: i64 = started.trim().parse().expect("a key");
    let job = call(&["jobs", "charge-card", "--json", "--complete", r#"{"charged":true}"#]);
    let job: Value = serde_json::from_str(&job).expect("a line of JSON");
    assert_eq!(job["processInstanceKey"], instance.to_string());
    assert_eq!(job["variables"]["amount"], 20);
    assert_eq!(call(&["jobs", "none"]), "there is no job of type none\n");
    call(&["start", "order", "--variables", r#"{"orderId":"o-2","amount":20}"#]);
    call(&["jobs", "charge-card", "--json", "--fail", "the bank is closed"]);
    let incidents: Value = serde_json::from_str(&call(&["incidents", "--json"])).expect("JSON");
    assert_eq!(incidents[0]["errorType"], "JOB_NO_RETRIES");
    assert_eq!(incidents[0]["errorMessage"], "the bank is closed");
    let (_, example, _) = run(beegate().arg("example"));
    assert_eq!(example, std::fs::read_to_string(model).expect("the model"));
    let (code, _, err) =
        run(beegate().args(["resolve", "2251799813685249", "--address", address(&gateway.grpc)]));
    assert_eq!(code, 2, "{err}");
    assert!(err.contains("there is no open incident with the key 2251799813685249"), "{err}");
}
