//! Commands that achieve nothing say so, with the cause and the next step.

use harness::mock::{self, Response};
use serde_json::json;

use crate::dev_process::{Dev, Folder, assert_has, failing, loan, model, service};
use crate::process::{Running, beegate, on_loopback, run};

#[test]
fn jobs_says_why_it_did_nothing() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("charge"))]);
    let instance = dev.instance("charge", "{}");
    let job = dev.first("jobs list", "jobKey");
    let misspelt = dev.fails("jobs charg --complete {}", 1);
    assert_eq!(misspelt, "beegate: there is no job of type charg; did you mean charge?\n");

    let admin = dev.address("admin");
    dev.ok(&format!("job-types pause charge --address {admin}"));
    assert_has(&dev.fails("jobs charge --fail no --json", 1), "is paused");
    dev.ok(&format!("job-types resume charge --address {admin}"));

    let advice =
        format!("{instance} is the key of a process instance; --instance {instance} selects");
    assert_has(&dev.fails(&format!("jobs --key {instance} --complete {{}}"), 1), &advice);
    assert_has(&dev.fails(&format!("jobs --key {instance}"), 0), &advice);

    assert_eq!(dev.json("jobs charge --hold 1h")["key"], job);
    let locked = dev.fails("jobs charge --complete {}", 1);
    assert_has(&locked, &format!("job {job} is locked by the worker 'beegate jobs'"));

    let failed = dev.fails(&format!("jobs --key {job} --fail closed"), 0);
    assert_has(
        &failed,
        &format!("job {job} of type charge at step in instance {instance} has failed"),
    );
    assert_has(&dev.fails("jobs charge --complete {}", 1), &format!("job {job} has an incident"));
    let unknown = dev.fails("jobs --key 7 --complete {}", 1);
    assert_eq!(unknown, "beegate: there is no open job with the key 7\n");
}

#[tokio::test]
async fn every_command_suggests_the_job_type_that_was_misspelt() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("charge"))]);
    let instance = dev.instance("charge", "{}");
    let admin = dev.address("admin");
    let is_listed = || dev.ok(&format!("workers --json --address {admin}")).contains("charge");
    harness::eventually("the broker has announced the job", is_listed).await;
    for command in [
        format!("doctor TYPE --address {admin}"),
        format!("doctor TYPE --json --local --address {admin}"),
        format!("workers TYPE --address {admin}"),
        format!("workers TYPE --disconnect billing --address {admin}"),
        "jobs TYPE --peek".to_owned(),
        format!("jobs TYPE --instance {instance} --complete {{}}"),
    ] {
        let (_, out, err) = run(&mut dev.command(&command.replace("TYPE", "chrage")));
        assert_has(&err, "; did you mean charge?");
        assert!(!out.contains("No worker has asked"), "{out}");
        let (_, _, err) = run(&mut dev.command(&command.replace("TYPE", "charge")));
        assert!(!err.contains("did you mean") && !err.contains("is known"), "{command}: {err}");
    }
}

#[test]
fn resolve_needs_one_key_and_keeps_retries_that_are_left() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.instance("a", "{}");
    let resolve = |options: &str| {
        let key = dev.first("incidents", "incidentKey");
        assert_eq!(dev.json(&format!("resolve {key}{options}")), json!({"incidentKey": key}));
        dev.json("jobs")[0]["retries"].clone()
    };
    assert_has(&dev.fails("jobs a --throw UNCAUGHT", 0), "that raised incident ");
    assert_eq!(resolve(""), 3);
    dev.ok("jobs a --fail no");
    assert_eq!(resolve(""), 1);
    dev.ok("jobs a --fail no");
    assert_eq!(resolve(" --retries 5"), 5);
    dev.ok("jobs a --fail no");
    assert_eq!(resolve(&format!(" --job {}", dev.first("jobs", "jobKey"))), 1);
}

