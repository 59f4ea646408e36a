//! The commands for models, instances, jobs, incidents and user tasks.

use std::time::Instant;

use harness::certificates::Authority;
use harness::{TEST_TIMEOUT, web};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, failing, model, script, service};
use crate::process::{Running, beegate, run};

/// CSI, ESC and a right-to-left override. XML cannot have ESC.
const HOSTILE: [char; 3] = ['\u{9b}', '\u{1b}', '\u{202e}'];

fn fields(items: &Value, name: &str) -> Vec<String> {
    let items = items.as_array().expect("an array").iter();
    items.map(|item| item[name].as_str().expect("a string").to_owned()).collect()
}

#[tokio::test]
async fn run_follows_an_instance_to_its_end() {
    let dev = Dev::start(&[]);
    let folder = Folder::new();
    let file = folder.write("a.bpmn", &service("a"));
    let mut running =
        Running::start(&mut dev.command(&format!("run {file} --variables {{\"x\":1}}")));
    let before = running.out.until("step waits for a worker for its job of type 'a' (job ");
    assert!(
        before.contains("is started\n  start (start event)\n  step (service task)\n"),
        "{before}"
    );
    dev.ok("jobs a --complete {\"y\":2}");
    assert_eq!(running.ended().await, Some(0));
    let after = running.out.rest();
    assert!(after.contains("  end (end event)\ninstance "), "{after}");
    assert!(after.ends_with(" is completed\n{\"x\":1,\"y\":2}\n"), "{after}");

    let mut running = Running::start(&mut dev.command(&format!("run {file}")));
    running.out.until("waits for a worker");
    let key = &fields(&dev.json("instances --state active"), "processInstanceKey")[0];
    dev.ok(&format!("instances cancel {key}"));
    assert_eq!(running.ended().await, Some(1));

    let second = folder.write("b.bpmn", &script("b", "6 * 7"));
    let result = dev.json(&format!("run {second} {file}"));
    assert_eq!(
        (&result["state"], &result["variables"]),
        (&"COMPLETED".into(), &json!({"result": 42}))
    );
    let (code, _, err) = run(&mut dev.command(&format!("run {}", folder.path())));
    assert_eq!((code, err.as_str()), (2, "beegate: pass --process with one of: a, b\n"));

    let (code, out, _) =
        run(&mut dev.command(&format!("run {}", folder.write("c.bpmn", &failing("c")))));
    assert!(code == 1 && out.contains("step has incident "), "{out}");
}

#[test]
fn run_passes_an_access_rule_that_stops_another_process() {
    let folder = Folder::new();
    let rule = "[[access.rules]]\neffect = 'deny'\noperations = ['start']\nnames = ['b']\n";
    let config = folder.write("rules.toml", rule);
    let dev = Dev::start(&["--config", &config]);
    dev.ok(&format!("run {}", folder.write("a.bpmn", &script("a", "1"))));
    let stopped = folder.write("b.bpmn", &script("b", "1"));
    let (code, _, err) = run(&mut dev.command(&format!("run {stopped}")));
    assert!(code == 2 && err.contains("Access rule 1 denies"), "{err}");
}

#[test]
fn waiting_too_long_is_not_a_connection_error() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    for arguments in ["start a --wait".to_owned(), format!("run {}", folder.path())] {
        let (code, _, err) = run(&mut dev.command(&format!("{arguments} --timeout 3s")));
        assert_eq!(code, 2, "{err}");
        assert!(
            err.contains("did not complete within 3s (--timeout) and is still running"),
            "{err}"
        );
    }
    assert_eq!(fields(&dev.json("instances list"), "state"), ["ACTIVE", "ACTIVE"]);
}

#[test]
fn instances_are_listed_described_and_canceled() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a")), ("more/b.bpmn", script("b", "1"))]);
    assert_eq!(dev.ok("instances list"), "there are no process instances\n");
    let large = "x".repeat(70_000);
    let variables = folder.write("v.json", &json!({"large": large, "n": [1]}).to_string());
    let key = dev.ok(&format!("start a --variables @{variables}")).trim().to_owned();
    dev.ok("start b --wait");
    assert_eq!(fields(&dev.json("instances list"), "processDefinitionId"), ["b", "a"]);
    assert_eq!(fields(&dev.json("instances --process a"), "processInstanceKey"), [key.as_str()]);
    let (_, out, err) = run(&mut dev.command("instances list --limit 1"));
    assert!(out.starts_with("instance  ") && out.lines().count() == 2, "{out}");
    assert!(err.contains("showing 1 of 2 process instances"), "{err}");

    let described = dev.json(&format!("instances describe {key}"));
    assert_eq!(described["variables"], json!({"large": large, "n": [1]}));
    assert_eq!(fields(&described["elementInstances"], "state"), ["COMPLETED", "ACTIVE"]);
    assert_eq!(fields(&described["jobs"], "type"), ["a"]);
    let text = dev.ok(&format!("instances describe {key}"));
    assert!(text.contains("\nstate        ACTIVE\n") && text.contains("\nn         -      [1]\n"));

    let (code, out, err) = run(&mut dev.command(&format!("instances cancel {key}9 {key}")));
    assert_eq!((code, out), (2, format!("instance {key} is canceled\n")), "{err}");
    assert_eq!(fields(&dev.json("instances --state canceled"), "processInstanceKey"), [key]);
    let (code, _, err) = run(&mut dev.command("instances describe 1"));
    assert!(code == 2 && err.contains("404"), "{err}");
}

