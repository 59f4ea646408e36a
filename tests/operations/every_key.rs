//! Walks over all keys: `beegate check`, the start and a reload must agree.

use std::collections::BTreeMap;

use beegate::config::{Config, parse_duration};
use harness::{Retry, web};
use serde_json::{Value, json};

use crate::dev_process::Folder;
use crate::page::HASH;
use crate::process::{Running, beegate, logged_url, on_loopback, run, signal};

/// Keys with their values in TOML.
type File = BTreeMap<String, String>;

const TOKEN: &str = "the-first-admin-token";

fn parse(lines: &str) -> File {
    let pairs = lines.lines().map(|line| line.trim().split_once(" = ").expect("key = value"));
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn write(folder: &Folder, file: &File) -> String {
    let lines: String = file.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
    folder.write("gate.toml", &lines)
}

fn users(name: &str) -> String {
    format!("[{{ name = '{name}', password_hash = '{HASH}', tenants = ['a'] }}]")
}

fn is_size(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit()) && text.ends_with('B')
}

/// The first file of the walk.
fn base() -> File {
    let mut file = parse(&format!(
        "admin.token = '{TOKEN}'
         authentication.mode = 'basic'
         authentication.users = {}
         broker.command_port = 0
         broker.internal_port = 0
         log.errors_per_second = 0
         proxies.trusted = ['127.0.0.1']
         reload.check_every = '0s'",
        users("ann")
    ));
    for table in ["grpc", "rest", "monitoring", "admin"] {
        file.extend(parse(&format!("{table}.host = '127.0.0.1'\n{table}.port = 0")));
    }
    file.extend(parse("cluster.host = '127.0.0.1'"));
    file
}

/// Another valid value. A new key needs a line here if the value for its type is not valid.
fn other_value(key: &str, current: &Value) -> String {
    let name = key.rsplit('.').next().expect("a name");
    let value = match (name, current) {
        ("users", _) => return users("bob"),
        ("tenant_mapping", _) => return "[{ user = 'ann', tenants = ['b'] }]".to_owned(),
        ("rules", _) => return "[{ effect = 'report', operations = ['deploy'] }]".to_owned(),
        ("errors_per_second", _) => json!(1000),
        (_, Value::Bool(flag)) => json!(!flag),
        (_, Value::Number(number)) => number.as_u64().map_or(json!(0.5), |it| json!(it + 1)),
        (_, Value::String(text)) if parse_duration(text).is_ok() => json!("7s"),
        (_, Value::String(text)) if is_size(text) => json!("31MB"),
        ("host" | "advertised_host" | "trusted", _) => json!("127.0.0.2"),
        ("initial_contact_points" | "contact_points", _) => json!("127.0.0.1:1"),
        ("allowed_origins" | "export_to" | "otlp_endpoint" | "reads_from" | "token_url", _) => {
            json!("http://127.0.0.1:1")
        }
        ("base_path" | "forward_paths", _) => json!("/other"),
        ("broker_racks" | "otlp_headers" | "resource_attributes" | "secrets", _) => json!("a=b"),
        ("clients" | "tenants" | "limits", _) => json!("a rate=5"),
        ("camunda_version", _) => json!("8.8"),
        ("client_certificates", _) => json!("optional"),
        ("compression", _) => json!("gzip"),
        ("format", _) => json!(if current == "json" { "text" } else { "json" }),
        ("header", _) => json!("forwarded"),
        ("input_mappings" | "output_mappings", _) => json!("ordered"),
        ("keys", _) => json!("string"),
        ("level", _) => json!("debug"),
        ("mode" | "store", _) => json!("none"),
        ("modules", _) => json!("h2=warn"),
        ("ping_policy", _) => json!("strict"),
        ("provider", _) => json!("generic"),
        ("proxy_protocol", _) => json!("accept"),
        ("reject_unknown_fields", _) => json!("true"),
        ("topology_addresses", _) => json!("gateways"),
        _ => json!("another-long-text"),
    };
    value.to_string()
}

/// The other keys that a key's new value needs.
fn companions(key: &str) -> File {
    let tls = |table: &str| {
        format!(
            "{table}.enabled = true
             {table}.certificate_chain_file = 'a.pem'
             {table}.private_key_file = 'a.key'"
        )
    };
    parse(&match key {
        _ if key.ends_with("tls.enabled") => tls(key.trim_end_matches(".enabled")),
        "authentication.accept_certificates" => {
            tls("grpc.tls")
                + "\ngrpc.tls.client_certificates = 'optional'\ngrpc.tls.client_ca_file = 'a.pem'"
        }
        "broker.cluster_size" => "broker.data = 'data'".to_owned(),
        "broker.enabled" => "cluster.initial_contact_points = '127.0.0.1:1'".to_owned(),
        "broker.unique_business_ids" => "broker.partitions = 1".to_owned(),
        "fleet.previous_secret" => "fleet.secret = 'the-newer-fleet-secret'".to_owned(),
        "rest.forward_paths" => "rest.reads_from = 'http://127.0.0.1:1'".to_owned(),
        "workers.backlog.user" | "workers.backlog.password" => {
            "workers.backlog.user = 'a'\nworkers.backlog.password = 'b'".to_owned()
        }
        "workers.backlog.client_id"
        | "workers.backlog.client_secret"
        | "workers.backlog.token_url" => "workers.backlog.client_id = 'a'
             workers.backlog.client_secret = 'b'
             workers.backlog.token_url = 'http://127.0.0.1:1'"
            .to_owned(),
        _ => String::new(),
    })
}

