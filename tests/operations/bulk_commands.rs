//! Commands that act on many things: they do the rest after a failure, and name what failed.

use std::sync::Mutex;

use harness::eventually;
use harness::mock::{self, Response};
use harness::models::{call_activity, for_each, io, mapped_task, repeated, task};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, failing, one_step, service};
use crate::process::run;

const HTTP: &str = "io.camunda:http-json:1";

/// A process `p` with one job of type `p` for each of the `items`.
fn with_many_jobs(extensions: &str) -> String {
    one_step("p", &repeated(&mapped_task("step", "p", extensions), &for_each("items", false)))
}

/// Like [`Dev::ok`], for a command that does not itself wait for a quota.
async fn admitted(dev: &Dev, arguments: &str) -> String {
    let mut output = String::new();
    eventually(arguments, || {
        let (code, out, _) = run(&mut dev.command(arguments));
        output = out;
        code == 0
    })
    .await;
    output.trim().to_owned()
}

fn with_quota(model: &str) -> Dev {
    let quota = ["--set=quotas.client.rate=20", "--set=quotas.client.burst=1"];
    Dev::start(&["--seed", model, quota[0], quota[1], "--set=broker.secrets=KEY=S3CRET"])
}

#[tokio::test]
async fn an_instance_covers_more_called_instances_than_one_search_takes() {
    let call =
        repeated(&call_activity("step", "child"), &for_each("for i in 1..1010 return i", false));
    let (dev, _folder) =
        Dev::with(&[("p.bpmn", one_step("p", &call)), ("c.bpmn", failing("child"))]);
    let key = dev.instance("p", "{}");
    dev.request("monitoring", "GET /actuator/idle", Value::Null).send().await.expect("responds");
    let resolve = format!("resolve --instance {key}");
    eventually("all match", || dev.fails(&resolve, 2).contains("matches 1010 open")).await;
    let listed = dev.json(&format!("incidents --instance {key} --limit 2000"));
    assert_eq!(listed.as_array().map(Vec::len), Some(1010));
}

