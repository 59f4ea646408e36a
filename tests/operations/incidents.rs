//! `incidents` and `resolve` with the searches of a cluster, which lag, stop counting and refuse.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use harness::mock::{self, Request, Response};
use harness::process::{Process, address, beegate, creation, run};
use serde_json::{Value, json};

use crate::dev_process::{Dev, assert_has, failing, service};

/// Runs a command against the gRPC port of `dev`, with the searches at `rest`.
fn with_searches(dev: &Dev, rest: &str, arguments: &str) -> (i32, String, String) {
    run(dev.command(arguments).args(["--address", dev.address("grpc"), "--rest-address", rest]))
}

/// The response to a search among `items`. As in 8.8, its filter takes no operators.
fn search(request: &Request, items: &[Value]) -> Response {
    let body: Value = request.body_json().expect("JSON");
    let filter = body["filter"].as_object().cloned().unwrap_or_default();
    let matches = |item: &&Value| filter.iter().all(|(name, value)| item[name] == *value);
    let found = Vec::from_iter(items.iter().filter(matches));
    let from = body["page"]["after"].as_str().map_or(0, |at| at.parse().expect("a cursor"));
    let limit: usize = serde_json::from_value(body["page"]["limit"].clone()).expect("a limit");
    let end = found.len().min(from + limit);
    let page = json!({
        "totalItems": found.len().min(10_000),
        "hasMoreTotalItems": found.len() > 10_000,
        "endCursor": end.to_string(),
    });
    Response::new(200).set_body_json(json!({"items": found[from..end], "page": page}))
}

fn with(mut item: Value, field: &str, value: impl Into<Value>) -> Value {
    item[field] = value.into();
    item
}

#[test]
fn a_pending_incident_is_open_and_a_failed_check_is_not_counted() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.instance("a", "{}");
    dev.ok("jobs a --fail no");
    let pending = [with(dev.json("incidents")[0].take(), "state", "PENDING")];
    let rest = mock::serve(move |request| match request.url.path() {
        _ if String::from_utf8_lossy(&request.body).contains("elementInstanceKey") => {
            Response::new(400)
        }
        "/v2/incidents/search" => search(request, &pending),
        _ => search(request, &[]),
    });
    assert_has(&with_searches(&dev, &rest, "incidents").1, "PENDING");

    let (code, out, err) = with_searches(&dev, &rest, "resolve --process a --retries 3 --yes");
    assert_eq!(
        (code, &*out),
        (0, "0 resolved, 0 recurred, 0 failed, 1 resolved but not checked\n"),
        "{err}"
    );
    assert_has(&err, "cannot check whether 1 incident recurred: the gateway returned 400");
    assert_eq!(dev.json("jobs")[0]["retries"], 3);
}

#[test]
fn a_recurrence_is_awaited_and_seen_while_it_is_pending() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", failing("a"))]);
    dev.instance("a", "{}");
    let old = dev.json("incidents")[0].take();
    let key = dev.first("incidents", "incidentKey");
    let next = with(with(old.clone(), "state", "PENDING"), "incidentKey", i64::MAX.to_string());
    let newest_first = [next, old];
    let searches = AtomicUsize::new(0);
    let rest = mock::serve(move |request| match request.url.path() {
        "/v2/incidents/search" if searches.fetch_add(1, Relaxed) == 0 => {
            search(request, &newest_first[1..])
        }
        "/v2/incidents/search" => search(request, &newest_first),
        _ => Response::new(200).set_body_json(&newest_first[1]),
    });
    let (code, _, err) = with_searches(&dev, &rest, &format!("resolve {key}"));
    assert_eq!(code, 1, "{err}");
    assert_has(&err, &format!("was replaced at once by incident {}", i64::MAX));
}

#[test]
fn an_incident_that_the_searches_do_not_show_yet_is_awaited() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.instance("a", "{}");
    for selection in ["KEY", "KEY --group", "--process a --yes"] {
        dev.ok("jobs a --fail no");
        let incident = [dev.json("incidents")[0].take()];
        let resolve = format!("resolve {selection}");
        let resolve = resolve.replace("KEY", &dev.first("incidents", "incidentKey"));
        let first_read = OnceLock::new();
        let rest = mock::serve(move |request| {
            let is_shown = first_read.get_or_init(Instant::now).elapsed() > Duration::from_secs(1);
            let is_check = String::from_utf8_lossy(&request.body).contains("elementInstanceKey");
            match request.url.path() {
                "/v2/incidents/search" if is_shown && !is_check => search(request, &incident),
                "/v2/incidents/search" | "/v2/jobs/search" => search(request, &[]),
                path if is_shown && path.starts_with("/v2/incidents/") => {
                    Response::new(200).set_body_json(&incident[0])
                }
                _ => Response::new(404),
            }
        });
        let (code, _, err) = with_searches(&dev, &rest, &resolve);
        assert_eq!((code, dev.json("incidents")), (0, json!([])), "{selection}: {err}");
    }
}

