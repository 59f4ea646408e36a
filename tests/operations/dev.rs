//! `beegate dev`, with and without `--ephemeral`.

use std::net::{TcpListener, TcpStream};

use serde_json::json;

use crate::dev_process::{Dev, Folder, assert_has, failing, script, service};
use crate::process::{Running, beegate, on_free_ports, on_loopback, run, signal};

#[tokio::test]
async fn the_first_requests_get_string_keys_and_the_newest_version() {
    let folder = Folder::new();
    folder.write("a.bpmn", &service("a"));
    let dev = Dev::start(&["--watch", folder.path()]);
    assert_eq!(dev.get("topology").await["gatewayVersion"], "8.10.9");
    for _partition in 0..3 {
        let created = dev.post("process-instances", json!({"processDefinitionId": "a"})).await;
        assert!(created["processInstanceKey"].is_string(), "{created}");
    }
}

#[tokio::test]
async fn ephemeral_brokers_are_isolated_and_end_with_their_input() {
    let folder = Folder::new();
    folder.write("config.toml", "authentication.mode = 'oidc'");
    let start = || {
        let mut command = beegate();
        command.env("BEEGATE_GRPC_PORT", "1").env("BEEGATE_BROKER_DATA", folder.path());
        Dev::of(command.current_dir(folder.path()).args(["dev", "--ephemeral"]))
    };
    let mut first = start();
    let second = start();
    first.ok(&format!("deploy {}", folder.write("a.bpmn", &service("a"))));
    first.ok("start a");
    assert_eq!(second.json("instances"), json!([]));

    first.stop().await;
    assert_eq!(first.process.out.rest(), "", "the addresses are the only output");
    assert!(TcpStream::connect(first.address("grpc")).is_err());
    second.ok("status");
}

#[test]
fn the_banner_is_followed_only_by_what_needs_attention() {
    let folder = Folder::new();
    folder.write("a.bpmn", &failing("a"));
    let mut dev =
        Running::start(on_free_ports().args(["dev", "--port-offset=1", "--seed", folder.path()]));
    let banner = dev.out.until("Ctrl-C");
    assert_has(&banner, "Give other commands --port-offset 1 too.");
    assert!(banner.starts_with("beegate dev is ready, with the API of Camunda 8.10"), "{banner}");
    assert!(banner.contains("  Page        http://127.0.0.1:"), "{banner}");
    assert!(banner.contains("/actuator\n"), "the monitoring port has no page at /: {banner}");
    let grpc = banner.lines().find_map(|line| line.strip_prefix("  gRPC")).expect("an address");
    // Only `--ephemeral` reads standard input.
    drop(dev.child.stdin.take());
    assert_eq!(
        run(beegate().args(["start", "a", "--timeout", "90s", "--address", grpc.trim()])).0,
        0
    );
    let log = dev.err.until(" a: incident ");
    assert!(!log.contains(" INFO ") && !log.contains('?'), "{log}");
}