#[test]
fn long_lists_are_fetched_page_by_page() {
    let seed = json!({"start": [{"process": "a", "times": 1010}]}).to_string();
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a")), ("seed.json", seed)]);
    let keys = fields(&dev.json("instances --limit 1005"), "processInstanceKey");
    assert_eq!(keys.iter().collect::<std::collections::BTreeSet<_>>().len(), 1005);
}

#[test]
fn incidents_tasks_and_jobs_are_listed_while_they_are_open() {
    let task =
        model("t", "userTask", r#"<zeebe:userTask/><zeebe:assignmentDefinition assignee="kim"/>"#);
    let (dev, _folder) =
        Dev::with(&[("i.bpmn", failing("i")), ("j.bpmn", service("j")), ("t.bpmn", task)]);
    let keys = ["i", "j", "t"].map(|id| dev.ok(&format!("start {id}")).trim().to_owned());
    for (list, key) in ["incidents list", "jobs j --peek", "tasks --assignee kim"].iter().zip(&keys)
    {
        assert_eq!(fields(&dev.json(list), "processInstanceKey"), [key.as_str()], "{list}");
        assert!(dev.ok(list).contains(key), "{list}");
    }
    assert_eq!(dev.json("tasks list --assignee lee"), json!([]));
    assert_eq!(dev.json("incidents --process j"), json!([]));
    assert_eq!(dev.json("jobs j")["processInstanceKey"], keys[1], "looking has not locked the job");

    dev.ok(&format!("instances cancel {}", keys.join(" ")));
    for list in ["incidents", "jobs", "tasks"] {
        assert_eq!(dev.json(list), json!([]), "{list}");
    }
    assert_eq!(fields(&dev.json("incidents --all"), "state"), ["RESOLVED"]);
    assert_eq!(fields(&dev.json("tasks --all"), "state"), ["CANCELED"]);
}

#[tokio::test]
async fn a_job_stays_listed_whatever_happens_to_it_before_its_end() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.ok("start a");
    let key = dev.json("jobs a --hold 1h")["key"].as_str().expect("a key").to_owned();
    let client = web::client();
    let job = format!("{}/v2/jobs/{key}", dev.address("rest"));
    for request in [
        client.patch(&job).json(&json!({"changeset": {"timeout": 7_200_000}})),
        client.post(format!("{job}/failure")).json(&json!({"retries": 0})),
    ] {
        assert_eq!(request.send().await.expect("a response").status(), 204);
        assert_eq!(fields(&dev.json("jobs"), "jobKey"), [key.as_str()]);
    }
}

#[test]
fn deploy_and_check_take_the_same_folders_and_locate_errors() {
    let dev = Dev::start(&[]);
    let folder = Folder::new();
    for (name, id) in [("a.bpmn", "a"), ("x/y/B.BPMN", "b"), ("target/a.bpmn", "a")] {
        folder.write(name, &service(id));
    }
    let (code, out, err) = run(beegate().args(["check", folder.path()]));
    assert_eq!((code, out.lines().next()), (0, Some("2 files can be deployed")));
    assert!(err.contains("/target is skipped"), "{err}");
    let deploy = format!("deploy {}", folder.path());
    assert_eq!(fields(&dev.json(&deploy)["deployments"], "id"), ["a", "b"]);

    let broken = folder.write("x/a.bpmn", &script("c", "(("));
    let checked = run(beegate().args(["check", folder.path()]));
    let deployed = run(&mut dev.command(&deploy));
    assert_eq!((checked.0, deployed.0), (1, 2));
    for output in [checked.1, deployed.2] {
        let mut lines = output.lines().map(str::trim).skip_while(|line| !line.contains("Element"));
        let element = lines.next().expect("an element");
        assert!(
            element.starts_with(&format!("'{broken}'")) && element.ends_with("(line 6)"),
            "{output}"
        );
        assert!(lines.next().is_some_and(|line| line.starts_with("- ERROR: ")), "{output}");
    }

    let watching = Running::start(&mut dev.command(&format!("{deploy} --watch")));
    watching.err.until("(line 6)");
    folder.write("x/a.bpmn", &script("c", "1"));
    watching.out.until("process c, version 1");
}

