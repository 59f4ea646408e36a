//! Commands that select the instances of a process: their plans, their questions and their results.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use harness::mock::{self, Request, Response};
use harness::models::{
    call_activity, element, flows, for_each, process, repeated, start, sub_process, task, user_task,
};
#[cfg(target_os = "linux")]
use harness::process::{Running, signal};
use harness::process::{beegate, run};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, one_step, service};

/// A process `p` with these service tasks in a row.
fn tasks(ids: &[&str]) -> String {
    let tasks = String::from_iter(ids.iter().map(|id| task(id, id)));
    process("p", &[start("start"), tasks, flows(&format!("start>{}", ids.join(">")))].concat())
}

/// With one partition, so that a version can be used as soon as it is deployed.
fn broker(settings: &[&str]) -> Dev {
    Dev::start(&[&["--partitions=1"], settings].concat())
}

fn deploy(dev: &Dev, model: &str) {
    let folder = Folder::new();
    dev.ok(&format!("deploy {}", folder.write("p.bpmn", model)));
}

fn start_at(dev: &Dev, element: &str) -> String {
    dev.ok(&format!("start p --at {element}")).trim().to_owned()
}

/// A field of each instance, in the order of their keys.
fn each(dev: &Dev, field: &str) -> Value {
    let mut items = dev.json("instances --limit 1000").as_array().expect("a list").clone();
    items.sort_by_key(|item| item["processInstanceKey"].to_string());
    items.iter().map(|item| item[field].clone()).collect()
}

fn versions(dev: &Dev) -> Value {
    each(dev, "processDefinitionVersion")
}

#[test]
fn nothing_moves_until_each_occupied_element_has_a_target() {
    let dev = broker(&[]);
    deploy(&dev, &tasks(&["reserve", "bill", "gone"]));
    for element in ["reserve", "bill", "bill"] {
        start_at(&dev, element);
    }
    dev.ok("jobs bill --max 1 --fail no");
    dev.ok(&format!("instances suspend {}", start_at(&dev, "gone")));
    deploy(&dev, &tasks(&["reserve", "charge"]));
    start_at(&dev, "charge");
    deploy(&dev, &tasks(&["reserve", "pay"]));

    let migrate = "instances migrate --process p --map charge=pay";
    let (code, out, errors) = run(&mut dev.command(&format!("{migrate} --yes")));
    let plan = "migrate 4 instances of p in the tenant <default> to version 3
leave 1 suspended instance

version 1 has 3 instances
element  instances  target
bill     2          -
reserve  1          reserve

version 2 has 1 instance
element  instances  target
charge   1          pay
";
    assert_eq!((code, out.as_str()), (2, plan));
    assert_has(&errors, "bill has 2 instances of version 1, and no target");
    assert_has(&errors, "pass --map bill=NEW with one of: pay, reserve\n");
    for (map, error) in [
        ("bill=pay", "nothing was migrated; --yes migrates them without asking"),
        ("bill=pya --yes", "--map names pya, which version 3 lacks"),
        ("bill=pay --map resrve=pay --yes", "--map names resrve, which no version of p has"),
        ("bill=pay --map bill=reserve --yes", "--map gives bill two targets"),
        ("bill=pay --process-version 4 --yes", "version 4 of p is not deployed"),
    ] {
        assert_has(&dev.fails(&format!("{migrate} --map {map}"), 2), error);
    }
    assert_eq!(versions(&dev), json!([1, 1, 1, 1, 2]));

    // The second run has a mapping for a version whose instances have left.
    let migrate = format!("{migrate} --map bill=pay --yes");
    assert_has(&dev.ok(&format!("{migrate} --from-version 2")), "\n1 migrated, 0 failed\n");
    let report = dev.json(&migrate);
    let bill = &report["plan"]["versions"][0]["elements"][0];
    assert_eq!((&bill["instances"], &bill["target"]), (&json!(2), &json!("pay")));
    assert_eq!(report["results"]["done"].as_array().map(Vec::len), Some(3));
    assert_eq!(versions(&dev), json!([3, 3, 3, 1, 3]));
    assert_eq!(dev.first("jobs charge --peek", "elementId"), "pay");
    assert_has(&dev.ok(&migrate), "\n0 migrated, 0 failed\n");
}

