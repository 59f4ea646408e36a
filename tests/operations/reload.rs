//! Reloading the configuration at runtime.

use harness::{Retry, TEST_TIMEOUT, soon, web};
use serde_json::json;

use crate::dev_process::Folder;
use crate::page::HASH;
use crate::process::{Process, Running, logged_url, on_loopback, signal};

#[tokio::test(flavor = "multi_thread")]
async fn reloadable_keys_change_and_an_invalid_file_changes_nothing() {
    let gateway =
        Process::embedded("[reload]\ncheck_every = \"100ms\"\n[limits]\nin_flight = 100\n").await;
    let limit = "beegate_limit{limit=\"limits.in_flight\"}";
    let metrics = gateway.get(&gateway.monitoring, "/metrics").await;
    assert!(metrics.contains(&format!("{limit} 100\n")), "{metrics}");
    let before = gateway.admin_json("/config").await;
    assert_eq!(before["last_reload"], json!(null));
    assert_eq!(before["keys"]["limits.in_flight"]["value"], 100);

    gateway.rewrite("[reload]\ncheck_every = \"100ms\"\n[limits]\nin_flight = 200\nsessions = 5\n");
    gateway.logged("event=configuration_reloaded cause=file keys=\"limits.in_flight\"").await;
    let warning = gateway.logged("event=configuration_needs_restart").await;
    assert!(warning.contains("limits.sessions (the listeners are created with it)"), "{warning}");
    let mut retry = Retry::default();
    let wanted = format!("{limit} 200\n");
    while !gateway.get(&gateway.monitoring, "/metrics").await.contains(&wanted) {
        retry.pause(&wanted).await;
    }
    let changed = gateway.admin_json("/config").await;
    assert_eq!(changed["last_reload"]["result"], "changed");
    assert_eq!(changed["waiting_for_restart"][0]["key"], "limits.sessions");
    assert_ne!(changed["keys"]["limits.sessions"]["value"], 5);
    let problems = gateway.get(&gateway.admin, "/problems").await;
    assert!(problems.contains("still in effect for limits.sessions"), "{problems}");
    gateway.metrics().show("beegate_config_waiting_for_restart 1").await;
    gateway.metrics().show("beegate_config_reloads_total 1").await;
    gateway.metrics().show("beegate_config_refused 0").await;

    gateway.rewrite("[limits]\nin_fligth = 300\n");
    let refused = gateway.logged("event=configuration_refused cause=file kept=old").await;
    assert!(refused.contains("did you mean `limits.in_flight`?"), "{refused}");
    let unchanged = gateway.admin_json("/config").await;
    assert_eq!(unchanged["keys"]["limits.in_flight"]["value"], 200);
    assert_eq!(unchanged["last_reload"]["result"], "refused");
    gateway.metrics().show("beegate_config_refused 1").await;

    gateway.signal("HUP");
    gateway.logged("event=configuration_refused cause=SIGHUP").await;
    gateway.rewrite("[reload]\ncheck_every = \"100ms\"\n[limits]\nin_flight = 200\n");
    gateway.logged("event=configuration_unchanged cause=file").await;
    assert_eq!(gateway.admin_json("/config").await["last_reload"]["result"], "unchanged");
    gateway.metrics().show("beegate_config_refused 0").await;
    gateway.metrics().show("beegate_config_waiting_for_restart 0").await;
}

#[tokio::test]
async fn access_rules_change_without_a_restart() {
    let gateway = Process::embedded("").await;
    let rule = |effect| format!("[[access.rules]]\neffect = '{effect}'\noperations = ['start']\n");
    gateway.rewrite(&(rule("report") + &rule("deny")));
    gateway.signal("HUP");
    let series = r#"beegate_access_refusals_total{rule="2",effect="deny"}"#;
    gateway.metrics().show(&format!("{series} 0")).await;
    let shown = gateway.admin_json("/config").await;
    assert_eq!(shown["keys"]["access.rules"]["value"][1]["operations"], json!(["start"]));

    let creation = crate::process::creation("order", String::new());
    let refusal = gateway.client().await.create_process_instance(creation).await.unwrap_err();
    assert_eq!(refusal.message(), "Access rule 2 denies the operation 'start'");
    gateway.logged("event=access_reported rule=1 call=\"start of order\"").await;
    gateway.logged("event=access_refused rule=2 call=\"start of order\"").await;
    gateway.metrics().show(&format!("{series} 1")).await;

    for process in ["order", "order", "other"] {
        let creation = crate::process::creation(process, String::new());
        gateway.client().await.create_process_instance(creation).await.unwrap_err();
    }
    let next = gateway.logged("event=access_refused").await;
    assert!(next.contains("start of other"), "a repetition is not logged: {next}");
    gateway.metrics().show(&format!("{series} 4")).await;
}