#[test]
fn events_show_a_deployment_once() {
    let (dev, folder) = Dev::with(&[("a.bpmn", script("a", "1"))]);
    let events = Running::start(beegate().args(["events", "--address", dev.address("admin")]));
    // The stream has only new events, so instances start until one shows that it is open.
    let began = Instant::now();
    while events.out.try_next().is_none() {
        assert!(began.elapsed() < TEST_TIMEOUT, "no events");
        dev.ok("start a --wait");
    }
    dev.ok(&format!("deploy {}", folder.write("b.bpmn", &script("b", "1"))));
    // An instance on each partition comes after that partition's record of the deployment.
    let keys = [(); 3].map(|()| dev.ok("start b").trim().to_owned());
    let seen: String =
        keys.iter().map(|_| events.out.until(" b: the instance is completed")).collect();
    assert_eq!(seen.matches("process b, version 1").count(), 1, "{seen}");
}

#[test]
fn no_command_lets_text_control_the_terminal() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let text = String::from_iter(HOSTILE);
    let variables = json!({ &text: text });
    let broken = folder.write(&format!("{text}.bpmn"), &script("b", "\u{9b}31m\u{202e}(("));
    let fine = folder.write("c.bpmn", &script("c", "1"));
    let config = folder.write("c.toml", "fleet.rack_id = \"\\u009b\\u202e\"");
    let yaml = folder.write("c.yaml", "zeebe.gateway.cluster.clusterName: \"\\u009b\\u202e\"");
    let key = dev.ok(&format!("start a --variables {variables}"));
    let calls = [
        format!("deploy {broken}"),
        format!("run {fine} --variables {variables}"),
        format!("start c --wait --variables {variables}"),
        format!("start {text}"),
        format!("instances describe {}", key.trim()),
        format!("jobs {text}"),
        format!("jobs {text} --complete {{}}"),
        format!("publish {text} --key {text}"),
        format!("evaluate \"{text}\""),
        format!("decisions evaluate {text}"),
        format!("instances move {} --from {text} --to end", key.trim()),
    ];
    let calls = calls.iter().flat_map(|call| [call.clone(), format!("{call} --json")]);
    let mut commands: Vec<_> = calls.map(|call| dev.command(&call)).collect();
    for local in [
        format!("check {broken}"),
        format!("check {broken} --json"),
        format!("check {text}"),
        format!("check --set {text}=1"),
        format!("--print-config --config {config}"),
        format!("convert {yaml}"),
        format!("dev --ephemeral --seed {}", folder.path()),
        format!("--{text}"),
    ] {
        commands.push(beegate());
        commands.last_mut().expect("a command").args(local.split(' '));
    }
    for mut command in commands {
        let (_, out, err) = run(&mut command);
        assert!(!out.contains(HOSTILE) && !err.contains(HOSTILE), "{command:?}: {out:?} {err:?}");
    }
    let job = dev.ok("jobs a");
    assert!(!job.contains(HOSTILE));
    assert_eq!(serde_json::from_str::<Value>(&job).expect("JSON")["variables"], variables);
}

#[test]
fn one_address_from_any_source_is_enough() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let port = |name| dev.address(name).rsplit(':').next().expect("a port");
    folder.write(
        "here/config.toml",
        &format!("grpc.port = {}\nrest.port = {}", port("grpc"), port("rest")),
    );
    let grpc = dev.address("grpc");
    let rest = dev.address("rest");
    let closed = "127.0.0.1:1";
    let base = format!("{rest}/v2");
    for (flags, variables, directory) in [
        (
            vec!["--address", grpc],
            vec![("ZEEBE_ADDRESS", closed), ("CAMUNDA_REST_ADDRESS", closed)],
            "",
        ),
        (vec!["--rest-address", rest], vec![], ""),
        (vec![], vec![("CAMUNDA_BASE_URL", base.as_str()), ("BEEGATE_GRPC_PORT", "1")], ""),
        (vec![], vec![], "/here"),
    ] {
        for arguments in [["start", "a"], ["instances", "list"]] {
            let mut command = beegate();
            command.args(arguments).args(["--timeout", "90s"]).args(&flags).envs(variables.clone());
            let (code, _, err) = run(command.current_dir(format!("{}{directory}", folder.path())));
            assert_eq!(code, 0, "{command:?}: {err}");
        }
    }
    assert_eq!(fields(&dev.json("instances"), "state").len(), 4);
}

