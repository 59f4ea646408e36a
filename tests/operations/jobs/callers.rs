//! The refusals and the usage by caller of a whole fleet.

use harness::process::{Broker, Process, address, beegate, creation, run};
use serde_json::{Value, json};

use super::fleet::{SECRET, member};
use super::support::{change, until};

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
    let refusals = |body: &Value| {
        let mut problems = body["problems"].as_array().expect("a list").iter();
        problems.find(|it| it["kind"] == "access_refused").cloned().unwrap_or_default()
    };
    let problem = refusals(&until(&first, "/problems", |it| refusals(it)["count"] == 5).await);
    assert!(problem["evidence"].as_str().expect("text").starts_with("5 in the last"), "{problem}");
    assert_eq!(refusals(&first.admin_json("/problems?scope=local").await)["count"], 2);
    assert_eq!(denied(&first.admin_json("/callers?scope=local").await), 2);
    assert!(first.get(&first.admin, "/metrics").await.contains("outcome=\"denied\"} 2"));
    first.metrics().show(r#"beegate_access_refusals_total{rule="1",effect="deny"} 2"#).await;

    set_rules(&second, &(RULE.replace("start", "deploy") + RULE), 2).await;
    assert_eq!(second.admin_json("/access?scope=local").await["rules"][1]["refusals"], 3);
    let moved = refusals(&second.admin_json("/problems?scope=local").await);
    assert!(moved["subject"] == "2" && !moved.to_string().contains("rule 1"), "{moved}");
    let access = first.admin_json("/access").await;
    assert_eq!(access["rules"][0]["refusals"], 2);
    assert_eq!(access["gateways"][1]["error"], "it has other access rules");

    second.freeze().await;
    let (code, _, warnings) = run(beegate().args(["callers", "--address", address(&first.admin)]));
    assert!(code == 0 && warnings.contains("second is missing from these counts"), "{warnings}");

    until(&first, "/fleet", |it| it["vanished"][0]["member_id"] == "second").await;
    for path in ["/callers", "/access", "/workers"] {
        let gateway = &first.admin_json(path).await["gateways"][1];
        assert_eq!(
            [&gateway["member_id"], &gateway["error"]],
            ["second", "it has stopped responding"]
        );
    }
    let problems = first.admin_json("/problems").await.to_string();
    assert!(
        problems.contains("gateway_vanished") && !problems.contains("gateway_unreachable"),
        "{problems}"
    );
    let paused = change(&first, "POST", "pay/pause", json!({})).await;
    assert_eq!(
        paused["gateways"].as_array().map(Vec::len),
        Some(1),
        "it need not confirm a change"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_counts_name_a_gateway_with_another_secret_as_missing() {
    const WHY: &str = "it is not authenticated (does not know fleet.secret)";
    let broker = Broker::start();
    let gateway = member(&broker, "own", SECRET).await;
    let _outsider = member(&broker, "outsider", "another secret, as long").await;
    until(&gateway, "/fleet", |it| it["ignored"]["unauthenticated"] == 1).await;

    for path in ["/callers", "/access", "/workers"] {
        let listed = &gateway.admin_json(path).await["gateways"][1];
        assert_eq!([&listed["member_id"], &listed["error"]], ["outsider", WHY], "{path}");
    }
    let attempts = gateway.admin_json("/attempts/2251799813685249").await;
    let missing = json!([{"memberId": "outsider", "reason": "it is not authenticated"}]);
    assert_eq!(attempts["missingGateways"], missing);
    for (command, result) in [("callers", "these counts"), ("workers", "this list")] {
        let (_, _, warnings) = run(beegate().args([command, "--address", address(&gateway.admin)]));
        let expected = format!("outsider is missing from {result}: {WHY}");
        assert!(warnings.contains(&expected), "{warnings}");
    }
}
