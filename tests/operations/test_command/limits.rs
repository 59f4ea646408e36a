//! Tests at the limits of their broker.

use super::*;
use crate::requests::response;

#[tokio::test]
async fn a_caller_from_outside_learns_why_it_may_not_control_the_broker() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", service("p"))]);
    let from_outside = |line| {
        let request = dev.request("monitoring", line, json!({"offsetMilli": 1}));
        response(request.header("x-forwarded-for", "203.0.113.9"))
    };
    for line in [
        "POST /actuator/cluster/purge",
        "POST /actuator/clock/add",
        "GET /actuator/idle",
        "POST /actuator/searches/catch-up",
        "GET /actuator/cluster",
        "GET /actuator/cluster/changes/1",
    ] {
        let (status, body) = from_outside(line).await;
        assert_eq!(status, 403, "{line}");
        assert_has(&body.to_string(), &["loopback", "beegate test"]);
    }
    assert_eq!(from_outside("GET /actuator/clock").await.0, 200);
    // Nor can a link or a foreign page in a local browser.
    for line in ["GET /actuator/cluster/purge", "GET /actuator/clock/add"] {
        assert_eq!(response(dev.request("monitoring", line, Value::Null)).await.0, 405, "{line}");
    }
    assert_eq!(
        response(dev.request("monitoring", "PATCH /actuator/cluster", json!({}))).await.0,
        405
    );
    let purge = dev.request("monitoring", "POST /actuator/cluster/purge", Value::Null);
    assert_eq!(response(purge.header("origin", "https://elsewhere.example")).await.0, 403);
    dev.ok("start p");
}

/// The fields are those that `CamundaManagementClient` of Camunda Process Test reads after each test.
#[tokio::test]
async fn each_release_of_process_test_sees_the_end_of_a_purge() {
    for options in [&[][..], &["--set", "monitoring.management=true"]] {
        let dev = Dev::start(options);
        let send = |line: &str| response(dev.request("monitoring", line, Value::Null));
        assert_eq!(send("GET /actuator/cluster/changes/1").await.0, 404);
        for id in [1, 2] {
            assert_eq!(send("POST /actuator/cluster/purge").await.1["changeId"], id);
            // 8.8.24 to 8.9.
            let (_, cluster) = send("GET /actuator/cluster").await;
            assert_eq!(
                (&cluster["lastChange"]["id"], cluster.get("pendingChange")),
                (&json!(id), None)
            );
            assert_eq!(cluster["brokers"][0]["partitions"][0]["state"], "ACTIVE");
        }
        // 8.10. Tests that run in parallel may ask for a change that is no longer the last.
        let mut retry = harness::Retry::default();
        while send("GET /actuator/cluster/changes/2").await.0 == 404 {
            retry.pause("the gateway does not see the purge").await;
        }
        let (_, change) = send("GET /actuator/cluster/changes/1").await;
        assert_eq!((&change["id"], &change["status"]), (&json!(1), &json!("COMPLETED")));
        for id in ["0", "3", "x"] {
            assert_eq!(send(&format!("GET /actuator/cluster/changes/{id}")).await.0, 404, "{id}");
        }
    }
}

/// Camunda's manual on purging says that a dry run deletes no data.
#[tokio::test]
async fn a_purge_deletes_nothing_unless_its_query_allows_it() {
    let (dev, _folder) = Dev::with(&[("p.bpmn", service("p"))]);
    let purge = |query: &str| {
        let line = format!("POST /actuator/cluster/purge?{query}");
        response(dev.request("monitoring", &line, Value::Null))
    };
    let start = || {
        let body = json!({"processDefinitionId": "p"});
        response(dev.request("rest", "POST /v2/process-instances", body))
    };
    for (query, status) in [
        ("dryRun=true", 202),
        ("dryRun=false&dryRun=true", 202),
        ("dryRun=true&dryRun=false", 202),
        ("dryRun=maybe", 400),
        ("physicalTenant=billing", 501),
    ] {
        assert_eq!(purge(query).await.0, status, "{query}");
        assert_eq!(start().await.0, 200, "{query}");
    }
    assert_eq!(purge("dryRun=false&force=unused").await.0, 202);
    assert_eq!(start().await.0, 404);
}