#[test]
fn lists_go_beyond_the_count_of_a_search_in_pages_of_1000() {
    static SEARCHES: AtomicUsize = AtomicUsize::new(0);
    let incident = |key: usize| {
        json!({
            "incidentKey": key, "state": "ACTIVE", "processDefinitionId": "a", "elementId": "step",
            "processInstanceKey": 1, "elementInstanceKey": 1, "errorType": "UNKNOWN",
            "errorMessage": if key == 1 { "no 1000" } else { "no 2000" }, "tenantId": "north",
        })
    };
    let incidents = Vec::from_iter((2..=10_051).map(incident));
    let rest = mock::serve(move |request| {
        if request.url.path() == "/v2/incidents/1" {
            return Response::new(200).set_body_json(incident(1));
        }
        // Each page is refused once.
        match SEARCHES.fetch_add(1, Relaxed) % 4 {
            0 => Response::new(429),
            2 => Response::new(503).set_body_json(json!({"title": "RESOURCE_EXHAUSTED"})),
            _ => search(request, &incidents),
        }
    });
    let command = |arguments: &[&str]| {
        run(beegate().args(arguments).args(["--rest-address", &rest, "--timeout", "90s"]))
    };
    let (_, out, err) = command(&["incidents", "--group"]);
    assert_has(&(out + &err), "\n10050  north ");
    assert_eq!(SEARCHES.load(Relaxed), 2 * 12, "one page of pending ones, and 11 of active ones");
    assert_has(&command(&["incidents"]).2, "showing 50 of 10000+ incidents");
    let (code, _, err) = command(&["resolve", "1", "--group"]);
    assert_eq!(code, 2, "{err}");
    assert_has(&err, "also has 10050 open incidents (10050 of tenant north) with other ids");
}

#[tokio::test]
async fn a_repair_keeps_to_a_quota() {
    let gateway = Process::embedded("").await;
    gateway.deploy("a").await;
    let mut client = gateway.client().await;
    for _ in 0..6 {
        client.create_process_instance(creation("a", String::new())).await.expect("creates");
    }
    let command = |arguments: &str| {
        let addresses = ["--address", address(&gateway.grpc), "--rest-address", &gateway.rest];
        run(beegate().args(arguments.split(' ')).args(addresses).args(["--timeout", "90s"]))
    };
    assert_eq!(command("jobs a --max 8 --fail no").0, 0);
    gateway.rewrite("[quotas.client]\nrate = 10");
    gateway.signal("HUP");
    gateway.logged("event=configuration_reloaded").await;
    let (code, out, err) = command("resolve --process a --yes");
    assert_eq!((code, &*out), (0, "8 resolved, 0 recurred, 0 failed\n"), "{err}");
}

#[test]
fn messages_that_differ_in_ids_are_one_group_but_need_consent() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    for message in ["402/O-1000", "503/O-1001", "503/O-1002", "503/O-1003", "Late"] {
        dev.instance("a", "{}");
        dev.ok(&format!("jobs a --fail {message}"));
    }
    let table = dev.ok("incidents --group");
    let largest = table.lines().nth(1).expect("a row");
    assert!(
        largest.starts_with("3 ") && largest.ends_with("3 messages like: 503/O-1003"),
        "{table}"
    );
    assert!(!dev.ok("incidents").contains("tenant"));
    let resolve =
        format!("resolve {} --group", dev.first("incidents --message o-1001", "incidentKey"));
    let errors = dev.fails(&resolve, 0);
    assert_has(&errors, "the group also has 2 open incidents with other ids in the message");
    assert_has(&errors, "1 resolved, 0 recurred, 0 failed");
    assert_has(&dev.fails(&format!("{resolve} --yes"), 2), "nothing was resolved; select them");
    let next = dev.first("incidents --message o-1002", "incidentKey");
    let errors = dev.fails(&format!("resolve {next} --group --yes"), 0);
    assert_has(&errors, "those stay open; select them with --process ID --message TEXT");
    let rest = dev.ok("resolve --process a --message 503/ --yes");
    assert_eq!(rest, "1 resolved, 0 recurred, 0 failed\n");

    assert_has(&dev.fails("resolve --message= --yes", 2), "a value is required");
    assert_eq!(dev.ok("resolve --message LAT --yes"), "1 resolved, 0 recurred, 0 failed\n");
    assert_eq!(dev.json("incidents").as_array().map(Vec::len), Some(1));
    assert_eq!(dev.first("incidents", "errorMessage"), "402/O-1000");
}

#[test]
fn a_script_that_resolves_each_group_leaves_no_incident() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    for message in ["O-1001", "O-1001", "O-1002"] {
        dev.instance("a", "{}");
        dev.ok(&format!("jobs a --fail {message}"));
    }
    let rows = dev.json("incidents --group");
    assert_eq!((&rows[0]["count"], &rows[1]["count"]), (&json!(2), &json!(1)));
    for row in rows.as_array().expect("rows") {
        dev.ok(&format!("resolve {} --group --yes", row["incidentKey"].as_str().expect("a key")));
    }
    assert_eq!(dev.json("incidents"), json!([]));
}

