//! `--camunda` and `broker.camunda_version`.

use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, model, script, service};
use crate::process::{Process, beegate, on_free_ports, run};
use crate::requests::{request, response, success};

/// A model that needs 8.8.
fn with_task_listener() -> String {
    let listeners = r#"<zeebe:userTask/><zeebe:taskListeners>
        <zeebe:taskListener eventType="creating" type="l"/></zeebe:taskListeners>"#;
    model("listens", "userTask", listeners)
}

async fn announced(dev: &Dev) -> Value {
    let topology = dev.get("topology").await;
    assert_eq!(topology["lastCompletedChangeId"], "-1");
    assert!(topology["clusterId"].is_string(), "{topology}");
    topology["brokers"][0]["version"].clone()
}

#[test]
fn check_applies_the_rules_of_the_chosen_release() {
    let folder = Folder::new();
    let listens = folder.write("listens.bpmn", &with_task_listener());
    let extended = folder.write("extended.bpmn", &script("extended", "1e3"));
    let broken = folder.write("broken.toml", "no configuration");
    for (arguments, code, expected) in [
        (vec!["--camunda", "8.7", &listens], 1, "need Camunda 8.8"),
        (vec!["--set", "broker.camunda_version=8.7", &listens], 1, "need Camunda 8.8"),
        (vec!["--config", &broken, "--camunda", "8.7", &listens], 1, "need Camunda 8.8"),
        (vec!["--camunda", "8.8", &listens], 0, "can be deployed"),
        (vec!["--camunda", "8.10", &extended], 1, "Camunda does not accept 'e3'"),
        (vec![&extended], 1, "Camunda does not accept 'e3'"),
        (vec!["--set", "broker.camunda_version=", &listens], 78, "broker.camunda_version"),
        (vec!["--camunda", "8.5", &listens], 2, "8.6, 8.7, 8.8, 8.9, 8.10"),
    ] {
        let (found, out, err) = run(beegate().arg("check").args(&arguments));
        assert_eq!(found, code, "{arguments:?}: {out}{err}");
        assert!(format!("{out}{err}").contains(expected), "{arguments:?}: {out}{err}");
    }
}

