//! No caller reads or changes the data of another tenant.
//!
//! Every request goes to two brokers, of which only one has data in tenant `a`. A caller outside `a`
//! must get the same response from both, and the owner must find its data unchanged afterwards.

use harness::soon;
use serde_json::json;

use super::cases::{Route, routes};
use super::data::{SECRET, Values, deploy, first, start};
use super::system::{Client, Outcome, System, text, user};

/// The tenants of callers outside `a`, with names that break careless encodings and comparisons.
#[rustfmt::skip]
const OUTSIDERS: [&[&str]; 4] = [
    &["b", "zürich", "x,a", "a,", "A", " a", "a ", "%", "_", "", "a\u{0}", "a'--", "\"a\"", "') OR ('1'='1"],
    &["*"],
    &["<default>"],
    &[],
];

const TENANCY: &str = "[multi_tenancy]\nenabled = true\n[broker]\npartitions = 1\n";

/// `ann` in tenant `a`, and the outsiders `u0`, `u1` and so on.
pub fn configured() -> String {
    let outsiders =
        OUTSIDERS.iter().enumerate().map(|(n, tenants)| user(&format!("u{n}"), tenants));
    let users = outsiders.collect::<String>() + &user("ann", &["a"]);
    format!("{TENANCY}[authentication]\nmode = \"basic\"\n{users}")
}

fn of_tenants() -> Vec<Route> {
    routes().into_iter().filter(|route| !route.case.is_shared).collect()
}

async fn snapshot(owner: &Client<'_>, values: &Values) -> Vec<(String, Outcome)> {
    let mut all = Vec::new();
    for route in of_tenants().into_iter().filter(Route::is_read) {
        all.push((route.name.clone(), route.call(owner, values).await));
    }
    all
}

