//! With `broker.authorizations`, each route needs the permission that Camunda documents for it.

use std::collections::BTreeSet;

use harness::{Retry, soon};
use serde_json::{Value, json};

use super::cases::{Route, routes};
use super::data::{Values, deploy, first, start};
use super::system::{Client, System, text, user};

const DEFAULT: &str = "<default>";

/// `ann` is an administrator. The other users have no permission yet.
async fn system(settings: &str) -> System {
    let users = ["ann", "pat", "reader", "nobody", "carl"].map(|name| user(name, &[])).concat();
    System::start(&format!(
        "[broker]\nauthorizations = true\nadmin_users = [\"ann\"]\n{settings}\n{users}"
    ))
    .await
}

/// A broker with data in tenant `a`, of which all users are members.
async fn with_data() -> (System, Values) {
    let system = system("partitions = 1\n[multi_tenancy]\nenabled = true").await;
    let ann = system.user("ann");
    let values = Values::create(&ann).await;
    for name in ["pat", "reader", "nobody"] {
        ann.must(&format!("PUT /v2/groups/staff/users/{name}"), "").await;
    }
    ann.must("PUT /v2/roles/readonly-admin/users/reader", "").await;
    (system, values)
}

/// Gives `pat` the permissions of a route while `work` runs. With `id`, they are for that resource.
async fn granted<T>(
    ann: &Client<'_>,
    needs: &str,
    id: Option<&str>,
    work: impl Future<Output = T>,
) -> T {
    let permissions = BTreeSet::from_iter(needs.split(',').map(|permission| {
        let (names, own) = permission.rsplit_once(' ').expect("an id");
        format!("{names} {}", id.unwrap_or(own))
    }));
    let mut keys = Vec::new();
    for permission in permissions {
        keys.push(ann.grant("USER", "pat", &permission).await);
    }
    let result = work.await;
    for key in keys {
        ann.must(&format!("DELETE /v2/authorizations/{key}"), "").await;
    }
    result
}