#[tokio::test]
async fn a_reload_logs_new_warnings_and_keeps_the_levels_that_were_set_at_runtime() {
    let gateway = Process::embedded("").await;
    let logger = "/loggers/beegate.gossip";
    let request = web::client().post(format!("{}{logger}", gateway.admin));
    let response = request.json(&json!({"configuredLevel": "ERROR"})).send().await;
    response.expect("a response").error_for_status().expect("accepted");

    gateway.rewrite("[limits]\nin_flight = 77\n[long_polling]\ntimeout = 30");
    gateway.signal("HUP");
    let warning = gateway.logged("event=configuration ").await;
    assert!(warning.contains("`long_polling.timeout` = 30 means 30ms"), "{warning}");
    gateway.metrics().show("beegate_limit{limit=\"limits.in_flight\"} 77").await;
    assert_eq!(gateway.admin_json(logger).await["configuredLevel"], "ERROR");
}

/// Opens a named pipe, which waits for its writer.
fn open_pipe(path: std::path::PathBuf) -> std::fs::File {
    let (sender, opened) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(std::fs::File::open(path)));
    opened.recv_timeout(TEST_TIMEOUT).expect("the gateway opens it").expect("opens")
}

#[test]
fn an_unread_file_of_springs_stops_no_reload() {
    let folder = crate::dev_process::Folder::new();
    folder.write("config.toml", "reload.check_every = '100ms'");
    let gateway = Running::start(on_loopback().current_dir(folder.path()));
    gateway.err.until("event=started");
    folder.write("application.yaml", "server.port: 1");
    folder.write("config.toml", "reload.check_every = '100ms'\nlimits.in_flight = 200");
    gateway.err.until("event=configuration_reloaded cause=file keys=\"limits.in_flight\"");
}

#[test]
fn the_start_logs_every_warning_about_settings() {
    let ignored = (0..60).map(|number| (format!("CAMUNDA_DATA_OPTION{number}"), "1"));
    let open = ["--set=authentication.mode=none", "--set=authentication.issuer=http://127.0.0.1:1"];
    let gateway = Running::start(on_loopback().envs(ignored).args(open));
    let log = gateway.err.until("everybody may call");
    assert_eq!(log.matches("has no effect: it is for brokers").count(), 60, "{log}");
}

/// The logs are named pipes, so the start waits until the test opens each of them.
#[test]
fn a_change_during_a_slow_start_is_applied() {
    let folder = tempfile::tempdir().expect("a folder");
    let [file, access, audit] = ["gate.toml", "access", "audit"].map(|it| folder.path().join(it));
    let pipes = std::process::Command::new("mkfifo").args([&access, &audit]).status();
    assert!(pipes.expect("runs").success());
    let write = |limit: u32| {
        let text = format!(
            "reload.check_every = \"100ms\"\nlimits.in_flight = {limit}\n\
             access_log = {{ enabled = true, file = {access:?} }}\n\
             audit_log = {{ enabled = true, file = {audit:?} }}\n"
        );
        std::fs::write(&file, text).expect("written");
    };
    write(100);
    let gateway = Running::start(on_loopback().arg("--config").arg(&file));
    let _access = open_pipe(access.clone());
    write(200);
    let _audit = open_pipe(audit);
    gateway.err.until("event=configuration_reloaded cause=file keys=\"limits.in_flight\"");
}

#[tokio::test]
async fn a_file_that_is_rolled_back_right_after_a_signal_is_read_again() {
    let file = |limit| format!("[reload]\ncheck_every = \"1s\"\n[limits]\nin_flight = {limit}\n");
    let gateway = Process::embedded(&file(100)).await;
    for (limit, signal) in [(200, true), (300, false), (400, true), (300, false)] {
        gateway.rewrite(&file(limit));
        if signal {
            gateway.signal("HUP");
        }
        let mut retry = Retry::default();
        while gateway.admin_json("/config").await["keys"]["limits.in_flight"]["value"] != limit {
            retry.pause(&format!("a limit of {limit}")).await;
        }
    }
}

#[tokio::test]
async fn the_admin_token_and_the_limit_per_address_change_without_a_restart() {
    let gateway = Process::embedded("").await;
    let becomes = async |url: &str, token: &str, status: u16| {
        let mut retry = Retry::default();
        let get = || web::client().get(url).bearer_auth(token).send();
        while get().await.expect("a response").status() != status {
            retry.pause(&format!("{status} from {url}")).await;
        }
    };
    let admin = format!("{}/gateway", gateway.admin);
    let topology = format!("{}/v2/topology", gateway.rest);
    // This connection stays open, and counts although it is older than the limit.
    let earlier = web::client();
    earlier.get(&topology).send().await.unwrap().text().await.unwrap();
    let [first, second] = ["the-first-admin-token", "the-second-admin-token"];
    for (token, other, limit, status) in [(first, second, 1, 503), (second, first, 0, 200)] {
        gateway.rewrite_with_token(token, &format!("[limits]\nconnections_per_address = {limit}"));
        gateway.signal("HUP");
        becomes(&admin, other, 401).await;
        becomes(&admin, token, 200).await;
        becomes(&topology, token, status).await;
    }
}