#[test]
fn a_grpc_address_leads_to_a_rest_port_that_alone_has_tls() {
    let folder = Folder::new();
    let authority = Authority::new("test");
    let server = authority.issue("gateway");
    let config = format!(
        "rest.tls = {{ enabled = true, certificate_chain_file = '{}', private_key_file = '{}' }}",
        folder.write("chain", &server.chain),
        folder.write("key", &server.key)
    );
    let dev = Dev::start(&["--config", &folder.write("gate.toml", &config)]);
    let mut command = beegate();
    command.args(["instances", "--timeout", "90s"]).env("ZEEBE_ADDRESS", dev.address("grpc"));
    command.env("CAMUNDA_CA_CERTIFICATE_PATH", folder.write("ca", &authority.certificate));
    let (code, _, err) = run(&mut command);
    assert_eq!(code, 0, "{err}");
}

#[test]
fn commands_use_tls_client_certificates_and_credentials() {
    let folder = Folder::new();
    let authority = Authority::new("test");
    let server = authority.issue("gateway");
    let client = authority.issue("client");
    let ca = folder.write("ca", &authority.certificate);
    let tls = format!(
        "{{ enabled = true, certificate_chain_file = '{}', private_key_file = '{}', \
         client_certificates = 'required', client_ca_file = '{ca}' }}",
        folder.write("chain", &server.chain),
        folder.write("key", &server.key)
    );
    let users = format!("[{{ name = 'demo', password_hash = '{}' }}]", crate::verify::RIGHT_HASH);
    let config = format!(
        "grpc.tls = {tls}\nrest.tls = {tls}\nadmin.tls = {tls}\nadmin.token = '0123456789abcdef'\n\
         [authentication]\nmode = 'basic'\nusers = {users}"
    );
    let config = folder.write("gate.toml", &config);
    folder.write("a.bpmn", &script("a", "1"));
    let dev = Dev::start(&["--config", &config, "--watch", folder.path()]);
    let variables = [
        ("CAMUNDA_SECURE_CONNECTION", "true".to_owned()),
        ("CAMUNDA_CA_CERTIFICATE_PATH", ca),
        ("CAMUNDA_MTLS_CERT_PATH", folder.write("client-chain", &client.chain)),
        ("CAMUNDA_MTLS_KEY_PATH", folder.write("client-key", &client.key)),
        ("CAMUNDA_BASIC_AUTH_USERNAME", "demo".to_owned()),
        ("CAMUNDA_BASIC_AUTH_PASSWORD", "right".to_owned()),
    ];
    let command = |arguments: &str| {
        let mut command = dev.command(arguments);
        command.envs(variables.clone());
        command
    };
    let events = format!("events --config {config} --address {}", dev.address("admin"));
    let mut events = Running::start(&mut command(&events));
    while events.out.try_next().is_none() {
        let (code, _, err) = run(&mut command(&format!("run {}", folder.path())));
        assert_eq!(code, 0, "{err}");
        assert!(events.child.try_wait().expect("a child").is_none(), "{}", events.err.rest());
    }
    let (code, _, err) = run(command("instances").env("CAMUNDA_BASIC_AUTH_PASSWORD", "wrong"));
    assert!(code == 2 && err.contains("Unauthenticated") && err.contains("--user"), "{err}");
    let rest = dev.address("rest").replace("https", "http");
    for arguments in ["status".to_owned(), format!("instances --rest-address {rest}")] {
        let (_, _, err) = run(&mut dev.command(&arguments));
        assert!(err.contains("speaks TLS: pass --tls"), "{arguments}: {err}");
    }
    let other = folder.write("other", &Authority::new("test").certificate);
    let (_, _, err) = run(command("status").env("CAMUNDA_CA_CERTIFICATE_PATH", other));
    assert!(err.contains("with --ca-file"), "{err}");
    let mut anonymous = command("status");
    anonymous.env_remove("CAMUNDA_MTLS_CERT_PATH").env_remove("CAMUNDA_MTLS_KEY_PATH");
    let (_, _, err) = run(&mut anonymous);
    assert!(err.contains("requires a client certificate") && err.contains("--cert-file"), "{err}");
}

#[test]
fn completions_cover_commands_and_options() {
    for shell in ["bash", "zsh", "fish"] {
        let (code, script, _) = run(beegate().args(["completions", shell]));
        assert!(
            code == 0 && script.contains("describe") && script.contains("ephemeral"),
            "{shell}"
        );
    }
}
