//! The refusals and the usage by caller of a whole fleet.

use harness::process::{Process, address, beegate, creation, run};
use serde_json::Value;

use super::support::until;

const RULE: &str = "[[access.rules]]\neffect = 'deny'\noperations = ['start']\n";

async fn set_rules(gateway: &Process, rules: &str, count: usize) {
    gateway.rewrite(rules);
    gateway.signal("HUP");
    until(gateway, "/access?scope=local", |it| it["rules"].as_array().map(Vec::len) == Some(count))
        .await;
}

fn denied(callers: &Value) -> &Value {
    let mut rows = callers["callers"].as_array().expect("a list").iter();
    rows.find(|row| row["operation"] == "start").map_or(&Value::Null, |row| &row["denied"])
}

#[tokio::test(flavor = "multi_thread")]
async fn the_counts_add_up_the_fleet_and_name_the_gateways_that_they_lack() {
    let fleet = ["fleet.cluster_id=fleet", "fleet.secret=the-secret-of-this-fleet"];
    let first = Process::start(&[&fleet[..], &["fleet.member_id=first"]].concat()).await;
    let settings = [&fleet[..], &["fleet.member_id=second"]].concat();
    let second = Process::with_broker(first.broker(), &settings).await;
    for (gateway, calls) in [(&first, 2), (&second, 3)] {
        set_rules(gateway, RULE, 1).await;
        for _ in 0..calls {
            let mut client = gateway.client().await;
            client.create_process_instance(creation("p", String::new())).await.expect_err("denied");
        }
    }
    for gateway in [&first, &second] {
        until(gateway, "/access", |it| it["rules"][0]["refusals"] == 5).await;
        until(gateway, "/callers", |it| denied(it) == 5).await;
    }
    assert_eq!(denied(&first.admin_json("/callers?scope=local").await), 2);
    assert!(first.get(&first.admin, "/metrics").await.contains("outcome=\"denied\"} 2"));
    first.metrics().show(r#"beegate_access_refusals_total{rule="1",effect="deny"} 2"#).await;

    set_rules(&second, &RULE.repeat(2), 2).await;
    let access = first.admin_json("/access").await;
    assert_eq!(access["rules"][0]["refusals"], 2);
    assert_eq!(access["gateways"][1]["error"], "it has other access rules");

    second.freeze().await;
    let (code, _, warnings) = run(beegate().args(["callers", "--address", address(&first.admin)]));
    assert!(code == 0 && warnings.contains("second is missing from these counts"), "{warnings}");
}