#[tokio::test]
async fn the_users_and_the_log_level_change_without_a_restart() {
    let file = |user: &str, level: &str| {
        format!(
            "[log]\nlevel = '{level}'\n[authentication]\nmode = 'basic'\n\
             users = [{{ name = '{user}', password_hash = '{HASH}' }}]\n"
        )
    };
    let folder = Folder::new();
    let path = folder.write("gate.toml", &file("ann", "info"));
    let gateway = Running::start(on_loopback().args(["--config", &path]));
    let started = gateway.err.find("event=started");
    let status_of = async |user: &str| {
        let request = web::client().get(format!("{}/v2/topology", logged_url(&started, "rest")));
        request.basic_auth(user, Some("pw")).send().await.expect("a response").status()
    };
    assert_eq!([status_of("ann").await, status_of("bob").await], [200, 401]);

    folder.write("gate.toml", &file("bob", "debug"));
    signal(gateway.child.id(), "HUP");
    let mut retry = Retry::default();
    while status_of("bob").await != 200 {
        retry.pause("the new user").await;
    }
    assert_eq!(status_of("ann").await, 401);
    gateway.err.until(" DEBUG ");
}

#[tokio::test]
async fn a_new_admin_token_ends_open_streams_and_another_change_does_not() {
    let gateway = Process::embedded("").await;
    let token = "the-first-admin-token";
    let open = async |path: &str| {
        let request = web::client().get(format!("{}{path}", gateway.admin));
        request.bearer_auth(token).send().await.unwrap().error_for_status().unwrap()
    };
    let reload = |token: &str, lines: &str| {
        gateway.rewrite_with_token(token, lines);
        gateway.signal("HUP");
    };
    let mut tap = open("/requests/tap").await;
    let events = open("/broker/events").await;

    reload(token, "[limits]\nin_flight = 77");
    let mut retry = Retry::default();
    let limit = "beegate_limit{limit=\"limits.in_flight\"} 77\n";
    while !gateway.get(&gateway.monitoring, "/metrics").await.contains(limit) {
        retry.pause("the new limit").await;
    }
    gateway.get(&gateway.rest, "/v2/topology").await;
    soon(async { while tap.chunk().await.unwrap().expect("still open") == "\n" {} }).await;

    reload("the-second-admin-token", "");
    for stream in [tap, events] {
        soon(stream.text()).await.expect("it ends");
    }
}

/// Simulates log rotation. Without requests, only the signal can create the new file.
#[tokio::test]
async fn sighup_reopens_rotated_logs() {
    let folder = tempfile::tempdir().expect("a folder");
    let log = folder.path().join("access.log");
    let old = folder.path().join("access.log.1");
    let gateway =
        Process::embedded(&format!("[access_log]\nenabled = true\nfile = {:?}\n", log.display()))
            .await;
    assert!(log.exists());
    std::fs::rename(&log, &old).expect("moved");
    gateway.signal("HUP");
    gateway.logged("event=log_reopened log=access").await;
    assert!(log.exists() && old.exists());
}

#[tokio::test]
async fn the_cost_of_a_reload_grows_only_with_the_number_of_access_rules() {
    let gateway = Process::embedded("[reload]\ncheck_every = '0s'").await;
    let reload = async |prefix: &str, count: usize| {
        // No index distinguishes patterns that begin with a star.
        let rule = |n| format!("[[access.rules]]\neffect = 'deny'\ntenants = ['*/{prefix}{n}']\n");
        let rules: String = (0..count).map(rule).collect();
        gateway.rewrite(&format!("[reload]\ncheck_every = '0s'\n{rules}"));
        let before = gateway.cpu();
        gateway.signal("HUP");
        gateway.logged("event=configuration_reloaded").await;
        gateway.cpu() - before
    };
    // The system counts in ticks, so the small reload is measured several times.
    reload("a", 1_000).await;
    let mut small = std::time::Duration::ZERO;
    for prefix in ["b", "c", "d", "e", "f"] {
        small += reload(prefix, 1_000).await;
    }
    reload("a", 10_000).await;
    let large = reload("b", 10_000).await;
    assert!(large <= small * 3, "{large:?} for 10,000 rules, and {small:?} for five times 1,000");
}