#[test]
fn a_job_that_has_ended_meanwhile_does_not_stop_the_others() {
    let end = "</bpmn:multiInstanceLoopCharacteristics>";
    let first_wins = format!("<bpmn:completionCondition>=true</bpmn:completionCondition>{end}");
    let (dev, _folder) = Dev::with(&[("p.bpmn", with_many_jobs("").replace(end, &first_wins))]);
    for _ in 0..3 {
        dev.instance("p", r#"{"items":[1,2]}"#);
    }
    let jobs = dev.json("jobs");
    let errors = dev.fails("jobs p --complete {}", 2);
    assert_eq!(errors.matches("no such job was found").count(), 3, "{errors}");
    for job in jobs.as_array().expect("a list") {
        assert_has(&errors, job["jobKey"].as_str().expect("a key"));
    }
    assert_eq!(dev.json("instances --state active"), json!([]));
}

#[tokio::test]
async fn jobs_are_completed_and_printed_under_a_quota() {
    let folder = Folder::new();
    let secret = io(&[("=camunda.secrets.KEY", "key")], &[]);
    let dev = with_quota(&folder.write("p.bpmn", &with_many_jobs(&secret)));
    admitted(&dev, r#"start p --variables {"items":["a","b","c","d"]}"#).await;
    let mut items = Vec::new();
    for line in dev.ok("jobs p --complete {}").lines() {
        let job: Value = serde_json::from_str(line).expect("JSON");
        assert_eq!(job["variables"]["key"], "camunda.secrets.KEY");
        items.push(job["variables"]["item"].clone());
    }
    assert_eq!(items, ["a", "b", "c", "d"]);
}

#[tokio::test]
async fn instances_are_changed_under_a_quota_and_an_unknown_key_is_named() {
    let folder = Folder::new();
    let dev = with_quota(&folder.write("p.bpmn", &service("p")));
    let first = admitted(&dev, "start p").await;
    let last = admitted(&dev, "start p").await;
    let newer = folder.write("p.bpmn", &one_step("p", &task("step", "other")));
    admitted(&dev, &format!("deploy {newer}")).await;
    for action in ["migrate", "suspend", "resume", "cancel"] {
        let command = format!("instances {action} {first} 2251799813689999 {last}");
        let (code, out, errors) = run(&mut dev.command(&command));
        assert_eq!((code, out.lines().count()), (2, 2), "{action}: {out}{errors}");
        assert_has(&out, &format!("instance {last} is "));
        assert_has(&errors, "2251799813689999");
    }
}

#[test]
fn an_error_that_has_no_key_is_given_that_of_its_instance() {
    let closed = harness::ports::address().to_string();
    let addresses = ["--address", &closed, "--rest-address", &closed];
    let keys = ["2251799813685251", "2251799813685252"];
    let (code, _, errors) =
        run(crate::process::beegate().args(["instances", "cancel"]).args(keys).args(addresses));
    assert_eq!(code, 2);
    for key in keys {
        assert_has(&errors, &format!("instance {key}: cannot connect"));
    }
}

#[test]
fn a_response_passes_over_the_jobs_with_an_open_incident() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", one_step("p", &task("step", HTTP)))]);
    let with_incident = |action: &str| {
        let key = dev.instance("p", "{}");
        dev.ok(&format!("jobs --instance {key} {action}"));
        key
    };
    with_incident("--fail no");
    with_incident("--throw UNCAUGHT");
    let resolved = with_incident("--throw UNCAUGHT");
    dev.ok(&format!("resolve --instance {resolved} --yes"));
    let new = dev.instance("p", "{}");
    let respond = format!("jobs {HTTP} --max 2 --response {{}}");
    let answered = dev.ok(&respond);
    assert_has(&answered, &resolved);
    assert_has(&answered, &new);
    assert_has(&dev.fails(&respond, 2), "it is in state 'FAILED'");
}

#[test]
fn a_full_activation_says_that_jobs_may_be_left() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", one_step("p", &task("step", "a")))]);
    for _ in 0..3 {
        dev.instance("p", "{}");
    }
    let complete = || run(&mut dev.command("jobs a --max 2 --complete {}")).2;
    assert_has(&complete(), "these were 2 jobs, and more may be open");
    let rest = complete();
    assert!(rest.contains("is completed") && !rest.contains("--max"), "{rest}");
}

#[test]
fn migrations_share_their_search_their_target_and_their_models() {
    static REQUESTS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let instance = |key: usize| {
        json!({
            "processInstanceKey": key.to_string(), "processDefinitionKey": "1", "state": "ACTIVE",
            "processDefinitionId": "p", "processDefinitionVersion": 1, "tenantId": "<default>",
        })
    };
    let target = json!({
        "processDefinitionKey": "2", "processDefinitionId": "p", "version": 2, "tenantId": "<default>",
    });
    let rest = mock::serve(move |request| {
        let path = request.url.path();
        REQUESTS.lock().expect("no panic").push(path.to_owned());
        let ok = Response::new(200);
        match path {
            // The searches lag: only a lookup finds the last instance.
            "/v2/process-instances/search" => {
                ok.set_body_json(json!({"items": Vec::from_iter((10..29).map(instance))}))
            }
            "/v2/process-instances/29" => ok.set_body_json(instance(29)),
            "/v2/process-definitions/search" => ok.set_body_json(json!({"items": [target]})),
            _ if path.ends_with("/xml") => ok.set_body_string(service("p")),
            _ => Response::new(204),
        }
    });
    let keys = (10..30).chain([10]).map(|key| key.to_string());
    let arguments = ["instances", "migrate", "--process-version", "2", "--rest-address", &rest];
    let (code, out, errors) = run(crate::process::beegate().args(arguments).args(keys));
    assert_eq!((code, out.lines().count()), (0, 20), "{out}{errors}");
    let requests = REQUESTS.lock().expect("no panic");
    let migrations = requests.iter().filter(|path| path.ends_with("/migration")).count();
    assert_eq!((migrations, requests.len()), (20, 25), "{requests:?}");
}
