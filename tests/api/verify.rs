//! `beegate verify` covers every command and field, and notices when a broker gets a wrong one.
//! Lost and late responses do no harm.

mod relay;

use std::collections::BTreeMap;
use std::iter::StepBy;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate::config::{Keys, ReadsApi};
use beegate_broker::BrokerHandle;
use beegate_model::{CommandKind, Release};
use harness::process::{beegate, run};
use serde_json::{Value, json};

use crate::fixture::Fixture;
use relay::{Change, Fault, State};

const CALLS: &str = include_str!("../../src/cli/commands/verify/table/calls.toml");
const SCENARIOS: &str = include_str!("../../src/cli/commands/verify/table/scenarios.toml");

/// In place of a scenario's name: the process on every partition, and then all scenarios.
const WHOLE_RUN: &str = "";

/// A gateway with tenants, whose commands pass a relay.
struct Relayed {
    fixture: Fixture,
    state: Arc<Mutex<State>>,
}

fn start_broker() -> BrokerHandle {
    let mut config = crate::setup::config();
    config.broker.partitions = 1;
    crate::setup::start_broker(&config)
}

impl Relayed {
    async fn start(broker: &BrokerHandle) -> Self {
        let mut config = crate::setup::config();
        (config.multi_tenancy.enabled, config.multi_tenancy.open) = (true, true);
        config.rest.keys = Keys::String;
        let api = ReadsApi::Embedded(broker.reads().expect("searches").into());
        let state = Arc::default();
        let relay = relay::start(broker.command_address().to_string(), Arc::clone(&state)).await;
        let mut view = harness::views::one_broker(1, &relay);
        Release::SUPPORTED_VERSION.clone_into(&mut view.brokers[0].version);
        Self { fixture: Fixture::reading(config, api, view), state }
    }

    /// Runs one scenario. Returns the report, and what the relay has seen.
    async fn verify(&self, scenario: &str, fault: Option<Fault>) -> (Value, State) {
        // Many faults show as a job that never comes.
        let (wait, timeout) = if fault.is_some() { ("1s", "10s") } else { ("60s", "60s") };
        self.state.lock().unwrap().fault = fault;
        let Fixture { grpc, rest, .. } = &self.fixture;
        let selection = match scenario {
            WHOLE_RUN => "--run-process".to_owned(),
            _ => format!("--only {scenario}"),
        };
        let line = format!(
            "verify --json {selection} --tenant sales --wait {wait} --timeout {timeout} \
             --address {grpc} --rest-address {rest}"
        );
        let verify = move || run(beegate().args(line.split(' ')));
        let (_, out, err) = tokio::task::spawn_blocking(verify).await.unwrap();
        let report = out.parse().unwrap_or_else(|_| panic!("not JSON: {out}{err}"));
        (report, std::mem::take(&mut *self.state.lock().unwrap()))
    }

    /// The fields that the table sends, each with its scenarios.
    async fn fields(&self) -> BTreeMap<String, Vec<&'static str>> {
        let mut fields = BTreeMap::<_, Vec<_>>::new();
        for scenario in SCENARIOS.lines().filter_map(|line| line.strip_prefix("name = ")) {
            let scenario = scenario.trim_matches('"');
            // It needs an admin port, and sends no field of its own. `tests/operations` runs it.
            if scenario == "breaker" {
                continue;
            }
            let (report, State { seen, .. }) = self.verify(scenario, None).await;
            let mut checks = report["checks"].as_array().expect("checks").iter();
            assert!(
                checks.any(|it| it["name"] == scenario && it["status"] == "pass"),
                "{report:#}"
            );
            assert_eq!(report["ok"], true, "{report:#}");
            for field in seen {
                fields.entry(field).or_default().push(scenario);
            }
        }
        fields
    }

    async fn post(&self, path: &str, body: Value) -> reqwest::Response {
        let url = format!("http://{}/v2/{path}", self.fixture.rest);
        harness::web::client().post(url).json(&body).send().await.unwrap()
    }

    /// Waits until the gateway has a connection to the broker again.
    async fn await_broker(&self) {
        let path = format!("jobs/{}/completion", 1_i64 << 51);
        let mut retry = harness::Retry::default();
        while self.post(&path, json!({})).await.status() != 404 {
            retry.pause("the broker is not reached").await;
        }
    }

    /// Asserts that the running instances are reported and still have their process, and cancels
    /// them. Returns their number.
    async fn take_leftovers(&self, report: &Value) -> usize {
        let found =
            self.post("process-instances/search", json!({"filter": {"state": "ACTIVE"}})).await;
        let found: Value = found.json().await.unwrap();
        let running = found["items"].as_array().unwrap();
        for instance in running {
            assert!(report.to_string().contains("first cancel all instances"), "{report:#}");
            let creation = json!({"processDefinitionKey": instance["processDefinitionKey"],
                "tenantId": "sales", "startInstructions": [{"elementId": "unknown"}]});
            let refusal = self.post("process-instances", creation).await;
            assert_eq!(refusal.status(), 400, "the process of {instance} is deleted");
            let key = instance["processInstanceKey"].as_str().unwrap();
            let path = format!("process-instances/{key}/cancellation");
            assert_eq!(self.post(&path, json!({})).await.status(), 204);
        }
        running.len()
    }

    async fn notices(&self, fault: &Fault, scenarios: &[&str]) -> bool {
        for scenario in scenarios {
            let (report, State { seen, .. }) = self.verify(scenario, Some(fault.clone())).await;
            if report["ok"] == false && seen.contains(&fault.0) {
                return true;
            }
        }
        false
    }
}