#[tokio::test]
async fn the_clock_ends_with_9999() {
    const LAST: i64 = 253_402_300_799_999;
    let (dev, folder) = Dev::with(&[("p.bpmn", service("p"))]);
    for (line, body, status) in [
        ("POST /actuator/clock/pin", json!({"epochMilli": LAST - 1}), 200),
        ("POST /actuator/clock/add", json!({"offsetMilli": 1}), 200),
        ("POST /actuator/clock/add", json!({"offsetMilli": 1}), 400),
        ("POST /actuator/clock/add", json!({"offsetMilli": i64::MIN}), 400),
        ("POST /actuator/clock/pin", json!({"epochMilli": LAST + 1}), 400),
    ] {
        assert_eq!(response(dev.request("monitoring", line, body)).await.0, status, "{line}");
    }
    let clock = success(dev.request("monitoring", "GET /actuator/clock", Value::Null)).await;
    assert_eq!(clock["instant"], "9999-12-31T23:59:59.999Z");
    dev.ok("clock pin 9999-12-31T00:00:00Z");
    assert_has(&dev.ok("clock advance 2h"), &["9999-12-31T02:00:00.000Z"]);

    let set = json!({"type": "SET_TIME", "time": "9999-12-31T00:00:00Z"});
    let add = json!({"type": "INCREASE_TIME", "duration": "PT12H"});
    folder.write("p.test.json", &case("c", &[set, create("p"), add.clone(), add]));
    let (_, report) = report(folder.path(), &[]);
    let failure = &cases(&report)[0]["failure"];
    assert_eq!(failure["step"]["number"], 4, "{failure}");
    assert_has(&failure.to_string(), &["the clock cannot go beyond 9999-12-31"]);
}

#[test]
fn check_does_not_read_a_model_beyond_the_limits_on_xml() {
    let folder = Folder::new();
    let attributes = String::from_iter((0..200).map(|number| format!(" a{number}='1'")));
    let model = script("p", "unknown(1)")
        .replace("<bpmn:startEvent", &format!("<bpmn:startEvent{attributes}"));
    let (code, out, err) = run(beegate().args(["check", &folder.write("p.bpmn", &model)]));
    assert_has(&out, &["more than 128 attributes"]);
    // Reading it would have found the unknown function.
    assert_eq!((code, err.as_str()), (1, ""));
}

#[test]
fn coverage_counts_each_element_of_several_pages_once() {
    let folder = Folder::new();
    folder.write(
        "p.bpmn",
        &repeated(&script("p", "1"), &for_each("for i in 1..1100 return i", false)),
    );
    folder.write("p.test.json", &case("c", &[create("p"), has_result(1)]));
    let (code, report) = report(folder.path(), &["--coverage", "c.html"]);
    assert_eq!((code, &report["coverage"]["percent"]), (0, &json!(100.0)), "{report}");
    let page = std::fs::read_to_string(format!("{}/c.html", folder.path())).expect("the report");
    // The items and their multi-instance body.
    assert!(page.contains(r#""completed":1101"#));
}

#[test]
fn with_authentication_only_a_command_runs() {
    const REASON: &str = "beegate test needs a broker without authentication";
    let test = |arguments: &[&str]| {
        run(test_in(EXAMPLE, &["--set", "broker.authorizations=true"]).args(arguments))
    };
    let (code, _, err) = test(&[]);
    assert!(code == 2 && err.contains(REASON) && !err.contains("--user"), "{code}: {err}");

    let folder = Folder::new();
    let page = format!("{}/c.html", folder.path());
    for (option, value, expected) in [("--coverage", page.as_str(), 0), ("--min-coverage", "50", 1)]
    {
        let script = r#"curl -sS -o /dev/null "$CAMUNDA_BASE_URL/topology""#;
        let (code, out, err) = test(&[option, value, "--", "sh", "-c", script]);
        assert_eq!((code, err.matches(REASON).count()), (expected, 1), "{err}");
        assert!(!out.contains('%') && !err.contains('%'), "{out}{err}");
    }
    assert!(!std::path::Path::new(&page).exists());
}