#[tokio::test]
async fn dev_follows_the_newest_release_unless_another_is_chosen() {
    let folder = Folder::new();
    let extended = folder.write("extended.bpmn", &script("extended", "1e3"));
    let blank = folder.write("blank.bpmn", &script("blank", r#"string([is blank("")])"#));
    for (arguments, version, result) in
        [(&[][..], "8.10.9", "[true]"), (&["--camunda", "8.6"], "8.6.0", "[null]")]
    {
        let dev = Dev::start(arguments);
        assert_eq!(announced(&dev).await, version);
        let (code, out, err) = run(&mut dev.command(&format!("deploy {extended}")));
        assert!(code != 0 && err.contains("does not accept 'e3'"), "{arguments:?}: {out}{err}");
        let out = dev.ok(&format!("run {blank}"));
        assert!(out.contains(result), "{arguments:?}: {out}");
    }
}

/// Whatever else differed could make a model or a client work with only one of them.
#[test]
fn dev_changes_only_the_addresses_the_log_and_how_it_is_operated() {
    let (code, out, err) = run(beegate().args(["--print-config", "dev"]));
    assert_eq!(code, 0, "{err}");
    let preset = out.lines().filter_map(|line| line.split_once("# beegate dev; BEEGATE_"));
    let mut keys = Vec::from_iter(preset.map(|(_, key)| key));
    keys.retain(|key| !key.ends_with("_HOST") && !key.starts_with("LOG_"));
    let expected = ["BROKER_ENABLED", "DRAIN_TIMEOUT", "GRPC_REFLECTION", "LIMITS_MAX_QUEUE_TIME"];
    assert_eq!(keys, expected);
}

#[tokio::test]
async fn a_plain_start_has_the_keys_and_the_rules_of_its_release() {
    let folder = Folder::new();
    let extended = folder.write("extended.bpmn", &script("extended", "1e3"));
    for (lines, has_strings) in [("", true), ("camunda_version = '8.6'", false)] {
        let plain = Process::embedded(lines).await;
        let publication =
            request(&plain.rest, "POST /v2/messages/publication", json!({"name": "m"}));
        let published = success(publication).await;
        assert_eq!(published["messageKey"].is_string(), has_strings, "{published}");
        assert_eq!(published["messageKey"].is_number(), !has_strings, "{published}");
        let (code, _, err) = run(beegate().args(["deploy", &extended, "--address", &plain.grpc]));
        assert!(code != 0 && err.contains("Camunda does not accept 'e3'"), "{err}");
    }
}

#[tokio::test]
async fn a_chosen_release_treats_unknown_fields_as_camunda_does() {
    for (arguments, misspelt, status) in [
        (&[][..], 400, 200),
        (&["--camunda", "8.7"], 200, 200),
        (&["--camunda", "8.8"], 400, 400),
        (&["--camunda", "8.8", "--set", "rest.reject_unknown_fields=off"], 200, 200),
    ] {
        let dev = Dev::start(arguments);
        let body = json!({"name": "m", "timeToLife": 5});
        let publication = dev.request("rest", "POST /v2/messages/publication", body);
        assert_eq!(response(publication).await.0, misspelt, "{arguments:?}");
        // The Java client 8.9 sends this filter, and gets no job from Camunda 8.8.34: see "Release
        // lines" in the README of https://github.com/vanillabp/camunda8-adapter.
        let body = json!({
            "type": "t", "timeout": 1, "maxJobsToActivate": 1, "requestTimeout": -1,
            "tenantFilter": "PROVIDED",
        });
        let activation = dev.request("rest", "POST /v2/jobs/activation", body);
        assert_eq!(response(activation).await.0, status, "{arguments:?}");
        let body = json!({"name": "m", "correlationKey": 4711});
        let publication = dev.request("rest", "POST /v2/messages/publication", body);
        assert_eq!(response(publication).await.0, status, "{arguments:?}");
        let search = dev.request("rest", "POST /v2/jobs/search", json!({"filter": {"jobKey": 1}}));
        assert_eq!(response(search).await.0, status, "{arguments:?}");
        let creation = json!({"processDefinitionKey": 2_251_799_813_685_249_u64});
        let creation = dev.request("rest", "POST /v2/process-instances", creation);
        let of_java = creation.header("user-agent", "zeebe-client-java/8.7.26");
        assert_eq!(response(of_java).await.0, 404, "{arguments:?}");
    }
}

#[tokio::test]
async fn a_newer_field_is_refused_whatever_its_value() {
    let dev = Dev::start(&["--camunda", "8.8"]);
    let large = json!({"variables": {"a": "x".repeat(200_000)}, "result": {}, "leaseToken": ""});
    for (route, body, field, since) in [
        (
            "POST /v2/process-instances",
            json!({"businessId": null, "tags": []}),
            "businessId",
            "8.9",
        ),
        ("POST /v2/jobs/activation", json!({"withLease": false}), "withLease", "8.10"),
        ("POST /v2/jobs/1/completion", large, "leaseToken", "8.10"),
        (
            "PATCH /v2/jobs/1",
            json!({"changeset": {"priority": null}}),
            "changeset.priority",
            "8.10",
        ),
    ] {
        let (status, problem) = response(dev.request("rest", route, body)).await;
        let detail = format!(
            "Request property [{field}] cannot be parsed; it needs Camunda {since}, but \
             `broker.camunda_version` is 8.8. `rest.reject_unknown_fields = false` allows it if its \
             value changes nothing"
        );
        assert_eq!((status, &problem["detail"]), (400, &json!(detail)));
    }
    let folder = Folder::new();
    dev.ok(&format!("deploy {}", folder.write("work.bpmn", &service("work"))));
    dev.post("process-instances", json!({"processDefinitionId": "work", "tags": ["a"]})).await;
    let key = dev.instance("work", r#"{"a":1}"#);
    assert_eq!(dev.ok(&format!("evaluate a --instance {key}")), "1\n", "it sends `scopeKey`");
}

/// Camunda's `JacksonConfig` switches off every coercion of scalars from 8.8 on.
#[tokio::test]
async fn a_value_of_the_wrong_type_is_refused_unless_responses_have_numeric_keys() {
    let dev = Dev::start(&["--camunda", "8.8"]);
    let filter = json!({"filter": {"$or": [{"processInstanceKey": {"$in": ["1", 2]}}]}});
    for (path, body, field, expected) in [
        (
            "process-instances",
            json!({"processDefinitionKey": 1}),
            "processDefinitionKey",
            "a string",
        ),
        ("process-instances", json!({"awaitCompletion": "true"}), "awaitCompletion", "a boolean"),
        ("process-instances", json!({"tags": ["a", true]}), "tags", "a string"),
        ("messages/publication", json!({"timeToLive": "5"}), "timeToLive", "an integer"),
        ("jobs/1/failure", json!({"retries": 1.5}), "retries", "an integer"),
        ("jobs/1/completion", json!({"result": {"denied": 0}}), "result.denied", "a boolean"),
        ("groups", json!({"groupId": 7, "name": "a"}), "groupId", "a string"),
        ("process-instances/search", filter, "filter.processInstanceKey", "a string"),
    ] {
        let request = || dev.request("rest", &format!("POST /v2/{path}"), body.clone());
        let detail = json!(format!(
            "Request property [{field}] cannot be parsed; from 8.8 on, Camunda converts no types. \
             Send {expected}, or set `rest.reject_unknown_fields = false`"
        ));
        let (status, problem) = response(request()).await;
        assert_eq!((status, &problem["detail"]), (400, &detail));
        let numeric = request().header("accept", "application/vnd.camunda.api.keys.number+json");
        assert_ne!(response(numeric).await.1["detail"], detail);
    }
    let message = json!({"name": "m", "messageId": null, "variables": {"orderKey": 1, "name": 2}});
    dev.post("messages/publication", message).await;
}

/// `JobStateEnum` of the Python SDK has both states in 10.0.1, and neither in 9.0.1.
#[tokio::test]
async fn the_job_search_shows_only_the_states_of_the_chosen_release() {
    let folder = Folder::new();
    folder.write("work.bpmn", &service("work"));
    for (release, states) in
        [("8.9", ["CREATED", "CREATED"]), ("8.10", ["TIMEOUT_UPDATED", "PRIORITY_UPDATED"])]
    {
        let dev = Dev::start(&["--camunda", release, "--seed", folder.path()]);
        dev.instance("work", "{}");
        let poll = json!({"type": "work", "timeout": 600_000, "maxJobsToActivate": 1});
        let activated = dev.post("jobs/activation", poll).await;
        let key = activated["jobs"][0]["jobKey"].as_str().expect("a job");
        for (field, state) in ["timeout", "priority"].into_iter().zip(states) {
            let body = json!({"changeset": {field: 900_000}});
            let (status, _) =
                response(dev.request("rest", &format!("PATCH /v2/jobs/{key}"), body)).await;
            let is_known = field == "timeout" || release == "8.10";
            assert_eq!(status < 300, is_known, "{field}");
            let found = dev.post("jobs/search", json!({})).await;
            assert_eq!(found["items"][0]["state"], state, "{release}, {field}");
        }
    }
}

#[test]
fn stored_definitions_run_under_a_release_that_would_reject_them() {
    let folder = Folder::new();
    let data = Folder::new();
    let listens = folder.write("listens.bpmn", &with_task_listener());
    let start = |version: &str| {
        let mut command = on_free_ports();
        command.args(["dev", "--json", "--data", data.path()]);
        Dev::of(command.args(["--set", &format!("broker.camunda_version={version}")]))
    };
    start("8.8").ok(&format!("deploy {listens}"));
    let older = start("8.6");
    older.ok("start listens");
    assert!(older.ok("jobs list").contains("listens"));
}

#[tokio::test]
async fn dev_check_and_test_follow_the_release_of_the_project() {
    let folder = Folder::new();
    let command = |line: &str| {
        let mut command = beegate();
        command.current_dir(folder.path()).args(line.split(' '));
        command
    };
    // Tests would fail with this mode, so they must take only the release.
    let config = "authentication.mode = 'basic'\n[broker]\ncamunda_version = '8.8'";
    folder.write("config.toml", config);
    folder.write("new/config.toml", "broker.camunda_version = '8.10'");
    for (line, expected) in [
        ("example .", "wrote order.bpmn and order.test.json;"),
        ("check order.bpmn", "checked for Camunda 8.8\n"),
        ("check order.bpmn --json", r#""8.8""#),
        ("test", " s, for Camunda 8.8\n"),
        ("test --camunda 8.7 --json", r#""8.7""#),
        ("check order.bpmn --config new/config.toml", "checked for Camunda 8.10\n"),
    ] {
        let (code, out, err) = run(&mut command(line));
        assert!(code == 0 && out.contains(expected), "{line}: {out}{err}");
    }
    assert_eq!(announced(&Dev::of(&mut command("dev --ephemeral"))).await, "8.8.0");
}

#[tokio::test]
async fn only_our_own_commands_may_exceed_the_release() {
    let folder = Folder::new();
    folder.write("work.bpmn", &service("work"));
    let dev = Dev::start(&["--camunda", "8.6", "--seed", folder.path()]);
    let key = dev.instance("work", r#"{"a":1}"#);
    assert_eq!(dev.ok(&format!("evaluate a+1 --instance {key}")), "2\n");
    assert_eq!(dev.ok("evaluate partition([1],1)"), "null\n", "the function came with 8.7");
    dev.ok(&format!("instances suspend {key}"));
    dev.ok(&format!("instances resume {key}"));
    dev.ok("clock advance 1h");

    assert_eq!(dev.get("topology").await["gatewayVersion"], "8.6.0");
    for (path, body, status) in [
        ("expression/evaluation", json!({"expression": "=1"}), 501),
        ("expression/evaluation", json!({"expression": "=1", "scopeKey": key}), 400),
        (&format!("process-instances/{key}/suspension"), json!({}), 501),
    ] {
        let request = dev.request("rest", &format!("POST /v2/{path}"), body);
        assert_eq!(response(request).await.0, status, "{path}");
    }
}

/// The releases are those of Camunda's API documents.
#[tokio::test]
async fn searches_have_only_what_the_release_has() {
    let filter = |filter: Value| json!({"filter": filter});
    let sorted = |field: &str| json!({"sort": [{"field": field}]});
    let business = json!({"businessId": "a"});
    let unset = json!({"$eq": "ACTIVE", "$in": [], "$notIn": []});
    let null_beside = |name: &str| json!({"processDefinitionId": "a", name: {"$eq": null}});
    // The statuses with 8.8, 8.9 and 8.10.
    let table = [
        (
            "process-instances/search",
            filter(json!({"state": {"$eq": "ACTIVE", "$in": []}})),
            [200; 3],
        ),
        ("process-instances/search", sorted("STARTDATE"), [200; 3]),
        ("process-instances/search", filter(business.clone()), [400, 200, 200]),
        ("process-instances/search", filter(json!({"$or": [business]})), [400, 200, 200]),
        ("process-instances/cancellation", filter(business), [400, 200, 200]),
        (
            "process-instances/search",
            filter(json!({"state": {"$in": ["suspended"]}})),
            [400, 400, 200],
        ),
        ("process-instances/search", filter(json!({"$or": [{"$or": []}]})), [400; 3]),
        ("incidents/search", filter(json!({"state": unset})), [400, 200, 200]),
        ("jobs/search", sorted("creationTime"), [400, 400, 200]),
        ("jobs/search", filter(json!({"type": {"$gt": "a"}})), [400; 3]),
        ("variables/search", filter(json!({"revision": 1})), [400; 3]),
        ("process-instances/search", filter(null_beside("processInstanceKey")), [200; 3]),
        ("process-instances/search", filter(null_beside("hasIncident")), [400; 3]),
        (
            "cluster-variables/search",
            filter(json!({"metadata": {"a": {"$eq": 1}}})),
            [404, 400, 200],
        ),
        ("jobs/statistics/by-types", json!({}), [404, 200, 200]),
        ("timers/search", json!({}), [200; 3]),
    ];
    let lenient = Dev::start(&["--camunda", "8.8", "--set", "rest.reject_unknown_fields=false"]);
    for (index, release) in ["8.8", "8.9", "8.10"].into_iter().enumerate() {
        let dev = Dev::start(&["--camunda", release]);
        for (path, body, statuses) in &table {
            let request =
                |dev: &Dev| dev.request("rest", &format!("POST /v2/{path}"), body.clone());
            let (status, problem) = response(request(&dev)).await;
            assert_eq!(status, statuses[index], "{release}: {path} {body} {problem}");
            assert_eq!(response(request(&dev).header("x-beegate-tool", "page")).await.0, 200);
            assert_eq!(response(request(&lenient)).await.0, 200, "{path} {body}");
        }
        if release == "8.8" {
            let request =
                dev.request("rest", "POST /v2/user-tasks/search", filter(json!({"tags": []})));
            let detail = "Request property [filter.tags] cannot be parsed; it needs Camunda 8.9, but \
                `broker.camunda_version` is 8.8. `rest.reject_unknown_fields = false` allows it";
            assert_eq!(response(request).await.1["detail"], detail);
        }
    }
}

/// Camunda reads these with `OffsetDateTime.parse`.
#[tokio::test]
async fn searches_read_times_as_java_does() {
    let dev = Dev::start(&[]);
    for (time, status) in [
        ("2034-07-02t10:00+02", 200),
        ("2034-07-02 10:00:00+02:00", 400),
        ("2034-07-02T10:00:00+0200", 400),
        ("2034-07-02T10:00:00+02:00[Europe/Berlin]", 400),
    ] {
        let window = json!({"filter": {"from": "2030-01-01T00:00:00Z", "to": time}});
        for (route, body) in [
            ("POST /v2/process-instances/search", json!({"filter": {"startDate": {"$lt": time}}})),
            ("POST /v2/jobs/statistics/by-types", window),
        ] {
            let (found, body) = response(dev.request("rest", route, body)).await;
            assert_eq!(found, status, "{route} {time}: {body}");
        }
    }
}

#[tokio::test]
async fn searches_follow_the_default_release_but_may_leave_anything_unset() {
    let default = Dev::start(&[]);
    let chosen = Dev::start(&["--camunda", "8.10"]);
    let table = [
        (json!({"filter": {"type": {"$like": "a*"}}, "sort": [{"field": "type"}]}), [200, 200]),
        (json!({"filter": {"type": {"$gt": "a"}}}), [400, 400]),
        (json!({"sort": [{"field": "lastUpdateTime"}]}), [400, 400]),
        (json!({"filter": {"state": {"$eq": "CREATED", "$notIn": []}}}), [200, 400]),
        (json!({"filter": {"newer": null}}), [200, 400]),
    ];
    for (body, statuses) in table {
        for (dev, expected) in [&default, &chosen].into_iter().zip(statuses) {
            let request = dev.request("rest", "POST /v2/jobs/search", body.clone());
            let (status, problem) = response(request).await;
            assert_eq!(status, expected, "{body} {problem}");
        }
    }
}