fn is_left_out(name: &str) -> bool {
    CALLS.split_once("[[left_out]]").expect("reasons").1.contains(&format!("\"{name}\""))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_has_a_row_or_a_reason() {
    let broker = start_broker();
    let fields = Relayed::start(&broker).await.fields().await;
    for kind in CommandKind::ALL {
        let is_sent = fields.keys().any(|field| field.starts_with(&format!("{kind:?}.")));
        assert_ne!(is_sent, is_left_out(&format!("{kind:?}")), "{kind:?}");
    }
    broker.stop();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "it runs `beegate verify` twice for each field; .ci/run includes it"]
async fn at_least_95_percent_of_dropped_or_altered_fields_are_noticed() {
    let broker = start_broker();
    let fields = Relayed::start(&broker).await.fields().await;
    broker.stop();
    let queue = Mutex::new(fields.iter());
    let work = async |_| {
        let broker = start_broker();
        let mut missed = Vec::new();
        let gateway = Relayed::start(&broker).await;
        for (field, scenarios) in std::iter::from_fn(|| queue.lock().unwrap().next()) {
            for fault in [Change::Drop, Change::Alter].map(|change| (field.clone(), change)) {
                if !gateway.notices(&fault, scenarios).await {
                    missed.push(fault);
                }
            }
        }
        // The faults have done no lasting damage, which would have counted as noticed.
        assert_eq!(gateway.verify("jobs", None).await.0["ok"], true);
        broker.stop();
        missed
    };
    let missed = futures::future::join_all((0..6).map(work)).await.concat();
    let total = 2 * fields.len();
    println!("noticed {} of {total} faults; missed {missed:?}", total - missed.len());
    assert!(missed.len() * 20 <= total);
}

/// These runs have every call that starts an instance. `VERIFY_SCENARIOS` names others.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "it runs `beegate verify` once for each command; .ci/run includes it"]
async fn no_lost_response_leaves_an_instance_without_its_process() {
    let names = std::env::var("VERIFY_SCENARIOS").unwrap_or("instances,expressions".to_owned());
    let lose_each = async |(scenario, commands): (&str, StepBy<Range<usize>>)| {
        let broker = start_broker();
        let mut leftovers = 0;
        for lost in commands {
            // A new one each time, because a gateway reconnects ever more slowly.
            let gateway = Relayed::start(&broker).await;
            gateway.state.lock().unwrap().lost = Some(lost);
            let (report, state) = gateway.verify(scenario, None).await;
            gateway.await_broker().await;
            leftovers += gateway.take_leftovers(&report).await;
            if state.commands < lost {
                assert_eq!(report["ok"], true, "{report:#}");
                println!("{scenario} has {} commands", state.commands);
                break;
            }
        }
        broker.stop();
        leftovers
    };
    // Runs mostly wait, so four brokers share the commands of a scenario.
    let quarters = |name| (1..=4).map(move |first| (name, (first..usize::MAX).step_by(4)));
    // The first eight commands of a whole run take its own process to the end.
    let runs = names.split(',').flat_map(quarters).chain([(WHOLE_RUN, (1..9).step_by(1))]);
    let leftovers = futures::future::join_all(runs.map(lose_each)).await;
    assert_eq!(leftovers.last(), Some(&1), "only the instance whose key was lost stays");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_needs_a_second_for_each_poll_fails_no_row() {
    let broker = start_broker();
    let gateway = Relayed::start(&broker).await;
    gateway.state.lock().unwrap().poll_delay = Duration::from_secs(1);
    let (report, _) = gateway.verify("jobs", None).await;
    assert_eq!(report["ok"], true, "{report:#}");
    broker.stop();
}