#[test]
fn an_instance_counts_once_although_only_one_of_its_tokens_has_an_incident() {
    let dev = broker(&[]);
    deploy(&dev, &tasks(&["a", "b"]));
    dev.ok(&format!("instances move {} --to a", start_at(&dev, "a")));
    dev.ok("jobs a --max 1 --fail no");
    start_at(&dev, "b");
    deploy(&dev, &tasks(&["a", "b", "c"]));
    let report = dev.json("instances migrate --process p --yes");
    assert_eq!(report["plan"]["versions"][0]["elements"][0]["instances"], 1);
}

#[test]
fn another_type_or_scope_is_known_before_anything_moves() {
    let dev = broker(&[]);
    deploy(&dev, &tasks(&["kept", "sign", "pack"]));
    for element in ["kept", "sign", "pack"] {
        start_at(&dev, element);
    }
    let inner = [start("begin"), task("pack", "pack"), flows("begin>pack")].concat();
    let body = [
        start("start"),
        task("kept", "kept"),
        user_task("sign", ""),
        task("added", "added"),
        sub_process("box", &inner),
        flows("start>kept>sign>added>box"),
    ];
    deploy(&dev, &process("p", &body.concat()));
    for map in ["", " --map sign=sign"] {
        let command = format!("instances migrate --process p --yes --json{map}");
        let (code, out, errors) = run(&mut dev.command(&command));
        assert_eq!(code, 2);
        assert_has(
            &errors,
            "from service task to user task; pass --map sign=NEW with one of: added",
        );
        assert_has(
            &errors,
            "pack has 1 instance of version 1, and its scope would change from p to",
        );
        let report: Value = serde_json::from_str(&out).expect("JSON");
        assert_eq!(report["plan"]["versions"][0]["elements"][2]["candidates"], json!(["added"]));
        assert_eq!(report["results"], Value::Null);
    }
    assert_eq!(versions(&dev), json!([1, 1, 1]));
}

#[test]
fn another_kind_of_user_task_or_of_loop_is_known_before_anything_moves() {
    let model = |sign: String, is_sequential| {
        let pack = repeated(&task("pack", "pack"), &for_each("[1]", is_sequential));
        process("p", &[start("start"), sign, pack, flows("start>sign>pack")].concat())
    };
    let dev = broker(&[]);
    deploy(&dev, &model(user_task("sign", ""), false));
    for element in ["sign", "pack"] {
        start_at(&dev, element);
    }
    deploy(&dev, &model(element("userTask", "sign", ""), true));
    let errors = dev.fails("instances migrate --process p --yes", 2);
    assert_has(&errors, "from user task to job-based user task");
    assert_has(&errors, "to sequential multi-instance service task");
    assert_eq!(versions(&dev), json!([1, 1]));
    let mistyped = "instances cancel --process p --process-version 9 --yes";
    assert_has(&dev.fails(mistyped, 0), "version 9 of p is not deployed");
}

#[test]
fn an_active_element_that_no_broker_migrates_is_known_before_anything_moves() {
    let listener = r#"<zeebe:executionListeners>
        <zeebe:executionListener eventType="start" type="l"/></zeebe:executionListeners>"#;
    let model = |last: &str| {
        let plain = element("task", "plain", listener);
        let flows = flows(&format!("start>plain>{last}"));
        process("p", &[start("start"), plain, task(last, last), flows].concat())
    };
    let dev = broker(&[]);
    deploy(&dev, &model("a"));
    start_at(&dev, "plain");
    deploy(&dev, &model("b"));
    let errors = dev.fails("instances migrate --process p --yes", 2);
    assert_has(&errors, "nothing was migrated");
    assert_has(&errors, "such an element cannot be migrated while it is active");
}

#[test]
fn a_swap_is_refused_while_searches_lag() {
    let dev = broker(&["--search-lag=1s"]);
    deploy(&dev, &tasks(&["a", "b"]));
    let swap = "instances migrate --process p --map a=b --map b=a --yes";
    assert_has(&dev.fails(swap, 2), "not safe to repeat while searches lag");
}

