//! `beegate verify` covers every command and field, and notices when a broker gets a wrong one.

mod relay;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use beegate::broker::{self, BrokerHandle};
use beegate::config::Keys;
use beegate::model::{CommandKind, Release};
use harness::process::{beegate, run};
use serde_json::Value;

use crate::setup::{Frontends, StopOnDrop};
use relay::{Change, Fault, State};

const CALLS: &str = include_str!("../../src/tools/commands/verify/table/calls.toml");
const SCENARIOS: &str = include_str!("../../src/tools/commands/verify/table/scenarios.toml");

/// A gateway with tenants, whose commands pass a relay.
struct Relayed {
    frontends: Frontends,
    state: Arc<Mutex<State>>,
    _stop: StopOnDrop,
}

fn start_broker() -> BrokerHandle {
    let mut config = crate::setup::config();
    config.broker.partitions = 1;
    broker::start(&config.broker, &config.cluster).expect("a broker")
}

impl Relayed {
    async fn start(broker: &BrokerHandle) -> Self {
        let mut config = crate::setup::config();
        config.multi_tenancy.enabled = true;
        config.rest.keys = Keys::String;
        config.use_embedded_broker(broker.reads().expect("searches"));
        let state = Arc::default();
        let relay = relay::start(broker.command_address().to_string(), Arc::clone(&state)).await;
        let mut view = crate::rest_broker::view(1, &relay);
        Release::SUPPORTED_VERSION.clone_into(&mut view.brokers[0].version);
        let (gateway, shutdown) = crate::rest::gateway(&config, view);
        Self { frontends: Frontends::open(&config, &gateway), state, _stop: shutdown.into() }
    }

    /// Runs one scenario. Returns the report, and the fields that the relay has seen.
    async fn verify(&self, scenario: &str, fault: Option<Fault>) -> (Value, BTreeSet<String>) {
        // Many faults show as a job that never comes.
        let (wait, timeout) = if fault.is_some() { ("1s", "10s") } else { ("60s", "60s") };
        self.state.lock().unwrap().fault = fault;
        let Frontends { grpc, rest, .. } = &self.frontends;
        let line = format!(
            "verify --json --only {scenario} --tenant sales --wait {wait} --timeout {timeout} \
             --address {grpc} --rest-address {rest}"
        );
        let verify = move || run(beegate().args(line.split(' ')));
        let (_, out, err) = tokio::task::spawn_blocking(verify).await.unwrap();
        let report = out.parse().unwrap_or_else(|_| panic!("not JSON: {out}{err}"));
        (report, std::mem::take(&mut *self.state.lock().unwrap()).seen)
    }

    /// The fields that the table sends, each with its scenarios.
    async fn fields(&self) -> BTreeMap<String, Vec<&'static str>> {
        let mut fields = BTreeMap::<_, Vec<_>>::new();
        for scenario in SCENARIOS.lines().filter_map(|line| line.strip_prefix("name = ")) {
            let scenario = scenario.trim_matches('"');
            let (report, seen) = self.verify(scenario, None).await;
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

    async fn notices(&self, fault: &Fault, scenarios: &[&str]) -> bool {
        for scenario in scenarios {
            let (report, seen) = self.verify(scenario, Some(fault.clone())).await;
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
async fn at_least_95_percent_of_dropped_or_altered_fields_are_noticed() {
    let broker = start_broker();
    let fields = Relayed::start(&broker).await.fields().await;
    broker.stop();
    let queue = Mutex::new(fields.iter());
    let work = async |_| {
        let (broker, mut missed) = (start_broker(), Vec::new());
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
