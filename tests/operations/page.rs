//! The operations that the gateway runs for its web page, and what trees reveal.

use serde_json::{Value, json};

use crate::debugging::family;
use crate::dev_process::{Dev, Folder, loan, model, service};
use crate::requests::response;

/// Of the password `pw`, with few iterations.
pub const HASH: &str =
    "$pbkdf2-sha256$i=10000$c2FsdCBvZiBhIHRlc3QhIQ$ihRD5JcEA9tuEgAGzJvIpGZS7MjyuSyliFl7A+ZpXqA";

/// Sends a request such as `GET /path` as a user, and returns the status and the body.
async fn call(dev: &Dev, user: &str, request: &str, body: Value) -> (u16, Value) {
    let body = if request.starts_with("GET") { Value::Null } else { body };
    response(dev.request("rest", request, body).basic_auth(user, Some("pw"))).await
}

#[tokio::test]
async fn searches_give_the_same_tree_as_the_broker() {
    let (dev, _folder) = Dev::with(&family());
    let key = dev.instance("parent", r#"{"items":["pen","ink"]}"#);
    dev.ok("jobs child --max 1 --fail empty");
    let own = call(&dev, "", &format!("GET /v2/process-instances/{key}/tree"), json!({})).await;
    assert_eq!(own.1["items"].as_array().map(Vec::len), Some(11));
    let request = format!("POST /page/instances/{key}/nodes");
    for is_embedded in [false, true] {
        let options = json!({"selected": [], "isEmbedded": is_embedded});
        let mut tree = call(&dev, "", &request, options).await;
        let nodes = tree.1["items"].as_array_mut().expect("nodes").iter_mut();
        let times = nodes.filter_map(|node| node.as_object_mut()?.remove("times"));
        let attempts = times.filter_map(|times| times["attempts"].as_array().map(Vec::len));
        assert_eq!(attempts.sum::<usize>(), 1, "a called instance has had an attempt");
        assert_eq!(tree, own);
    }
}

#[tokio::test]
async fn a_retry_keeps_the_retries_that_a_job_has() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    dev.instance("a", "{}");
    for (given, expected) in [(Some(3), 3), (None, 1)] {
        dev.ok("jobs a --fail no");
        if let Some(retries) = given {
            let request = format!("PATCH /v2/jobs/{}", dev.first("jobs", "jobKey"));
            call(&dev, "", &request, json!({"changeset": {"retries": retries}})).await;
        }
        let request =
            format!("POST /page/incidents/{}/resolution", dev.first("incidents", "incidentKey"));
        assert_eq!(call(&dev, "", &request, json!({})).await, (200, json!({"recurrence": null})));
        assert_eq!(dev.json("jobs")[0]["retries"], expected);
    }
}