/// `/config`, as soon as the admin port accepts the file's token.
async fn shown(client: &reqwest::Client, admin: &str, file: &File) -> Value {
    let token = file["admin.token"].trim_matches(['"', '\'']);
    let mut retry = Retry::default();
    loop {
        let request = client.get(format!("{admin}/config")).bearer_auth(token);
        let response = request.send().await.expect("a response");
        if response.status() == 200 {
            return response.json().await.expect("JSON");
        }
        retry.pause("the new token").await;
    }
}

#[tokio::test]
async fn each_changed_key_applies_or_is_named_as_waiting_and_blocks_no_other() {
    let folder = Folder::new();
    let gateway = Running::start(beegate().args(["--config", &write(&folder, &base())]));
    let admin = logged_url(&gateway.err.find("event=started"), "admin");
    let client = web::client();
    let first = shown(&client, &admin, &base()).await;

    for (step, key) in Config::keys().iter().enumerate() {
        let before = &first["keys"][key];
        let mut file = base();
        file.insert("abuse.resets".to_owned(), (2000 + step).to_string());
        file.extend(companions(key));
        file.insert(key.clone(), other_value(key, &before["value"]));
        write(&folder, &file);
        signal(gateway.child.id(), "HUP");
        let outcome = gateway.err.find("cause=SIGHUP");
        assert!(outcome.contains("event=configuration_reloaded"), "{key}: {outcome}");

        let after = shown(&client, &admin, &file).await;
        assert_eq!(after["keys"]["abuse.resets"]["value"].to_string(), file["abuse.resets"]);
        let value = &after["keys"][key]["value"];
        if before["reloadable"] == true {
            let changed = after["last_reload"]["changed"].as_array().expect("a list");
            assert!(changed.contains(&json!(key)), "{key}: {outcome}");
            assert!(*value != before["value"] || value == "******", "{key} is still {value}");
        } else {
            // The offset is resolved into the ports.
            let named = if key == "port_offset" { "cluster.port" } else { key };
            let notice = gateway.err.find("event=configuration_needs_restart");
            assert!(notice.contains(&format!("{named} (")), "{key}: {notice}");
            assert_eq!(*value, before["value"], "{key}");
        }
    }
}

/// Gives each duration, size and number the first of these values that is valid for it.
fn extreme_file(duration: &str, size: &str, numbers: &[i64]) -> File {
    let mut config = serde_json::to_value(Config::defaults()).expect("JSON");
    let mut file = File::new();
    for key in Config::keys() {
        // The machine decides how many threads can start.
        if key.ends_with("port") || key == "port_offset" || key.starts_with("threads.") {
            continue;
        }
        let pointer = format!("/{}", key.replace('.', "/"));
        let values = match config.pointer(&pointer).expect("a value") {
            Value::String(text) if parse_duration(text).is_ok() => vec![json!(duration)],
            Value::String(text) if is_size(text) => vec![json!(size)],
            Value::Number(_) => numbers.iter().map(|number| json!(number)).collect(),
            _ => continue,
        };
        for value in values {
            let mut changed = config.clone();
            *changed.pointer_mut(&pointer).expect("a value") = value.clone();
            let parsed = serde_json::from_value::<Config>(changed.clone());
            if parsed.is_ok_and(|config| config.validate().is_ok()) {
                config = changed;
                file.insert(key, value.to_string());
                break;
            }
        }
    }
    assert!(file.len() > 50, "{file:?}");
    file
}

#[tokio::test]
async fn the_extremes_that_check_passes_start_and_reload() {
    let largest = [i64::MAX, u32::MAX.into(), i32::MAX.into()];
    for mut file in [
        extreme_file("0s", "0B", &[0]),
        extreme_file("1ns", "1B", &[1]),
        extreme_file(&format!("{}s", u64::MAX), &format!("{}B", usize::MAX), &largest),
    ] {
        file.extend(parse("fleet.cluster_id = 'fleet'\nidempotency.enabled = true"));
        let folder = Folder::new();
        let path = write(&folder, &file);
        let (code, _, errors) = run(on_loopback().args(["check", "--config", &path]));
        assert_eq!(code, 0, "{errors}");

        // A panic in its log fails the test.
        let gateway = Running::start(on_loopback().args(["--config", &path]));
        let rest = logged_url(&gateway.err.find("event=started"), "rest");
        let creation = json!({"processDefinitionId": "unknown"});
        let request = web::client().post(format!("{rest}/v2/process-instances")).json(&creation);
        // With such limits, the gateway may also close the connection.
        if let Ok(response) = request.header("idempotency-key", "a").send().await {
            assert_ne!(response.status(), 500);
        }
        signal(gateway.child.id(), "HUP");
        let outcome = gateway.err.find("cause=SIGHUP");
        assert!(outcome.contains("event=configuration_unchanged"), "{outcome}");
    }
}

#[test]
fn a_module_that_cannot_exist_is_a_warning_for_check_the_start_and_a_reload() {
    let folder = Folder::new();
    let path = folder.write("gate.toml", "log.modules = ['io.camunda.*=debug']");
    let warning = "log.modules has no effect: 'io.camunda.*' is not a module name";
    let (code, _, errors) = run(beegate().args(["check", "--config", &path]));
    assert!(code == 0 && errors.contains(warning), "{errors}");
    let gateway = Running::start(on_loopback().args(["--config", &path]));
    assert!(gateway.err.until("event=started").contains(warning));

    folder.write("gate.toml", "log = { level = 'debug', modules = ['a b=info'] }");
    signal(gateway.child.id(), "HUP");
    gateway.err.until("'a b' is not a module name");
    gateway.err.until(" DEBUG ");
}
