//! A circuit breaker holds jobs in its own name, so the broker's checks must let that pass.

use harness::soon;
use serde_json::{Value, json};

use super::data::{deploy, start};
use super::system::{System, text, user};

#[tokio::test]
async fn a_leased_job_of_a_tenant_is_held_under_authorizations() {
    let config = "[multi_tenancy]\nenabled = true\n[workers]\nprotected = [\"plain after=1\"]\n\
                  [broker]\npartitions = 1\nauthorizations = true\nadmin_users = [\"ann\"]\n";
    let system = System::start(&(config.to_owned() + &user("ann", &["a"]))).await;
    let ann = system.user("ann");
    deploy(&ann, "a").await;
    start(&ann, "a", "plain", "o").await;
    // The lock outlasts the test, so the job comes back only if the broker accepts the hold.
    let poll = json!({
        "type": "plain", "timeout": 600_000, "maxJobsToActivate": 2, "requestTimeout": 600_000,
        "tenantIds": ["a"], "withLease": true,
    });
    let take = async || soon(ann.must("POST /v2/jobs/activation", &poll)).await["jobs"][0].take();
    let report = async |job: &Value, result: &str, mut body: Value| {
        body["jobLeaseToken"] = job["jobLeaseToken"].clone();
        ann.must(&format!("POST /v2/jobs/{}/{result}", text(&job["jobKey"])), body).await;
    };

    report(&take().await, "failure", json!({"retries": 2, "errorMessage": "refused"})).await;
    let free_attempt = take().await;
    assert_eq!(free_attempt["retries"], 3);
    assert!(free_attempt["jobLeaseToken"].is_string(), "{free_attempt}");
    report(&free_attempt, "completion", json!({})).await;
}