#[test]
fn resolve_reports_an_incident_that_recurs() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", failing("a"))]);
    let instance = dev.instance("a", "{}");
    let old = dev.first("incidents", "incidentKey");
    let (code, out, err) = run(&mut dev.command(&format!("resolve {old}")));
    let new = dev.first("incidents", "incidentKey");
    assert_eq!((code, out.as_str()), (1, ""));
    assert_has(&err, &format!("incident {old} was replaced at once by incident {new}: "));
    assert_has(&dev.fails(&format!("resolve {old}"), 2), "there is no open incident");

    dev.ok(&format!(r#"instances set {instance} --variables {{"missing":"found"}}"#));
    assert_eq!(dev.ok(&format!("resolve {new}")), format!("incident {new} is resolved\n"));
    assert_eq!(dev.first("jobs", "type"), "found");
}

#[test]
fn publish_says_where_the_message_went() {
    let folder = Folder::new();
    loan().iter().for_each(|(name, content)| drop(folder.write(name, content)));
    // On one partition, a subscription opens with its element.
    let dev = Dev::start(&["--partitions", "1", "--seed", folder.path()]);
    let instance = dev.instance("loan", r#"{"loanId":"l-1","amount":1}"#);
    assert_has(&dev.fails("publish withdrawm --key l-1", 0), "Did you mean 'withdrawn'?");
    assert_has(&dev.fails("publish withdrawn --key l1", 0), "'l-1'");
    assert_has(&dev.fails("publish withdrawn", 0), "pass the correlation key with --key");
    assert_has(&dev.ok("publish withdrawn --key l2"), "is published and buffered until ");
    assert_has(&dev.ok("publish withdrawn --key l2 --ttl 0s"), "has reached no instance");
    let (_, out, err) = run(&mut dev.command("publish withdrawn --key l-1"));
    assert_has(&out, &format!("has reached instance {instance}"));
    assert_eq!(err, "");
}

#[test]
fn errors_name_the_cause_and_the_next_step() {
    let (dev, _folder) = Dev::with(&loan());
    let grpc = dev.address("grpc");
    let rest = dev.address("rest");
    // The first keys name no partition, and the last names one.
    for key in ["123", "92251799813685249", "2251799813689999"] {
        for (command, what) in [
            ("instances cancel", "active instance"),
            ("instances set --variables {\"a\":1}", "active instance or element"),
            ("resolve", "open incident"),
            ("tasks complete", "open user task"),
            ("timers fire", "pending timer"),
        ] {
            let expected = format!("beegate: there is no {what} with the key {key}\n");
            assert_eq!(dev.fails(&format!("{command} {key}"), 2), expected);
        }
    }
    for (arguments, expected) in [
        ("start lona", "no process with the id lona is deployed; did you mean loan?"),
        ("start lona --wait", "did you mean loan?"),
        ("start loan --process-version 9", "version '9'"),
        ("start loan.bpmn", "`beegate run loan.bpmn`"),
        ("start loan --variables vars.json", "write @vars.json"),
        ("start loan --variables {amount:1}", "pass \"@FILE\""),
        ("deploy *.bpmn", "name a folder instead of using a wildcard"),
        ("decisions evaluate riks", "no decision with the id riks is deployed; did you mean risk?"),
        ("decisions evaluate risk --variables [1]", "the variables are not a JSON object"),
        (&format!("instances --rest-address {grpc}"), "speaks gRPC, not HTTP/1.1"),
        (&format!("workers --address {grpc}"), "speaks gRPC, not HTTP/1.1"),
        (&format!("status --address {rest}"), "speaks HTTP, not gRPC"),
        ("status --tls", "leave out --tls"),
    ] {
        assert_has(&dev.fails(arguments, 2), expected);
    }
}

#[test]
fn check_notes_what_the_files_use_but_lack() {
    let folder = Folder::new();
    let call = |id| format!(r#"<zeebe:calledElement processId="{id}"/>"#);
    let form = r#"<zeebe:userTask/><zeebe:formDefinition formId="review"/>"#;
    let caller = folder.write("a.bpmn", &model("a", "callActivity", &call("chlid")));
    let child = folder.write("b.bpmn", &model("child", "userTask", form));
    folder.write("c.bpmn", &model("c", "callActivity", &call("=computed")));
    folder.write("d.bpmn", &model("d", "callActivity", &call("child")));
    let check = |path: &str| run(beegate().args(["check", "--strict", path]));
    let misspelt = format!(
        "beegate: note: {caller}:6: the process chlid is not in these files; did you mean child?\n"
    );
    let lacks_form = format!("beegate: note: {child}:6: the form review is not in these files\n");
    let passed = "can be deployed\nchecked for Camunda 8.10\n";
    assert_eq!(check(&child), (0, format!("{child} {passed}"), lacks_form));
    folder.write("e.form", r#"{"id": "review", "components": []}"#);
    assert_eq!(check(folder.path()), (0, format!("5 files {passed}"), misspelt));
}

#[tokio::test]
async fn jobs_warns_of_what_it_could_not_look_up() {
    // A REST API that finds a job, and fails all other requests.
    let rest = mock::serve(|request| {
        let status = if request.url.path() == "/v2/jobs/search" { 200 } else { 500 };
        Response::new(status).set_body_json(json!({"items": [{
            "jobKey": "1", "type": "a", "state": "CREATED", "retries": 1, "tenantId": "t",
            "processDefinitionKey": 2, "processDefinitionId": "a", "processInstanceKey": 3,
            "elementInstanceKey": 4,
        }]}))
    });
    let commands = move || {
        let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
        dev.instance("a", "{}");
        let job = dev.first("jobs", "jobKey");
        let grpc = dev.address("grpc");
        let throw = format!("jobs a --throw E --address {grpc} --rest-address {rest}");
        let publish = throw.replace("jobs a --throw E", "publish m");
        assert_has(&dev.fails(&publish, 0), "has reached: the gateway returned 500");
        let warning = format!("cannot check whether job {job} has an incident");
        assert_has(&dev.fails(&throw, 0), &warning);
        assert_has(
            &dev.fails(&throw, 1),
            "cannot determine why jobs wait: the gateway returned 500",
        );
    };
    tokio::task::spawn_blocking(commands).await.expect("the commands warn");
}

#[test]
fn invalid_variables_leave_no_job_locked() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.instance("a", "{}");
    // The second is JSON, which only the gateway refuses.
    for invalid in ["{done:true}", r#"{"a":123456789012345678901234567890}"#] {
        dev.fails(&format!("jobs a --complete {invalid}"), 2);
    }
    let job: serde_json::Value =
        serde_json::from_str(&dev.ok("jobs a --complete {}")).expect("JSON in a pipe");
    assert_eq!((&job["elementId"], &job["retries"]), (&json!("step"), &json!(3)));
}

#[tokio::test]
async fn doctor_gives_no_all_clear_before_a_gateway_has_known_a_broker() {
    let contact = format!("cluster.initial_contact_points={}", harness::ports::address());
    let admin = harness::ports::address();
    let port = format!("admin.port={}", admin.port());
    let settings = [&contact, &port, "authentication.mode=none"].map(|it| ["--set", it]);
    let gateway = Running::start(on_loopback().args(settings.concat()));
    gateway.err.until("event=started");
    let doctor =
        || run(beegate().args(["doctor", "--timeout", "90s", "--address", &admin.to_string()]));
    harness::eventually("a problem", || {
        let (code, out, err) = doctor();
        let verdict = if code == 0 { "is still joining its cluster" } else { "[no_broker]" };
        assert!(out.contains(verdict) && !out.contains("No problems"), "{out}{err}");
        code == 1
    })
    .await;
}

#[test]
fn the_hints_say_what_a_container_needs() {
    let publish = "publish its ports only on 127.0.0.1";
    let plain = Running::start(&mut on_loopback());
    let log = plain.err.until("event=embedded_broker");
    assert_has(&log, "data=\"in memory, and lost on exit");
    assert_has(&log, &format!("In a container, add --ip 0.0.0.0 and {publish}"));
    // As in the image.
    let (code, _, error) = run(beegate().env("BEEGATE_BROKER_ENABLED", "false"));
    assert!(code == 78 && error.contains("`dev --ip 0.0.0.0`"), "{code}: {error}");
    let dev = Running::start(on_loopback().arg("dev"));
    assert_has(&dev.out.until("Press Ctrl-C"), &format!("add --ip 0.0.0.0 and {publish}"));
}

#[cfg(target_os = "linux")]
#[test]
fn a_data_folder_that_may_not_be_written_names_the_path_and_the_user() {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    use std::process::Command;

    let folder = tempfile::tempdir().expect("a folder");
    let user = folder.path().metadata().expect("it exists").uid();
    let mut dev = on_loopback();
    dev.args(["dev", "--data"]).arg(folder.path());
    Running::start(&mut dev).out.until("Press Ctrl-C");
    for path in [folder.path().join("partition-1.db"), folder.path().to_owned()] {
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o555)).expect("ours");
        // Root ignores file modes unless it gives up that capability.
        let mut command = Command::new(if user == 0 { "setpriv" } else { "env" });
        command.args((user == 0).then_some("--bounding-set=-dac_override"));
        let variables = dev.get_envs().filter_map(|(name, value)| Some((name, value?)));
        let (code, _, error) =
            run(command.arg(dev.get_program()).args(dev.get_args()).envs(variables));
        assert_eq!(code, 1, "{error}");
        assert_has(&error, &format!("{}: this process, with the user id {user}, ", path.display()));
    }
    std::fs::set_permissions(&folder, std::fs::Permissions::from_mode(0o755)).expect("ours");
}