#[test]
fn a_repair_repeats_reads_in_an_outage_unless_it_names_the_job() {
    static READS: AtomicUsize = AtomicUsize::new(0);
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.instance("a", "{}");
    dev.ok("jobs a --fail no");
    let incident = dev.json("incidents")[0].take();
    // The lookup, the search for the job and the check each fail.
    let rest = mock::serve(move |request| match READS.fetch_add(1, Relaxed) {
        0 => Response::new(500).set_body_json(json!({"detail": "all shards failed"})),
        1 => Response::new(502),
        2 => Response::new(200).set_body_json(&incident),
        3 => Response::new(504),
        4 | 6 => search(request, &[]),
        _ => Response::new(503),
    });
    let resolve = || format!("resolve {} --json", dev.first("incidents", "incidentKey"));
    let (code, out, err) = with_searches(&dev, &rest, &resolve());
    assert!(code == 0 && !out.contains("isUnchecked"), "{out}{err}");
    assert_has(&err, "all shards failed");

    dev.ok("jobs a --fail no");
    let with_job = format!("{} --job {}", resolve(), dev.first("incidents", "jobKey"));
    assert_eq!((with_searches(&dev, &rest, &with_job).0, READS.load(Relaxed)), (0, 8));

    // A list leaves nothing half done, so it reports the error at once.
    assert_eq!((with_searches(&dev, &rest, "incidents").0, READS.load(Relaxed)), (2, 9));

    // A command for an unknown partition gets UNAVAILABLE, which leaves its outcome open.
    let errors = dev.fails(&format!("resolve {}", 99_i64 << 51), 2);
    assert!(!errors.contains("continuing more slowly"), "{errors}");
}

/// Searches that find all `incidents`, and no job. Also returns the number of requests so far.
fn counted_searches(incidents: Value, has_operators: bool) -> (String, Arc<AtomicUsize>) {
    let requests = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&requests);
    let incidents = incidents.as_array().expect("a list").clone();
    let rest = mock::serve(move |request| {
        count.fetch_add(1, Relaxed);
        let body = String::from_utf8_lossy(&request.body);
        match request.url.path() {
            "/v2/jobs/search" | "/v2/published-messages/search" => search(request, &[]),
            "/v2/searches/status" => {
                Response::new(200).set_body_json(json!({"isCurrent": true, "lagMillis": 0}))
            }
            _ if !has_operators && body.contains("$in") => Response::new(400),
            _ if body.contains("elementInstanceKey") => search(request, &[]),
            _ if body.contains("$in") => {
                Response::new(200).set_body_json(json!({"items": incidents}))
            }
            _ => search(request, &incidents),
        }
    });
    (rest, requests)
}

#[test]
fn many_incidents_share_their_searches_where_a_release_allows_that() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    for _ in 0..6 {
        dev.instance("a", "{}");
    }
    // A filter takes two probes of the lag and two searches, the jobs one, and the check one. 8.8 adds
    // a check of each incident.
    for (selection, has_operators, expected) in [
        ("--process a --yes", true, 6),
        ("--process a --yes", false, 12),
        ("KEYS", true, 3),
        ("KEYS --group", true, 7),
    ] {
        dev.ok("jobs a --max 6 --fail no");
        let incidents = dev.json("incidents");
        let keys = (0..6).map(|at| incidents[at]["incidentKey"].as_str().expect("a key"));
        let resolve =
            format!("resolve {selection}").replace("KEYS", &Vec::from_iter(keys).join(" "));
        let (rest, requests) = counted_searches(incidents, has_operators);
        let (code, out, err) = with_searches(&dev, &rest, &resolve);
        assert_has(&(out + &err), "6 resolved, 0 recurred, 0 failed");
        assert_eq!((code, requests.load(Relaxed)), (0, expected), "{selection}");
    }
}

#[test]
fn only_the_jobs_without_retries_get_one_when_many_are_resolved() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let first = dev.instance("a", "{}");
    let second = dev.instance("a", "{}");
    dev.ok(&format!("jobs --instance {first} --throw UNCAUGHT"));
    dev.ok(&format!("jobs --instance {second} --fail no"));
    assert_eq!(dev.ok("resolve --process a --yes"), "2 resolved, 0 recurred, 0 failed\n");
    let retries = |key| dev.json(&format!("jobs --instance {key}"))[0]["retries"].take();
    assert_eq!([first, second].map(retries), [3, 1]);
}

#[test]
fn a_script_gets_all_groups_unless_it_sets_a_limit() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.instance("a", "{}");
    dev.ok("jobs a --fail no");
    let mut incidents = vec![dev.json("incidents")[0].take(); 60];
    for (number, incident) in (1_000..).zip(&mut incidents) {
        incident["incidentKey"] = json!(number.to_string());
        incident["errorMessage"] = json!(format!("order {number}"));
    }
    let rest = mock::serve(move |request| search(request, &incidents));
    for (options, rows) in [("--json", 60), ("--json --limit 7", 7)] {
        let (_, out, err) = with_searches(&dev, &rest, &format!("incidents --group {options}"));
        assert_eq!(out.matches("\"count\"").count(), rows, "{err}");
    }
}