#[tokio::test]
async fn a_migration_plan_offers_elements_of_the_same_kind() {
    let (dev, folder) = Dev::with(&loan());
    let key = dev.instance("loan", r#"{"loanId":"l-1","amount":1}"#);
    let changed = service("loan").replace("\"end\"", "\"offer\"");
    dev.ok(&format!("deploy {}", folder.write("loan.bpmn", &changed)));
    let request = format!("POST /page/instances/{key}/migration-plan");
    let (_, plan) = call(&dev, "", &request, json!({"renamed": {}})).await;
    assert_eq!(plan["unmapped"], json!({"offer": ["step"]}));
}

#[tokio::test]
async fn a_migration_plan_names_a_changed_type_also_after_a_renaming() {
    let (dev, folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let key = dev.instance("a", "{}");
    dev.ok(&format!(
        "deploy {}",
        folder.write("a.bpmn", &model("a", "userTask", "<zeebe:userTask/>"))
    ));
    let request = format!("POST /page/instances/{key}/migration-plan");
    let (_, plan) = call(&dev, "", &request, json!({"renamed": {}})).await;
    assert_eq!(plan["changedTypes"], json!({"step": {"from": "service task", "to": "user task"}}));
    assert_eq!(plan["unmapped"], json!({"step": []}));
    let (_, plan) = call(&dev, "", &request, json!({"renamed": {"step": "end"}})).await;
    assert_eq!(plan["changedTypes"]["step"]["to"], "end event");
}

/// Of its users, `ann` may read the instances of the default tenant, and `bob` those of another.
async fn secured(folder: &Folder) -> Dev {
    let mut config = "multi_tenancy.enabled = true\nbroker.authorizations = true\n\
        broker.admin_users = ['admin']\n[authentication]\nmode = 'basic'\n"
        .to_owned();
    for (name, tenant) in [("admin", "<default>"), ("ann", "<default>"), ("bob", "other")] {
        config += "[[authentication.users]]\n";
        config += &format!("name = '{name}'\npassword_hash = '{HASH}'\ntenants = ['{tenant}']\n");
    }
    let dev = Dev::start(&["--config", &folder.write("c.toml", &config), "--seed", folder.path()]);
    for user in ["ann", "bob"] {
        let grant = json!({
            "ownerType": "USER", "ownerId": user, "resourceType": "PROCESS_DEFINITION",
            "resourceId": "*", "permissionTypes": ["READ_PROCESS_INSTANCE"],
        });
        assert_eq!(call(&dev, "admin", "POST /v2/authorizations", grant).await.0, 201);
    }
    dev
}

#[tokio::test]
async fn operations_have_the_rights_and_tenants_of_their_caller() {
    let folder = Folder::new();
    let task = r#"<zeebe:userTask/><zeebe:assignmentDefinition assignee="=upper case(who)"/>"#;
    folder.write("a.bpmn", &model("a", "userTask", task));
    let dev = secured(&folder).await;
    let start = async |variables: Value| {
        let body =
            json!({"processDefinitionId": "a", "tenantId": "<default>", "variables": variables});
        let (_, created) = call(&dev, "admin", "POST /v2/process-instances", body).await;
        created["processInstanceKey"].as_str().expect("a key").to_owned()
    };
    let key = start(json!({"who": "kim"})).await;
    let options = json!({"selected": [], "renamed": {}});
    let ask = async |user, request: &str| {
        call(&dev, user, &request.replace("KEY", &key), options.clone()).await
    };
    for request in [
        "GET /v2/process-instances/KEY/tree",
        "GET /v2/process-instances/KEY/explanation",
        "POST /page/instances/KEY/nodes",
    ] {
        for (user, expected) in
            [("admin", (200, true)), ("ann", (200, false)), ("bob", (403, false))]
        {
            let (status, body) = ask(user, request).await;
            assert_eq!((status, body.to_string().contains("KIM")), expected, "{user}: {request}");
        }
    }
    assert_eq!(ask("bob", "GET /page/instances/KEY/rerun-plan").await.0, 403);
    assert_eq!(ask("bob", "POST /page/instances/KEY/migration-plan").await.0, 403);

    start(json!({})).await;
    let (_, found) = call(&dev, "ann", "POST /v2/incidents/search", json!({})).await;
    let incident = found["items"][0]["incidentKey"].as_str().expect("an incident");
    let request = format!("POST /page/incidents/{incident}/resolution");
    for (user, expected) in [("nobody", 401), ("bob", 403), ("ann", 403), ("admin", 200)] {
        assert_eq!(ask(user, &request).await.0, expected, "{user}");
    }
}

#[tokio::test]
async fn an_answer_needs_the_right_to_complete_its_job() {
    let folder = Folder::new();
    folder.write("a.bpmn", &service("a"));
    let dev = secured(&folder).await;
    let creation = json!({"processDefinitionId": "a", "tenantId": "<default>"});
    call(&dev, "admin", "POST /v2/process-instances", creation).await;
    let (_, found) = call(&dev, "admin", "POST /v2/jobs/search", json!({})).await;
    let job = found["items"][0]["jobKey"].as_str().expect("a job");
    let request = format!("POST /page/jobs/{job}/answer");
    for (user, expected) in [("nobody", 401), ("bob", 404), ("ann", 403), ("admin", 200)] {
        assert_eq!(
            call(&dev, user, &request, json!({"variables": {}})).await.0,
            expected,
            "{user}"
        );
    }
}