#[tokio::test]
async fn the_banner_names_a_clock_that_is_still_stopped() {
    let data = Folder::new();
    let mut dev = Dev::start(&["--data", data.path()]);
    dev.ok("clock advance 1h");
    dev.stop().await;
    for options in [&[][..], &["--brokers=2"]] {
        let mut dev =
            Running::start(on_free_ports().args(["dev", "--data", data.path()]).args(options));
        let output = dev.out.until("Ctrl-C");
        let (_, banner) = output.split_once("is ready").expect("a heading");
        assert_has(banner, "`beegate clock reset` starts it again");
        signal(dev.child.id(), "TERM");
        dev.ended().await;
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn sighup_ends_dev_only_once_its_terminal_is_closed() {
    let dev = on_free_ports();
    let line = format!("echo $$; exec '{}' dev --set log.level=info", dev.get_program().display());
    let mut script = std::process::Command::new("script");
    script.env_clear().envs(dev.get_envs().filter_map(|(name, value)| Some((name, value?))));
    script.env("PATH", std::env::var_os("PATH").expect("a PATH"));
    let terminal = Running::start(script.args(["--quiet", "--command", &line, "/dev/null"]));
    let pid: u32 = terminal.out.until("").trim().parse().expect("a process id");
    terminal.out.until("Ctrl-C");
    for _ in 0..2 {
        signal(pid, "HUP");
        terminal.out.until("cause=SIGHUP");
        // Longer than it waits for the terminal to close.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
    let has_ended = || crate::dev_cluster::state(pid.into()).is_none();
    assert!(!has_ended());
    drop(terminal);
    harness::eventually("dev has ended", has_ended).await;
}

#[test]
fn only_the_command_line_moves_dev_off_loopback() {
    let folder = Folder::new();
    folder.write("config.toml", "grpc.host = '0.0.0.0'\nlog.level = 'debug'");
    let config = |arguments: &str| {
        let mut command = beegate();
        let (_, out, err) = run(command.current_dir(folder.path()).args(arguments.split(' ')));
        let values = out.lines().map(|line| line.split(" # ").next().unwrap_or(line));
        values.collect::<Vec<_>>().join("\n") + &err
    };
    let dev = config("--print-config dev --port-offset 2 --data here");
    assert_eq!(dev.matches("\nhost = \"127.0.0.1\"").count(), 2, "{dev}");
    assert_eq!(dev.matches("\nhost = \"localhost\"").count(), 3, "{dev}");
    assert_has(&dev, "\nreflection = true");
    for line in ["level = \"debug\"", "port = 26520", "port = 8100", "data = \"here\""] {
        assert!(dev.contains(line), "{line} in {dev}");
    }
    let open = config("--print-config dev --ip 0.0.0.0");
    assert_eq!(open.matches("\nhost = \"127.0.0.1\"").count(), 2, "admin and broker: {open}");
    let cluster = config("dev --set cluster.initial_contact_points=127.0.0.1:1");
    assert!(cluster.contains("names a cluster, but `beegate dev` runs"), "{cluster}");
    let missing = config("dev --ephemeral --watch missing");
    assert!(missing.starts_with("beegate: --watch: missing: No such file"), "{missing}");
}

#[test]
fn plain_beegate_mentions_dev_first() {
    assert!(Running::start(&mut on_loopback()).err.until("").contains("run `beegate dev`"));
}

#[test]
fn watched_models_are_deployed_when_they_appear_or_change() {
    let folder = Folder::new();
    let dev = Dev::start(&["--watch", folder.path()]);
    let log = &dev.process.err;
    let file = folder.write("billing/A.BPMN", &script("a", "1"));
    log.until("deployed process a, version 1");
    folder.write("billing/A.BPMN", &script("a", "(("));
    log.until(&format!("'{file}': - Element: step"));
    folder.write("billing/A.BPMN", &script("a", "20 + 2"));
    log.until("deployed process a, version 2");
    assert_eq!(dev.json("start a --wait")["variables"]["result"], 22);
}

#[test]
fn both_loopback_addresses_are_served_and_a_moved_rest_port_is_found() {
    let [grpc, rest, other] = [(); 3].map(|()| harness::ports::next());
    let _dev =
        Dev::start(&[&format!("--set=grpc.port={grpc}"), &format!("--set=rest.port={rest}")]);
    // Not every machine has IPv6.
    for host in ["127.0.0.1", "::1"].into_iter().filter(|it| TcpListener::bind((*it, 0)).is_ok()) {
        for port in [grpc, rest] {
            TcpStream::connect((host, port)).expect(host);
        }
    }
    // The first belongs to the application, and the second is meant for the command.
    for (variable, expected) in [("SERVER_PORT", 0), ("BEEGATE_REST_PORT", 2)] {
        let mut command = beegate();
        command.env("BEEGATE_GRPC_PORT", grpc.to_string()).env(variable, other.to_string());
        command.env("SERVER_SERVLET_CONTEXTPATH", "/shop").env("SERVER_SSL_ENABLED", "true");
        let (code, _, err) = run(command.args(["instances", "--timeout", "90s"]));
        assert_eq!(code, expected, "{variable}: {err}");
    }
}

#[tokio::test]
async fn first_attempts_with_curl_get_a_hint() {
    let dev = Dev::start(&[]);
    let client = harness::web::client();
    let url = |path| format!("{}{path}", dev.address("rest"));
    let form = client.post(url("/v2/process-instances")).body("{}");
    for (request, status, hint) in [
        (form.header("content-type", "application/x-www-form-urlencoded"), 415, "Content-Type"),
        (client.get(url("/swagger-ui/index.html")), 404, "/v2/openapi.json"),
        (client.get(url("/v3/api-docs")), 404, "/v2/openapi.json"),
    ] {
        let response = request.send().await.expect("a response");
        assert_eq!(response.status(), status);
        assert_has(&response.text().await.expect("a body"), hint);
    }
}
