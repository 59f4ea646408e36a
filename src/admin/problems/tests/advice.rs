//! Causes that need other advice than the rest of their kind.

use super::*;

#[test]
fn a_refused_handshake_brings_its_own_next_step() {
    let problems = Gateway::new().after(15, |stage| {
        stage.facts.rest_api_error = Some("api:443: it expired (fix: renew it)".into());
    });
    assert_eq!(problems[0].next_step, "To fix the TLS handshake, renew it.");
}

#[test]
fn a_gateway_without_brokers_names_the_port_of_a_contact_point() {
    let problems = Gateway::new().after(15, |stage| stage.lose_brokers());
    assert!(problems[0].next_step.contains("their internal port (26502 by default)"));
    assert!(problems[0].next_step.contains("both of a broker's ports, 26501 and 26502"));
    assert!(problems[0].next_step.contains("that cluster.name matches theirs"));
    assert!(problems[0].next_step.contains("probe_timeout must exceed three round trips"));
}

#[test]
fn a_restart_is_advised_only_once_a_broker_has_sent_the_configuration() {
    let mut gateway = Gateway::new();
    let problems = gateway.after(15, |stage| {
        stage.view().awaits_configuration = true;
        stage.freeze_broker();
    });
    assert_eq!(kinds(&problems), ["broker_unresponsive"]);
    assert!(problems[0].next_step.contains("cannot reach the address that it announces"));
    assert!(!problems[0].next_step.contains("restart"));

    let problems = gateway.after(15, |stage| stage.freeze_broker());
    assert_eq!(kinds(&problems), ["broker_unresponsive"]);
    assert!(problems[0].next_step.ends_with("If it is frozen, restart it."));
}

#[test]
fn an_unprotected_api_is_not_called_unavailable() {
    let problems = Gateway::new().after(15, |stage| {
        stage.facts.is_api_unprotected = true;
        stage.facts.rest_api_error = Some("the API at rest.reads_from is unprotected".into());
        stage.refuse(Cause::RestApi, "");
    });
    assert_eq!(kinds(&problems), ["rest_api_down"]);
    assert_eq!(problems[0].summary, "The cluster's REST API is unprotected");
    assert!(problems[0].next_step.contains("authentication.mode"));
}

#[test]
fn documents_have_their_own_size_limit() {
    let problems = Gateway::new().after(15, |stage| {
        stage.refuse(Cause::TooLarge, "POST /v2/deployments: 413");
        stage.refuse(Cause::TooLarge, "POST /v2/documents: 413");
    });
    assert!(problems[0].next_step.contains("message size"));
    assert!(problems[1].next_step.contains("documents.max_document_size"));
}

impl Stage<'_> {
    /// The worker has so many streams at the gateways `g0`, `g1` and so on. Its jobs time out at `g0`.
    fn stream_and_time_out(&mut self, streams: &[usize]) {
        for (number, open_calls) in streams.iter().enumerate() {
            let client = json!({"mode": "streaming", "protocol": "grpc", "tenants": [],
                "gateway": format!("g{number}"), "open_calls": open_calls, "last_seen_ms_ago": 0});
            self.worker().clients.push(serde_json::from_value(client).unwrap());
        }
        self.worker().last_minute.timed_out = 100;
        self.worker().timing_out_at = vec!["g0".into()];
    }

    /// Adds a worker with another name, and with so many streams at `g0`.
    fn add_streaming_worker(&mut self, open_calls: usize) {
        let mut client = self.worker().clients[0].clone();
        client.open_calls = open_calls;
        let worker =
            WorkerReport { name: "other".into(), clients: vec![client], ..Default::default() };
        self.facts.job_types[0].report.workers.push(worker);
    }
}

#[test]
fn timeouts_at_a_stream_with_twice_its_share_are_explained() {
    let scenarios: [(Scenario, &str); 4] = [
        (
            |stage| stage.stream_and_time_out(&[1, 6, 1]),
            "1 of the 8 at gateway g0, where each gets 2.7",
        ),
        (
            |stage| stage.stream_and_time_out(&[2, 6, 0]),
            "2 of the 8 at gateway g0, where each gets 2.0",
        ),
        (
            |stage| stage.stream_and_time_out(&[1, 40]),
            "1 of the 41 at gateway g0, where each gets 20.5",
        ),
        (
            |stage| {
                stage.stream_and_time_out(&[1]);
                stage.add_streaming_worker(5);
            },
            "1 of the 6 at gateway g0, where each gets 3.0",
        ),
    ];
    for (scenario, expected) in scenarios {
        let problems = Gateway::new().after(15, scenario);
        assert_eq!(kinds(&problems), ["jobs_timing_out"]);
        assert!(problems[0].evidence.contains(expected), "{}", problems[0].evidence);
        assert!(problems[0].next_step.starts_with("Give each replica its own worker name"));
    }
}

#[test]
fn other_timeouts_are_not_blamed_on_uneven_streams() {
    let scenarios: [(&str, Scenario); 7] = [
        ("less than twice", |stage| stage.stream_and_time_out(&[2, 5])),
        ("at the crowded gateway", |stage| stage.stream_and_time_out(&[6, 1])),
        ("one gateway", |stage| stage.stream_and_time_out(&[6])),
        ("distinct names", |stage| {
            stage.stream_and_time_out(&[1]);
            stage.add_streaming_worker(1);
        }),
        ("polls", |stage| {
            stage.stream_and_time_out(&[1, 6]);
            stage.worker().clients[1].client.mode = beegate_rest_model::workers::Mode::Polling;
        }),
        ("other tenants", |stage| {
            stage.stream_and_time_out(&[1, 6]);
            stage.worker().clients[1].client.tenants = vec!["acme".into()];
        }),
        ("throttled", |stage| {
            stage.stream_and_time_out(&[1, 6]);
            stage.rule(State::Busy, "concurrency", Some(500));
        }),
    ];
    for (name, scenario) in scenarios {
        let problems = Gateway::new().after(15, scenario);
        assert_eq!(kinds(&problems), ["jobs_timing_out"], "{name}");
        assert_eq!(problems[0].next_step, Kind::JobsTimingOut.definition().next_step, "{name}");
    }
}