#[tokio::test]
async fn a_read_shows_only_what_the_caller_may_read() {
    let (full, values) = with_data().await;
    let empty = system("partitions = 1\n[multi_tenancy]\nenabled = true").await;
    let ann = full.user("ann");
    let pat = full.user("pat");
    let mut faults = Vec::new();
    for route in routes().into_iter().filter(Route::is_read) {
        let name = &route.name;
        let needs = values.fill(route.case.needs);
        let nothing = route.call(&empty.user("nobody"), &values).await;
        let without = route.call(&full.user("nobody"), &values).await;
        let elsewhere = granted(&ann, &needs, Some("other"), route.call(&pat, &values)).await;
        // An identity must exist to be granted, so a search then finds that one.
        let shows_granted = u64::from(elsewhere.body.contains(r#":"other""#));
        let shows_caller = u64::from(name == "POST /v2/users/search");
        for (seen, permitted) in [(without, 0), (elsewhere, shows_granted + shows_caller)] {
            let is_empty = seen == nothing || seen.json()["page"]["totalItems"] == permitted;
            if seen.status != 403 && !is_empty {
                faults.push(format!("{name} without the permission: {seen:?}"));
            }
        }
        let seen = granted(&ann, &needs, None, route.call(&pat, &values)).await;
        if !seen.is_ok() || seen == nothing {
            faults.push(format!("{name} with {needs}: {seen:?}"));
        }
        let audited = route.call(&full.user("reader"), &values).await;
        if audited != route.call(&ann, &values).await {
            faults.push(format!("{name} as readonly-admin: {audited:?}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[tokio::test]
async fn a_change_needs_its_permission_on_its_resource() {
    let (system, mut values) = with_data().await;
    let ann = system.user("ann");
    let pat = system.user("pat");
    let mut faults = Vec::new();
    for route in routes().into_iter().filter(|route| !route.is_read()) {
        values.renew(&ann, &route.text()).await;
        let name = &route.name;
        let needs = values.fill(route.case.needs);
        let audited = route.call(&system.user("reader"), &values).await;
        let elsewhere = granted(&ann, &needs, Some("other"), route.call(&pat, &values)).await;
        for refused in [audited, elsewhere] {
            // A poll succeeds without jobs.
            if route.succeeded(&refused) || !(refused.status == 403 || refused.is_ok()) {
                faults.push(format!("{name} without the permission: {refused:?}"));
            }
        }
        let outcome = granted(&ann, &needs, None, route.call(&pat, &values)).await;
        if !route.succeeded(&outcome) {
            faults.push(format!("{name} with {needs}: {outcome:?}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// The wording of Camunda's `AuthorizationCheckBehavior` and `ResourceAccessDeniedException`.
#[tokio::test]
async fn refusals_are_worded_as_by_camunda() {
    let (system, values) = with_data().await;
    let detail = async |user: &str, route: &str, body: Value| {
        let outcome = system.user(user).call(&values.fill(route), body).await;
        (outcome.status, text(&outcome.json()["detail"]))
    };
    let (status, cancel) =
        detail("pat", "POST /v2/process-instances/{processInstanceKey}/cancellation", json!({}))
            .await;
    let expected = "Insufficient permissions to perform operation 'CANCEL_PROCESS_INSTANCE' on resource \
        'PROCESS_DEFINITION', required resource identifiers are one of '[*, order]'";
    assert!(status == 403 && cancel.ends_with(expected), "{cancel}");
    let expected = "Unauthorized to perform operation 'READ_PROCESS_INSTANCE' on resource 'PROCESS_DEFINITION'";
    let lookup = detail("pat", "GET /v2/process-instances/{processInstanceKey}", json!({})).await;
    assert_eq!(lookup, (403, expected.to_owned()));
    assert_eq!(detail("pat", "GET /v2/process-instances/1", json!({})).await.0, 404);
    let deletion = "POST /v2/process-instances/{processInstanceKey}/deletion";
    let (status, deletion) = detail("reader", deletion, json!({})).await;
    let expected = "Insufficient permissions to perform operation 'DELETE_PROCESS_INSTANCE'";
    assert!(status == 403 && deletion.contains(expected), "{deletion}");
    let (status, publish) =
        detail("ann", "POST /v2/messages/publication", json!({"name": "m", "tenantId": "b"})).await;
    assert!(
        status == 403
            && publish.ends_with("for tenant 'b', but user is not assigned to this tenant"),
        "{publish}"
    );
}

#[tokio::test]
async fn task_workers_handle_only_the_tasks_that_name_them() {
    let system = system("partitions = 1").await;
    let ann = system.user("ann");
    deploy(&ann, DEFAULT).await;
    ann.must("POST /v2/groups", json!({"groupId": "clerks", "name": "Clerks"})).await;
    ann.must("PUT /v2/groups/clerks/users/pat", "").await;
    for name in ["carl", "pat", "nobody"] {
        ann.must(&format!("PUT /v2/roles/task-worker/users/{name}"), "").await;
    }
    // `carl` is a candidate user, and `pat` is in a candidate group.
    for name in ["carl", "pat"] {
        let worker = system.user(name);
        let outsider = system.user("nobody");
        let own = json!({"processInstanceKey": start(&ann, DEFAULT, "order", "o").await});
        let task = text(&first(&worker, "user-tasks", own.clone()).await["userTaskKey"]);
        assert_eq!(outsider.search("user-tasks", own).await, [Value::Null; 0]);
        let status = async |client: &Client<'_>, method: &str, path: &str, body: Value| {
            client.call(&format!("{method} /v2/user-tasks/{task}{path}"), body).await.status
        };
        let claim = json!({"assignee": name, "allowOverride": false});
        assert_eq!(status(&worker, "DELETE", "/assignee", json!({})).await, 403, "it is ann's");
        assert_eq!(status(&ann, "DELETE", "/assignee", json!({})).await, 204);
        assert_eq!(status(&outsider, "POST", "/assignment", claim.clone()).await, 403);
        assert_eq!(status(&worker, "POST", "/assignment", json!({"assignee": name})).await, 403);
        assert_eq!(status(&worker, "POST", "/assignment", claim).await, 204);
        assert_eq!(status(&worker, "DELETE", "/assignee", json!({})).await, 204, "its own");
        assert_eq!(status(&worker, "PATCH", "", json!({"changeset": {"priority": 1}})).await, 403);
        assert_eq!(status(&outsider, "POST", "/completion", json!({})).await, 403);
        assert_eq!(status(&worker, "POST", "/completion", json!({})).await, 204);
    }
    let own = json!({"processInstanceKey": start(&ann, DEFAULT, "order", "o").await});
    let task = text(&first(&ann, "user-tasks", own).await["userTaskKey"]);
    ann.must(&format!("POST /v2/user-tasks/{task}/assignment"), json!({"assignee": "nobody"}))
        .await;
    assert_eq!(system.user("nobody").search("user-tasks", json!({})).await.len(), 1);
    system.user("nobody").must(&format!("POST /v2/user-tasks/{task}/completion"), "").await;
}

#[tokio::test]
async fn a_stream_follows_the_permissions_of_its_worker() {
    let system = system("partitions = 1").await;
    let ann = system.user("ann");
    deploy(&ann, DEFAULT).await;
    let mut stream = system.user("pat").stream("plain", &[DEFAULT]).await.expect("a stream");
    system.has_streams(1).await;
    // Whether the job of a new instance goes to the stream.
    let is_pushed = async |process: &str| {
        let own = json!({"processInstanceKey": start(&ann, DEFAULT, process, "o").await});
        first(&ann, "jobs", own).await["worker"] == "streaming"
    };
    assert!(!is_pushed("plain").await);
    let key = ann.grant("USER", "pat", "PROCESS_DEFINITION UPDATE_PROCESS_INSTANCE plain").await;
    assert!(!is_pushed("target").await);
    assert!(is_pushed("plain").await);
    // The job from before the grant arrives too, by the stream's poll.
    for _ in 0..2 {
        let job = soon(stream.message()).await.expect("a job").expect("a job");
        assert_eq!(job.bpmn_process_id, "plain");
    }
    ann.must(&format!("DELETE /v2/authorizations/{key}"), "").await;
    assert!(!is_pushed("plain").await);
    ann.must("DELETE /v2/users/pat", "").await;
    assert_eq!(
        soon(stream.message()).await.expect_err("ends").code(),
        tonic::Code::Unauthenticated
    );
}

#[tokio::test]
async fn a_signal_reaches_no_forbidden_process_on_any_partition() {
    let system = system("partitions = 3").await;
    let ann = system.user("ann");
    deploy(&ann, DEFAULT).await;
    let instance = start(&ann, DEFAULT, "order", "o").await;
    let waits = json!({"processInstanceKey": instance, "elementId": "alarm", "state": "ACTIVE"});
    first(&ann, "element-instances", waits.clone()).await;
    let signal = |by: &str| json!({"signalName": "alarm", "variables": {"by": by}});
    // The partitions take turns, and only that of the instance refuses.
    let mut accepted = 0;
    for _ in 0..3 {
        accepted += usize::from(
            system.user("pat").call("POST /v2/signals/broadcast", signal("pat")).await.is_ok(),
        );
    }
    assert_eq!(accepted, 2);
    ann.must("POST /v2/signals/broadcast", signal("ann")).await;
    assert_eq!(first(&ann, "variables", json!({"name": "by"})).await["value"], "\"ann\"");
}

#[tokio::test]
async fn each_secret_is_listed_and_revealed_by_its_own_permissions() {
    let system = system(r#"secrets = ["A=x=1", "B=2", "PATH"]"#).await;
    let ann = system.user("ann");
    let pat = system.user("pat");
    ann.grant("USER", "pat", "SECRET REVEAL camunda.secrets.A").await;
    ann.grant("USER", "pat", "SECRET READ camunda.secrets.B").await;
    assert_eq!(
        pat.must("POST /v2/secrets/list", "{}").await["references"],
        json!(["camunda.secrets.B"])
    );
    let references =
        ["A", "A", "B", "C", "C.D", "PATH"].map(|name| format!("camunda.secrets.{name}"));
    let denied = "ACCESS_DENIED";
    let invalid = "INVALID_REFERENCE";
    for (caller, values, codes) in [
        (&pat, json!(["x=1"]), json!([denied, denied, invalid, denied])),
        (&ann, json!(["x=1", "2", std::env::var("PATH").ok()]), json!(["NOT_FOUND", invalid])),
    ] {
        let result =
            caller.must("POST /v2/secrets/resolve", json!({"references": references})).await;
        let column = |list: &str, field: &str| -> Value {
            result[list]
                .as_array()
                .expect("a list")
                .iter()
                .map(|item| item[field].clone())
                .collect()
        };
        assert_eq!((column("resolved", "value"), column("errors", "code")), (values, codes));
    }
}

#[tokio::test]
async fn an_agent_instance_needs_the_tenant_and_the_permissions_of_its_process() {
    let (system, _) = with_data().await;
    let ann = system.user("ann");
    let pat = system.user("pat");
    let poll = json!({"type": "work", "timeout": 9_000_000, "maxJobsToActivate": 1, "tenantIds": ["a"], "withLease": true});
    let job = &ann.must("POST /v2/jobs/activation", poll).await["jobs"][0];
    let report = json!({
        "elementInstanceKey": job["elementInstanceKey"], "jobKey": job["jobKey"], "jobLeaseToken": job["jobLeaseToken"],
        "history": [{
            "historyItemId": "1", "role": "CONFIGURATION", "loopIteration": 1, "content": [],
            "producedAt": "2030-01-01T00:00:00Z", "model": "m", "provider": "p",
            "systemPrompt": [{"contentType": "TEXT", "text": "Help."}],
        }],
    });
    let key = text(&ann.must("POST /v2/agent-instances", &report).await["agentInstanceKey"]);
    let outcomes = async || {
        let path = format!("/v2/agent-instances/{key}");
        let statuses = [
            pat.call("POST /v2/agent-instances", &report).await.status,
            pat.call(&format!("PATCH {path}"), &report).await.status,
            pat.call(&format!("GET {path}"), "").await.status,
            pat.call(&format!("POST {path}/history/search"), "{}").await.status,
        ];
        (statuses, pat.search("agent-instances", json!({})).await.len())
    };
    assert_eq!(outcomes().await, ([403; 4], 0));
    ann.grant("USER", "pat", "PROCESS_DEFINITION READ_PROCESS_INSTANCE order").await;
    assert_eq!(outcomes().await, ([403, 403, 200, 200], 1));
    ann.grant("USER", "pat", "PROCESS_DEFINITION UPDATE_PROCESS_INSTANCE order").await;
    assert_eq!(outcomes().await, ([409, 200, 200, 200], 1));
    ann.must("DELETE /v2/groups/staff/users/pat", "").await;
    assert_eq!(outcomes().await, ([404, 404, 403, 403], 0));
}

#[tokio::test]
async fn the_items_of_a_batch_operation_need_the_permissions_of_its_creator() {
    let system = system("partitions = 1").await;
    let ann = system.user("ann");
    let pat = system.user("pat");
    deploy(&ann, DEFAULT).await;
    for process in ["plain", "target", "order"] {
        start(&ann, DEFAULT, process, "o").await;
    }
    for permission in [
        "BATCH CREATE *",
        "PROCESS_DEFINITION READ_PROCESS_INSTANCE plain",
        "PROCESS_DEFINITION READ_PROCESS_INSTANCE target",
        "PROCESS_DEFINITION CANCEL_PROCESS_INSTANCE plain",
    ] {
        ann.grant("USER", "pat", permission).await;
    }
    pat.must("POST /v2/process-instances/cancellation", json!({"filter": {"tenantId": DEFAULT}}))
        .await;
    let mut retry = Retry::default();
    while !ann.search("batch-operations", json!({"state": "ACTIVE"})).await.is_empty() {
        retry.pause("the batch operation ends").await;
    }
    let items = ann.search("batch-operation-items", json!({})).await;
    let mut states: Vec<_> = items.iter().map(|item| text(&item["state"])).collect();
    states.sort();
    assert_eq!(states, ["COMPLETED", "FAILED"]);
    let ended = first(&ann, "process-instances", json!({"state": "TERMINATED"})).await;
    assert_eq!(ended["processDefinitionId"], "plain");
}

#[tokio::test]
async fn setups_that_camunda_rejects_are_rejected() {
    let system = system("").await;
    let ann = system.user("ann");
    let authorization = |owner_type: &str, owner: &str, permission: &str| {
        let fields = json!({
            "ownerType": owner_type, "ownerId": owner, "resourceType": "MESSAGE", "resourceId": "*",
            "permissionTypes": [permission],
        });
        fields.to_string()
    };
    for (route, body, status) in [
        ("POST /v2/authorizations", authorization("USER", "pat", "CREATE"), 201),
        ("POST /v2/authorizations", authorization("USER", "pat", "CREATE"), 409),
        ("POST /v2/authorizations", authorization("USER", "pat", "DELETE"), 400),
        ("POST /v2/authorizations", authorization("USER", "ghost", "CREATE"), 404),
        ("POST /v2/authorizations", authorization("ROLE", "ghost", "CREATE"), 404),
        ("POST /v2/authorizations", authorization("CLIENT", "ghost", "CREATE"), 201),
        ("PUT /v2/roles/admin/users/ghost", String::new(), 404),
        ("PUT /v2/roles/admin", json!({"name": "n"}).to_string(), 409),
        ("DELETE /v2/roles/connectors", String::new(), 409),
        ("DELETE /v2/tenants/%3Cdefault%3E", String::new(), 400),
        // Multi-tenancy is off.
        ("POST /v2/messages/publication", json!({"name": "m", "tenantId": "a"}).to_string(), 400),
    ] {
        assert_eq!(ann.call(route, &body).await.status, status, "{route} {body}");
    }
}