/// Calls the routes as each outsider, naming first tenant `a` and then `b`. With `may_refuse`, a 403
/// is as good as the response of the empty broker.
pub async fn compare(config: &str, routes: &[Route], outsiders: &[String], may_refuse: bool) {
    let full = System::start(config).await;
    let empty = System::start(config).await;
    let mut values = Values::create(&full.user("ann")).await;
    let before = snapshot(&full.user("ann"), &values).await;
    let mut faults = Vec::new();
    // Reads first, because changes in tenant `b` get different keys in the two brokers.
    let (reads, changes): (Vec<_>, Vec<_>) = routes.iter().partition(|route| route.is_read());
    for route in reads.into_iter().chain(changes) {
        for (name, tenant) in outsiders.iter().flat_map(|name| [(name, "a"), (name, "b")]) {
            if tenant == "b" && !route.names_tenant() {
                continue;
            }
            values.set("tenant", tenant);
            let seen = route.call(&full.user(name), &values).await;
            let expected = route.call(&empty.user(name), &values).await;
            let created = !route.is_read() && seen.is_ok() && seen.status == expected.status;
            let is_alike = seen == expected || created || (may_refuse && seen.status == 403);
            if !is_alike || seen.status >= 500 || seen.body.contains(SECRET) {
                faults.push(format!(
                    "{} as {name} in {tenant}: {seen:?}, not {expected:?}",
                    route.name
                ));
            }
        }
    }
    values.set("tenant", "a");
    let after = snapshot(&full.user("ann"), &values).await;
    let changed = before.iter().zip(&after).filter(|(before, after)| before != after);
    faults.extend(changed.map(|(before, after)| format!("changed: {before:?} to {after:?}")));
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[tokio::test]
async fn no_route_reveals_or_changes_another_tenant() {
    let outsiders: Vec<_> = (0..OUTSIDERS.len()).map(|n| format!("u{n}")).collect();
    compare(&configured(), &of_tenants(), &outsiders, false).await;
}

/// Here the gateway passes on every tenant, so the broker's check stands alone.
#[tokio::test]
async fn not_even_an_administrator_outside_the_tenant() {
    let users = user("ann", &["a"]) + &user("bob", &["b"]);
    let config =
        format!("{TENANCY}authorizations = true\nadmin_users = [\"ann\", \"bob\"]\n{users}");
    // Permissions alone decide who manages tenants.
    let mut routes = of_tenants();
    routes.retain(|route| !route.name.contains("/v2/tenants"));
    compare(&config, &routes, &["bob".to_owned()], true).await;
}

/// Otherwise the comparison would pass for requests that are merely wrong.
#[tokio::test]
async fn the_same_requests_work_for_the_owner() {
    // With these keys, each response is also compared with Camunda's definitions.
    let config = configured() + "[rest]\nkeys = \"string\"\n";
    let full = System::start(&config).await;
    let empty = System::start(&config).await;
    let ann = full.user("ann");
    let mut values = Values::create(&ann).await;
    let (reads, changes): (Vec<_>, Vec<_>) = of_tenants().into_iter().partition(Route::is_read);
    let mut faults = Vec::new();
    for route in reads {
        let seen = route.call(&ann, &values).await;
        if !seen.is_ok() || seen == route.call(&empty.user("ann"), &values).await {
            faults.push(format!("{} shows nothing: {seen:?}", route.name));
        }
    }
    for route in changes {
        values.renew(&ann, &route.text()).await;
        let outcome = route.call(&ann, &values).await;
        if !route.succeeded(&outcome) {
            faults.push(format!("{}: {outcome:?}", route.name));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[tokio::test]
async fn a_user_claims_only_in_their_own_name_even_without_permissions() {
    let system = System::start(&configured()).await;
    let ann = system.user("ann");
    let values = Values::create(&ann).await;
    let route = values.fill("POST /v2/user-tasks/{userTaskKey}/assignment");
    for (assignee, status) in [("bob", 403), ("ann", 204)] {
        let claim = json!({"assignee": assignee, "allowOverride": false});
        assert_eq!(ann.call(&route, claim).await.status, status, "{assignee}");
    }
}

#[tokio::test]
async fn streams_and_polls_for_assigned_tenants_get_only_their_jobs() {
    let system = System::start(&configured()).await;
    let ann = system.user("ann");
    deploy(&ann, "a").await;
    let poll = json!({"type": "plain", "timeout": 600_000, "maxJobsToActivate": 9, "requestTimeout": -1, "tenantFilter": "ASSIGNED"});
    start(&ann, "a", "plain", "polled").await;
    let mut streams = Vec::new();
    for n in 0..OUTSIDERS.len() {
        let outsider = system.user(&format!("u{n}"));
        assert!(outsider.stream("plain", &["a"]).await.is_err());
        streams.push(outsider.stream("plain", &[]).await.expect("a stream"));
        assert_eq!(outsider.must("POST /v2/jobs/activation", &poll).await["jobs"], json!([]));
    }
    assert_eq!(ann.must("POST /v2/jobs/activation", &poll).await["jobs"][0]["tenantId"], "a");
    let mut own = ann.stream("plain", &[]).await.expect("a stream");
    system.has_streams(OUTSIDERS.len() + 1).await;
    // Streams take turns, so each one that accepted the tenant would get a job.
    for _ in 0..=OUTSIDERS.len() {
        let instance = start(&ann, "a", "plain", "pushed").await;
        let job = soon(own.message()).await.expect("a job").expect("a job");
        assert_eq!(job.process_instance_key.to_string(), instance);
    }
}

#[tokio::test]
async fn a_batch_operation_changes_its_tenants_and_is_visible_only_with_all_of_them() {
    let system = System::start(&(configured() + &user("both", &["a", "b"]))).await;
    let ann = system.user("ann");
    let both = system.user("both");
    for tenant in ["a", "b"] {
        deploy(&both, tenant).await;
        start(&both, tenant, "plain", "o").await;
        start(&both, tenant, "target", "o").await;
    }
    for (filter, items, is_visible) in [
        (json!({"processDefinitionId": "plain"}), 2, false),
        (json!({"processDefinitionId": "target", "tenantId": "a"}), 1, true),
        (json!({"processDefinitionId": "none"}), 0, false),
    ] {
        let started =
            both.must("POST /v2/process-instances/cancellation", json!({ "filter": filter })).await;
        let key = text(&started["batchOperationKey"]);
        let done = first(
            &both,
            "batch-operations",
            json!({"batchOperationKey": key, "state": "COMPLETED"}),
        )
        .await;
        assert_eq!(done["operationsCompletedCount"], items, "{filter}");
        assert_eq!(
            ann.call(&format!("GET /v2/batch-operations/{key}"), "").await.is_ok(),
            is_visible,
            "{filter}"
        );
    }
    let active = both.search("process-instances", json!({"state": "ACTIVE"})).await;
    assert_eq!((active.len(), &active[0]["tenantId"]), (1, &json!("b")));
}

#[tokio::test]
async fn the_system_configuration_reports_multi_tenancy() {
    for (config, expected) in [("", false), (TENANCY, true)] {
        let system = System::start(config).await;
        let reported = system.with(String::new()).must("GET /v2/system/configuration", "").await;
        assert_eq!(reported["deployment"]["isMultiTenancyEnabled"], expected);
    }
}

#[tokio::test]
async fn the_broker_serves_no_request_without_a_readable_caller() {
    let system = System::start(TENANCY).await;
    let base = system.fixture.broker().reads().expect("searches").trim_start_matches("http://");
    let (address, secret) = base.split_once('/').expect("a path");
    let search =
        crate::http::Request::new("POST", &format!("/{secret}/v2/variables/search")).json("{}");
    for request in [search.clone(), search.header("beegate-caller", "a,b")] {
        assert_eq!(request.send(address.parse().expect("an address")).await.status, 401);
    }
}