#[test]
fn called_instances_move_and_newer_ones_only_on_request() {
    let dev = broker(&[]);
    deploy(&dev, &one_step("caller", &call_activity("step", "p")));
    deploy(&dev, &tasks(&["a"]));
    dev.instance("caller", "{}");
    deploy(&dev, &tasks(&["a", "b"]));
    deploy(&dev, &tasks(&["a", "c"]));
    start_at(&dev, "a");
    let migrate = "instances migrate --process p --process-version 2 --yes";
    assert_has(&dev.ok(migrate), "leave 1 instance of newer versions");
    assert_eq!(versions(&dev), json!([1, 2, 3]));
    assert_has(&dev.ok(&format!("{migrate} --from-version 2")), "\n0 migrated");
    dev.ok(&format!("{migrate} --from-version 3"));
    assert_eq!(versions(&dev), json!([1, 2, 2]));
}

#[test]
fn states_change_in_one_tenant_and_called_instances_are_not_canceled() {
    let dev = broker(&["--set=multi_tenancy.enabled=true"]);
    let folder = Folder::new();
    for (tenant, model, started) in [
        ("b", service("p"), "p"),
        ("<default>", service("p"), ""),
        ("<default>", one_step("caller", &call_activity("step", "p")), "caller p"),
        ("<default>", tasks(&["a"]), "p"),
    ] {
        dev.ok(&format!("deploy {} --tenant {tenant}", folder.write("p.bpmn", &model)));
        for id in started.split_whitespace() {
            dev.ok(&format!("start {id} --tenant {tenant}"));
        }
    }
    // Tenant b's, the caller, the called one, and a root of each version.
    let states = || {
        let states = each(&dev, "state");
        let states = states.as_array().expect("a list").iter();
        String::from_iter(states.map(|state| &state.as_str().expect("a state")[..1]))
    };
    for (command, printed, expected) in [
        ("suspend --process-version 1", "\n2 suspended, 0 failed\n", "AASSA"),
        ("suspend", "suspend 1 instance of p in the tenant <default>\n", "AASSS"),
        ("resume --process-version 2", "\n1 resumed, 0 failed\n", "AASSA"),
        ("cancel", "\nleave 1 called instance to the callers\n2 canceled", "AASTT"),
        ("resume", "\n1 resumed, 0 failed\n", "AAATT"),
    ] {
        let command = format!("instances {command} --process p");
        let before = states();
        assert_has(&dev.fails(&command, 2), " them without asking");
        assert_eq!(states(), before, "{command}");
        assert_has(&dev.ok(&format!("{command} --yes")), printed);
        assert_eq!(states(), expected, "{command}");
    }
    assert_has(&dev.fails("instances cancel --process q", 0), "no process with the id q");
    for (wrong, error) in [
        ("cancel --process p --tenant= --yes", "--tenant is empty"),
        ("cancel --process= --yes", "a value is required"),
        ("cancel 1 --process p", "cannot be used with"),
        ("cancel 1 --process-version 1", "cannot be used with"),
        ("migrate --business-id a --from-version 1", "cannot be used with"),
    ] {
        assert_has(&dev.fails(&format!("instances {wrong}"), 2), error);
    }
    let mut cancel = dev.command("instances cancel --process p --yes");
    assert_eq!(run(cancel.env("CAMUNDA_DEFAULT_TENANT_ID", "b")).0, 0);
    assert_eq!(states(), "TAATT");
}

/// 60 instances, behind a quota that makes a command for all of them take seconds.
#[cfg(target_os = "linux")]
async fn slow_broker() -> Dev {
    let dev = broker(&["--set=quotas.client.rate=10", "--set=quotas.client.burst=1"]);
    deploy(&dev, &service("p"));
    let mut started = 0;
    while started < 60 {
        let creation = json!({"processDefinitionId": "p"});
        let sent = dev.request("rest", "POST /v2/process-instances", creation).send().await;
        started += usize::from(sent.expect("responds").status().is_success());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    dev
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn ctrl_c_says_how_far_it_came_and_a_terminal_is_asked_about_the_rest() {
    use std::io::Write as _;

    let dev = slow_broker().await;
    let mut first = Running::start(&mut dev.command("instances cancel --process p --yes --json"));
    first.err.until("canceling: ");
    signal(first.child.id(), "INT");
    assert_eq!(first.ended().await, Some(2));
    assert_has(&first.err.rest(), "interrupted after ");
    let report: Value = serde_json::from_str(&first.out.rest()).expect("JSON");
    let done = report["results"]["done"].as_array().expect("keys").len();
    assert!(done > 0 && report["results"]["untried"] != json!([]), "{report}");

    let mut second = in_terminal(&dev, "instances cancel --process p");
    second.out.until(&format!("cancel {} instances of p", 60 - done));
    second.child.stdin.as_mut().expect("a pipe").write_all(b"y\n").expect("written");
    let shown = second.out.until(&format!("{} canceled, 0 failed", 60 - done));
    assert_has(&shown, "cancel them? [y/N]");
    assert_has(&shown, "canceling [#");
    assert_eq!(second.ended().await, Some(0));
}

#[cfg(target_os = "linux")]
fn in_terminal(dev: &Dev, arguments: &str) -> Running {
    let binary = beegate().get_program().display().to_string();
    let line = format!("'{binary}' {arguments} --rest-address {}", dev.address("rest"));
    let mut script = std::process::Command::new("script");
    script.env_clear().env("PATH", std::env::var_os("PATH").expect("a PATH"));
    Running::start(script.args(["--quiet", "--return", "--command", &line, "/dev/null"]))
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn an_instance_that_is_migrated_while_the_question_is_open_stops_the_command() {
    use std::io::Write as _;

    let dev = broker(&[]);
    deploy(&dev, &tasks(&["a"]));
    let key = start_at(&dev, "a");
    deploy(&dev, &tasks(&["a", "b"]));
    let mut cancel = in_terminal(&dev, "instances cancel --process p --process-version 1");
    cancel.out.until("cancel 1 instance of p");
    dev.ok(&format!("instances migrate {key}"));
    cancel.child.stdin.as_mut().expect("a pipe").write_all(b"y\n").expect("written");
    cancel.out.until("were migrated meanwhile");
    assert_eq!(cancel.ended().await, Some(2));
    assert_eq!(each(&dev, "state"), json!(["ACTIVE"]));
}

const FIRST: i64 = 1 << 51;

/// A cluster whose 1,200 instances of version 1 leave its searches as they are migrated. Its brokers
/// reject the first few, each for a reason that the searches show late or never.
#[derive(Default)]
struct Cluster {
    migrated: BTreeSet<i64>,
    has_refused: bool,
    checks: usize,
    /// The checks of the instances that have failed, which the first is not among.
    checks_of_failed: usize,
    reads: usize,
}

impl Cluster {
    fn serve() -> (String, Arc<Mutex<Self>>) {
        let cluster = Arc::new(Mutex::new(Self::default()));
        let shared = Arc::clone(&cluster);
        (mock::serve(move |request| shared.lock().expect("no panic").respond(request)), cluster)
    }

    fn respond(&mut self, request: &Request) -> Response {
        let path = Vec::from_iter(request.url.path().split('/').skip(2));
        if let ["process-instances", key, "migration"] = path[..] {
            return self.migrate(key.parse().expect("a key"));
        }
        self.reads += 1;
        let ok = Response::new(200);
        let items = match path[..] {
            ["process-instances", "search"] => {
                return ok.set_body_json(self.search(&request.body_json().expect("JSON")));
            }
            ["process-definitions", _, "xml"] => return ok.set_body_string(service("p")),
            ["process-definitions", "search"] => {
                json!([{"processDefinitionKey": "2", "processDefinitionId": "p", "version": 2}])
            }
            ["process-definitions", "1", "statistics", "element-instances"] => {
                json!([{"elementId": "step", "active": 1200, "incidents": 0}])
            }
            _ => return Response::new(404),
        };
        ok.set_body_json(json!({"items": items}))
    }

    fn migrate(&mut self, key: i64) -> Response {
        let rejection = |status: u16, reason: &str| {
            let detail = format!("Command 'MIGRATE' rejected with code 'ANY': {reason}");
            Response::new(status).set_body_json(json!({"detail": detail}))
        };
        match key - FIRST {
            0 => rejection(404, &format!("no process instance found with key '{key}'")),
            1 => rejection(400, "a non-existing source element id"),
            2 => rejection(409, "a concurrent command was executed"),
            3 => rejection(404, "no process definition found with key '2'"),
            4..9 => rejection(409, &format!("instance '{key}' has an unsupported element")),
            9 if !std::mem::replace(&mut self.has_refused, true) => {
                Response::new(503).set_body_json(json!({"title": "RESOURCE_EXHAUSTED"}))
            }
            _ => {
                assert!(self.migrated.insert(key), "{key} is migrated twice");
                Response::new(204)
            }
        }
    }

    fn search(&mut self, request: &Value) -> Value {
        let named = request["filter"]["processInstanceKey"]["$in"].as_array();
        self.checks += usize::from(named.is_some());
        let is_named = |key: i64| named.is_some_and(|it| it.contains(&json!(key.to_string())));
        let is_of_failed = !is_named(FIRST) && (FIRST + 1..FIRST + 3).any(is_named);
        self.checks_of_failed += usize::from(is_of_failed);
        let item = |key: i64| {
            let is_shown = self.checks_of_failed > 2;
            let is_migrated = self.migrated.contains(&key) || (is_shown && key == FIRST + 1);
            let version = if is_migrated { 2 } else { 1 };
            json!({
                "processInstanceKey": key.to_string(), "state": "ACTIVE", "tenantId": "<default>",
                "processDefinitionId": "p", "processDefinitionKey": version,
                "processDefinitionVersion": version,
                "endDate": (is_shown && key == FIRST + 2).then_some("2030-01-01T00:00:00Z"),
            })
        };
        let from = request["page"]["after"].as_str().map_or(0, |at| at.parse().expect("a cursor"));
        let keys = (FIRST..FIRST + 1200).filter(|key| match named {
            Some(_) => is_named(*key),
            None => !self.migrated.contains(key),
        });
        let items = Vec::from_iter(keys.skip(from).take(1000).map(item));
        let end = (from + items.len()).to_string();
        let page = json!({"totalItems": 100, "hasMoreTotalItems": true, "endCursor": end});
        json!({"items": items, "page": page})
    }
}

fn against(rest: &str, arguments: &str) -> (i32, String, String) {
    run(beegate().args(arguments.split(' ')).args(["--rest-address", rest, "--timeout", "90s"]))
}

#[test]
fn a_cluster_loses_no_instance_between_pages_and_its_rejections_are_sorted_out() {
    let (rest, cluster) = Cluster::serve();
    let (code, out, errors) = against(&rest, "instances migrate --process p --yes");
    assert_eq!(code, 2, "{out}{errors}");
    assert_has(&out, "\n1192 migrated, 6 failed, 2 had ended\n");
    let [first, second, third] = [4, 5, 6].map(|number| FIRST + number);
    let group = format!("5 instances failed: {first}, {second}, {third}, …\n  instance 'KEY' has");
    assert_has(&errors, &group);
    assert_has(&errors, &format!("1 instance failed: {}\n  no process definition", FIRST + 3));
    let cluster = cluster.lock().expect("no panic");
    assert_eq!(cluster.migrated.len(), 1191);
    // Two probes of the lag and one of the searches, the target, two pages, two models, statistics.
    assert_eq!(cluster.reads - cluster.checks, 9);
}

#[test]
fn a_named_instance_is_done_once_the_searches_show_its_target_but_not_if_it_has_ended() {
    for (number, expected) in [(0, 2), (1, 0), (2, 2)] {
        let (rest, _) = Cluster::serve();
        let command = format!("instances migrate {} --process-version 2", FIRST + number);
        let (code, out, errors) = against(&rest, &command);
        assert_eq!((code, out.contains("is migrated")), (expected, expected == 0), "{errors}");
    }
}

#[test]
fn having_nothing_to_migrate_is_a_success_in_a_cluster_only_for_a_named_version() {
    let instance = json!({
        "processInstanceKey": FIRST.to_string(), "state": "ACTIVE", "tenantId": "<default>",
        "processDefinitionId": "p", "processDefinitionKey": "1", "processDefinitionVersion": 1,
    });
    let rest = mock::serve(move |request| {
        let item = match request.url.path() {
            "/v2/process-instances/search" => instance.clone(),
            "/v2/process-definitions/search" => {
                json!({"processDefinitionKey": "1", "processDefinitionId": "p", "version": 1})
            }
            _ => return Response::new(404),
        };
        Response::new(200).set_body_json(json!({"items": [item]}))
    });
    for instances in [FIRST.to_string(), "--process p --yes".to_owned()] {
        let migrate = format!("instances migrate {instances}");
        let (code, out, errors) = against(&rest, &migrate);
        assert_eq!(code, 2, "{out}{errors}");
        assert_has(&errors, "already on version 1, the newest that the searches show");
        let (code, out, errors) = against(&rest, &format!("{migrate} --process-version 1"));
        assert_eq!(code, 0, "{out}{errors}");
    }
}

/// A cluster with one instance in each of two partitions. Its searches show the end of the first,
/// and of the second only if it `exports`. `jobs` are the listeners that a cancellation has started.
fn canceling_cluster(exports: bool, jobs: Value) -> String {
    let canceled = Mutex::new(BTreeSet::<i64>::new());
    mock::serve(move |request| {
        let mut canceled = canceled.lock().expect("no panic");
        let item = |key: i64| {
            let has_ended = canceled.contains(&key) && (exports || key == FIRST);
            json!({
                "processInstanceKey": key.to_string(), "tenantId": "<default>",
                "processDefinitionId": "p", "processDefinitionKey": "1",
                "state": if has_ended { "TERMINATED" } else { "ACTIVE" },
                "endDate": has_ended.then_some("2030-01-01T00:00:00Z"),
            })
        };
        let body = request.body_json::<Value>().unwrap_or_default();
        let wants_open = body["filter"]["endTime"] == json!({"$exists": false});
        let asks_for_called = body["filter"]["parentProcessInstanceKey"].is_object();
        let items = match Vec::from_iter(request.url.path().split('/').skip(2))[..] {
            ["process-instances", key, "cancellation"] => {
                canceled.insert(key.parse().expect("a key"));
                return Response::new(204);
            }
            ["process-instances", "search"] if asks_for_called => json!([]),
            ["process-instances", "search"] => json!([item(FIRST), item(2 * FIRST)]),
            ["process-definitions", "search"] => json!([]),
            ["jobs", "search"] if wants_open && jobs[0]["endTime"].is_string() => json!([]),
            ["jobs", "search"] => jobs.clone(),
            _ => return Response::new(404),
        };
        Response::new(200).set_body_json(json!({"items": items}))
    })
}

#[test]
fn a_selection_is_in_doubt_if_a_partition_does_not_show_its_changes() {
    let cancel = "instances cancel --process p --yes";
    let (code, out, errors) = against(&canceling_cluster(false, json!([])), cancel);
    assert_eq!(code, 2, "{out}{errors}");
    assert_has(&out, "\n2 canceled, 0 failed\n");
    assert_has(&errors, "recent instances may have been missed");
    assert_has(
        &errors,
        &format!("partition 2 did not show the new state of the instance {}", 2 * FIRST),
    );

    let (code, out, errors) = against(&canceling_cluster(true, json!([])), cancel);
    assert_eq!(code, 0, "{out}{errors}");
}

#[test]
fn an_instance_that_waits_for_its_canceling_listener_is_no_sign_of_lag() {
    for (state, end, expected) in
        [("CREATED", None, 0), ("COMPLETED", Some("2029-01-01T00:00:00Z"), 2)]
    {
        let listener = json!({
            "jobKey": "3", "type": "notify", "state": state, "retries": 3, "tenantId": "<default>",
            "processDefinitionKey": "1", "processDefinitionId": "p", "elementInstanceKey": "4",
            "processInstanceKey": (2 * FIRST).to_string(), "endTime": end,
        });
        let rest = canceling_cluster(false, json!([listener]));
        let (code, out, errors) = against(&rest, "instances cancel --process p --yes");
        assert_eq!(code, expected, "{out}{errors}");
    }
}

/// A cluster whose searches show 40 running instances in each of two partitions. A search for named
/// instances shows their ends in a response that takes `delay`, or never. Each cancellation gets the
/// response of `cancel`. Also returns the numbers of cancellations at which those searches came.
fn lagging_cluster(
    delay: Option<Duration>,
    cancel: impl Fn(i64) -> Response + Send + Sync + 'static,
) -> (String, Arc<Mutex<Vec<usize>>>) {
    let checks = Arc::new(Mutex::new(Vec::new()));
    let (noted, cancellations) = (Arc::clone(&checks), AtomicUsize::new(0));
    let rest = mock::serve(move |request| {
        let filter = request.body_json::<Value>().unwrap_or_default()["filter"].take();
        let is_check = filter["processInstanceKey"].is_object();
        let delay = delay.filter(|_| is_check);
        let items = match Vec::from_iter(request.url.path().split('/').skip(2))[..] {
            ["process-instances", key, "cancellation"] => {
                cancellations.fetch_add(1, Ordering::SeqCst);
                return cancel(key.parse().expect("a key"));
            }
            ["process-instances", "search"] if filter["parentProcessInstanceKey"].is_null() => {
                if is_check {
                    noted.lock().expect("no panic").push(cancellations.load(Ordering::SeqCst));
                }
                let keys = (FIRST..FIRST + 40).chain(2 * FIRST..2 * FIRST + 40);
                Vec::from_iter(keys.map(|key| {
                    json!({
                        "processInstanceKey": key.to_string(), "tenantId": "<default>",
                        "processDefinitionId": "p", "processDefinitionKey": "1", "state": "ACTIVE",
                        "endDate": delay.map(|_| "2030-01-01T00:00:00Z"),
                    })
                }))
            }
            ["process-instances" | "process-definitions" | "jobs", "search"] => Vec::new(),
            _ => return Response::new(404),
        };
        let response = Response::new(200).set_body_json(json!({"items": items}));
        response.set_delay(delay.unwrap_or_default())
    });
    (rest, checks)
}

fn has_ended(key: i64) -> Response {
    let detail = format!("Command 'CANCEL' rejected with code 'NOT_FOUND': no instance '{key}'");
    Response::new(404).set_body_json(json!({"detail": detail}))
}

#[test]
fn the_lag_is_checked_from_the_first_responses_on() {
    for respond in [|_| Response::new(204), has_ended] {
        let (rest, checks) = lagging_cluster(Some(Duration::ZERO), move |key| {
            respond(key).set_delay(Duration::from_millis(300))
        });
        let (code, out, errors) = against(&rest, "instances cancel --process p --yes");
        assert_eq!(code, 0, "{out}{errors}");
        // The first search comes before the last instance is canceled.
        let checks = checks.lock().expect("no panic");
        assert!(matches!(checks[..], [0..80] | [0..80, _]), "{checks:?}");
    }
}

#[test]
fn a_selection_is_in_doubt_if_the_searches_do_not_show_that_its_instances_had_ended() {
    let (rest, _) = lagging_cluster(None, has_ended);
    let (code, out, errors) = against(&rest, "instances cancel --process p --yes");
    assert_eq!(code, 2, "{out}{errors}");
    assert_has(&out, "\n0 canceled, 0 failed, 80 had ended\n");
    assert_has(&errors, "recent instances may have been missed");
}

#[test]
fn a_search_that_responds_late_does_not_rule_out_a_lag() {
    let (rest, _) = lagging_cluster(Some(Duration::from_secs(7)), |_| Response::new(204));
    let (code, out, errors) = against(&rest, "instances cancel --process p --yes");
    assert_eq!(code, 2, "{out}{errors}");
    assert_has(&out, "\n80 canceled, 0 failed\n");
}

#[test]
fn without_searches_the_error_says_to_name_keys() {
    let problem = json!({"detail": "This endpoint requires a secondary storage"});
    let rest = mock::serve(move |_| Response::new(403).set_body_json(&problem));
    for action in ["migrate", "cancel", "suspend", "resume"] {
        let (code, _, errors) = against(&rest, &format!("instances {action} --process p --yes"));
        assert!(code == 2 && errors.contains("name keys"), "{errors}");
    }
}
