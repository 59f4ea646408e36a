//! Who callers are with `broker.authorizations`: stored users, tokens with mapping rules, and the
//! callers of a second gateway in mode `cluster`.

use harness::tokens::Signer;
use serde_json::{Value, json};

use super::data::{deploy, start};
use super::system::{Client, PASSWORD, System, login, text, user};
use crate::fixture::empty_process;
use crate::identity::provider::Provider;

const ME: &str = "GET /v2/authentication/me";
const ENFORCED: &str = "[broker]\npartitions = 1\nauthorizations = true\n";

fn sorted(items: &Value, field: &str) -> Vec<String> {
    let mut all: Vec<_> =
        items.as_array().expect("items").iter().map(|it| text(&it[field])).collect();
    all.sort();
    all
}

/// The status of a call over REST, with which gRPC must agree.
async fn status(client: &Client<'_>) -> u16 {
    let status = client.call("GET /v2/topology", "").await.status;
    assert_eq!(client.call("rpc Topology", "{}").await.status, status);
    status
}

#[tokio::test]
async fn an_existing_user_cannot_become_the_first_administrator() {
    let system = System::start(ENFORCED).await;
    let anybody = system.with(String::new());
    let ann = json!({"username": "ann", "password": PASSWORD});
    anybody.must("POST /v2/setup/user", &ann).await;
    system.user("ann").must("DELETE /v2/roles/admin/users/ann", "").await;
    let again = anybody.call("POST /v2/setup/user", &ann).await;
    assert!(again.status == 403 && again.body.contains("already exists"), "{again:?}");
}

#[tokio::test]
async fn stored_users_log_in_and_changes_apply_at_once() {
    let system = System::start(ENFORCED).await;
    let anybody = system.with(String::new());
    let ann = system.user("ann");
    assert_eq!((status(&anybody).await, status(&ann).await), (401, 401));
    assert_eq!(anybody.call("POST /v2/users/search", "{}").await.status, 401);
    let first = |name: &str| json!({"username": name, "password": PASSWORD, "name": "Ann", "email": "ann@example.com"});
    assert_eq!(anybody.call("POST /v2/setup/user", first("ann")).await.status, 201);
    assert_eq!(anybody.call("POST /v2/setup/user", first("eve")).await.status, 403);
    let me = ann.must(ME, "").await;
    assert_eq!((&me["displayName"], &me["roles"]), (&json!("Ann"), &json!(["admin"])));
    assert_eq!(sorted(&me["tenants"], "tenantId"), ["<default>"]);

    assert_eq!(ann.call("POST /v2/users", json!({"username": "pat"})).await.status, 400);
    let created = ann.must("POST /v2/users", json!({"username": "pat", "password": "one"})).await;
    assert!(!created.to_string().contains("assword"), "{created}");
    let pat = async |password: &str| status(&system.with(login("pat", password))).await;
    assert_eq!((pat("one").await, pat("two").await), (200, 401));
    ann.must("PUT /v2/users/pat", json!({"password": "two"})).await;
    assert_eq!((pat("one").await, pat("two").await), (401, 200));
    assert_eq!(ann.call("PUT /v2/users/pat", json!({"passwordHash": "x"})).await.status, 400);
    ann.must("PUT /v2/users/pat", json!({"name": "Pat"})).await;
    assert_eq!(pat("two").await, 200);
    ann.must("DELETE /v2/users/pat", "").await;
    assert_eq!(pat("two").await, 401);
}

#[tokio::test]
async fn the_default_roles_exist_once_after_a_restart_and_a_purge() {
    let data = tempfile::tempdir().expect("a directory");
    let config = format!(
        "{ENFORCED}admin_users = [\"ann\"]\ndata = {}\n{}",
        json!(data.path()),
        user("ann", &[])
    );
    let defaults = async |system: &System| {
        let roles = system.user("ann").must("POST /v2/roles/search", "{}").await;
        let expected =
            ["admin", "app-integrations", "connectors", "readonly-admin", "rpa", "task-worker"];
        assert_eq!(sorted(&roles["items"], "roleId"), expected);
        let of_roles = json!({"filter": {"ownerType": "ROLE"}});
        let all = system.user("ann").must("POST /v2/authorizations/search", of_roles).await;
        all["page"]["totalItems"].clone()
    };
    let system = System::start(&config).await;
    let count = defaults(&system).await;
    let ann = system.user("ann");
    ann.must("POST /v2/users", json!({"username": "robot", "password": PASSWORD})).await;
    ann.must("PUT /v2/roles/rpa/users/robot", "").await;
    system.fixture.stop_with_clients_connected().await;

    let system = System::start(&config).await;
    assert_eq!(defaults(&system).await, count);
    let own =
        system.user("robot").must("POST /v2/authentication/me/authorizations/search", "{}").await;
    assert_eq!(own["authorizationsEnabled"], true);
    assert_eq!(sorted(&own["items"], "resourceType"), ["PROCESS_DEFINITION", "RESOURCE", "USER"]);
    system.fixture.broker().controls().purge().await.expect("purged");
    assert_eq!(defaults(&system).await, count);
    assert_eq!(status(&system.user("robot")).await, 401);
}

#[tokio::test]
async fn a_revocation_lasts_and_default_roles_keep_their_authorizations() {
    let data = tempfile::tempdir().expect("a directory");
    let config = format!(
        "{ENFORCED}admin_users = [\"ann\", \"pat\"]\ndata = {}\n{}{}{}",
        json!(data.path()),
        user("ann", &[]),
        user("pat", &["a"]),
        user("eve", &[])
    );
    let system = System::start(&config).await;
    let ann = system.user("ann");
    for path in ["tenants/a/users/pat", "roles/admin/users/pat", "users/eve"] {
        ann.must(&format!("DELETE /v2/{path}"), "").await;
    }
    let mut authorization = ann.search("authorizations", json!({"ownerId": "rpa"})).await.remove(0);
    let path = format!("/v2/authorizations/{}", text(&authorization["authorizationKey"]));
    let deletion = ann.call(&format!("DELETE {path}"), "").await;
    assert_eq!(deletion.status, 409);
    assert!(deletion.body.contains("belongs to default role 'rpa'"), "{deletion:?}");
    authorization["ownerType"] = "CLIENT".into();
    authorization.as_object_mut().expect("an object").remove("authorizationKey");
    assert_eq!(ann.call(&format!("PUT {path}"), authorization).await.status, 409);
    system.fixture.stop_with_clients_connected().await;

    let system = System::start(&config).await;
    let pat = system.user("pat").must(ME, "").await;
    assert_eq!((&pat["roles"], &pat["tenants"]), (&json!([]), &json!([])));
    assert_eq!(status(&system.user("eve")).await, 401);
}

#[tokio::test]
async fn an_idempotent_retry_needs_the_permission_again() {
    let users = user("ann", &[]) + &user("pat", &[]);
    let config =
        format!("{ENFORCED}admin_users = [\"ann\"]\n[idempotency]\nenabled = true\n{users}");
    let system = System::start(&config).await;
    let ann = system.user("ann");
    let process = empty_process("quick");
    assert!(ann.upload("/v2/deployments", &[("resources", "quick.bpmn", &process)]).await.is_ok());
    let creation = "POST /v2/process-instances";
    for (key, route, request) in [
        ("a", creation, json!({"processDefinitionId": "quick"})),
        ("b", creation, json!({"processDefinitionId": "quick", "awaitCompletion": true})),
        ("c", "rpc CreateProcessInstance", json!({"bpmnProcessId": "quick", "version": -1})),
    ] {
        let permission = "PROCESS_DEFINITION CREATE_PROCESS_INSTANCE quick";
        let authorization = ann.grant("USER", "pat", permission).await;
        let mut pat = system.user("pat");
        pat.idempotency_key = Some(key);
        let first = pat.call(route, &request).await;
        assert!(first.is_ok(), "{first:?}");
        assert_eq!(pat.call(route, &request).await, first);
        ann.must(&format!("DELETE /v2/authorizations/{authorization}"), "").await;
        let retry = pat.call(route, &request).await;
        assert_eq!(retry.status, 403, "{retry:?}");
        assert!(retry.body.contains("CREATE_PROCESS_INSTANCE"), "{retry:?}");
    }
    assert_eq!(ann.search("process-instances", json!({})).await.len(), 3);
}

/// Tenant `a` with a process, and a role `starter` that may start and read it.
async fn prepare(admin: &Client<'_>, member: &str) {
    admin.must("POST /v2/tenants", json!({"tenantId": "a", "name": "A"})).await;
    admin.must(&format!("PUT /v2/tenants/a/{member}"), "").await;
    deploy(admin, "a").await;
    admin.must("POST /v2/roles", json!({"roleId": "starter", "name": "Starter"})).await;
    admin.must("PUT /v2/tenants/a/roles/starter", "").await;
    for permission in ["CREATE_PROCESS_INSTANCE", "READ_PROCESS_INSTANCE"] {
        admin.grant("ROLE", "starter", &format!("PROCESS_DEFINITION {permission} plain")).await;
    }
}

/// Whether a caller can start and find an instance. Both APIs must agree.
async fn is_starter(client: &Client<'_>) -> bool {
    let rest = client
        .call(
            "POST /v2/process-instances",
            json!({"processDefinitionId": "plain", "tenantId": "a"}),
        )
        .await;
    let request = json!({"bpmnProcessId": "plain", "version": -1, "tenantId": "a"});
    assert_eq!(client.call("rpc CreateProcessInstance", request).await.status, rest.status);
    assert!([200, 403].contains(&rest.status), "{rest:?}");
    assert_eq!(client.search("process-instances", json!({})).await.is_empty(), !rest.is_ok());
    rest.is_ok()
}

/// A second gateway that has the first one's REST API verify its callers.
async fn in_mode_cluster(system: &System, settings: &str) -> System {
    let api = format!("[rest]\nreads_from = [\"http://{}\"]\n", system.fixture.rest);
    let mode = "[authentication]\nmode = \"cluster\"\ncluster_cache = \"0s\"\n";
    system.second_gateway(&format!("{api}[broker]\npartitions = 1\n{mode}{settings}")).await
}

#[tokio::test]
async fn tokens_get_rights_by_name_client_group_and_mapping_rule() {
    let signer = Signer::ecdsa("k1", "ES256");
    let provider = Provider::start(&signer, false).await;
    let issuer = format!("{}/realm", provider.url);
    let claims = "client_id_claim = \"client_id\"\ngroups_claim = \"groups\"\n";
    let system = System::start(&format!(
        "{ENFORCED}admin_clients = [\"ops\"]\n[multi_tenancy]\nenabled = true\n\
         [authentication]\nmode = \"oidc\"\nissuer = \"{issuer}\"\n{claims}"
    ))
    .await;
    let bearer = |mut claims: Value| {
        (claims["iss"], claims["aud"]) = (json!(issuer), json!("zeebe-api"));
        claims["exp"] = json!(4_000_000_000_u32);
        format!("Bearer {}", signer.token(&claims))
    };
    let admin = system.with(bearer(json!({"client_id": "ops"})));
    prepare(&admin, "clients/ops").await;
    for (id, claim, value) in
        [("nested", "$.realm.roles", "clerk"), ("plain", "dept.name", "sales")]
    {
        let rule =
            json!({"mappingRuleId": id, "name": id, "claimName": claim, "claimValue": value});
        admin.must("POST /v2/mapping-rules", rule).await;
    }
    admin.must("POST /v2/groups", json!({"groupId": "stored", "name": "Stored"})).await;
    for member in [
        "users/una",
        "clients/app",
        "groups/sellers",
        "mapping-rules/nested",
        "mapping-rules/plain",
    ] {
        admin.must(&format!("PUT /v2/roles/starter/{member}"), "").await;
    }
    let second = in_mode_cluster(&system, claims).await;
    for (claims, expected) in [
        (json!({"sub": "una"}), true),
        (json!({"sub": "x", "client_id": "app"}), true),
        (json!({"sub": "x", "groups": ["sellers"]}), true),
        (json!({"sub": "x", "realm": {"roles": ["guest", "clerk"]}}), true),
        (json!({"sub": "x", "dept.name": "sales"}), true),
        (json!({"sub": "app"}), false),
        (json!({"sub": "ops"}), false),
        (json!({"sub": "x", "client_id": "una"}), false),
        (json!({"sub": "x", "groups": ["stored"], "realm": {"roles": ["guest"]}}), false),
        (json!({"sub": "x", "dept": {"name": "sales"}}), false),
        (
            json!({"sub": "x", "authorized_anonymous_user": true, "authorized_tenants": ["*"]}),
            false,
        ),
    ] {
        for gateway in [&system, &second] {
            assert_eq!(
                is_starter(&gateway.with(bearer(claims.clone()))).await,
                expected,
                "{claims}"
            );
        }
    }
    let me = system.with(bearer(json!({"sub": "x", "groups": ["sellers"]}))).must(ME, "").await;
    assert_eq!((&me["groups"], &me["roles"]), (&json!(["sellers"]), &json!(["starter"])));
    assert_eq!(system.with(String::new()).call("POST /v2/setup/user", "{}").await.status, 401);
}

#[tokio::test]
async fn a_mapping_rule_has_the_roles_and_tenants_of_its_stored_groups() {
    let signer = Signer::ecdsa("k1", "ES256");
    let provider = Provider::start(&signer, false).await;
    let issuer = format!("{}/realm", provider.url);
    let system = System::start(&format!(
        "{ENFORCED}admin_clients = [\"ops\"]\n[multi_tenancy]\nenabled = true\n\
         [authentication]\nmode = \"oidc\"\nissuer = \"{issuer}\"\nclient_id_claim = \"client_id\"\n"
    ))
    .await;
    let client = |id: &str| {
        let claims = json!({"iss": issuer, "aud": "zeebe-api", "exp": 4_000_000_000_u32, "client_id": id, "site": "north"});
        system.with(format!("Bearer {}", signer.token(&claims)))
    };
    let admin = client("ops");
    let app = client("app");
    prepare(&admin, "clients/ops").await;
    let rule =
        json!({"mappingRuleId": "m", "name": "M", "claimName": "site", "claimValue": "north"});
    admin.must("POST /v2/mapping-rules", rule).await;
    admin.must("POST /v2/groups", json!({"groupId": "north", "name": "North"})).await;
    admin.must("PUT /v2/roles/starter/groups/north", "").await;
    assert!(!is_starter(&app).await);
    admin.must("PUT /v2/groups/north/mapping-rules/m", "").await;
    assert!(is_starter(&app).await);
}

#[tokio::test]
async fn a_gateway_in_mode_cluster_enforces_what_the_broker_stores() {
    let users = user("ann", &[]) + &user("pat", &[]);
    let system = System::start(&format!(
        "{ENFORCED}admin_users = [\"ann\"]\n[multi_tenancy]\nenabled = true\n{users}"
    ))
    .await;
    let second = in_mode_cluster(&system, "").await;
    let ann = second.user("ann");
    let pat = second.user("pat");
    assert_eq!(status(&second.with(login("pat", "wrong"))).await, 401);
    prepare(&ann, "users/ann").await;
    start(&ann, "a", "plain", "o").await;
    assert!(!is_starter(&pat).await);
    ann.must("POST /v2/groups", json!({"groupId": "team", "name": "Team"})).await;
    ann.must("PUT /v2/groups/team/users/pat", "").await;
    ann.must("PUT /v2/roles/starter/groups/team", "").await;
    assert!(is_starter(&pat).await);
    assert_eq!(sorted(&pat.must(ME, "").await["tenants"], "tenantId"), ["a"]);
    let upload = async || pat.upload("/v2/documents", &[("file", "d.txt", "text")]).await.status;
    assert_eq!(upload().await, 403);
    ann.grant("GROUP", "team", "DOCUMENT CREATE *").await;
    assert_eq!(upload().await, 201);
    ann.must("DELETE /v2/tenants/a/roles/starter", "").await;
    let creation = json!({"processDefinitionId": "plain", "tenantId": "a"});
    assert_eq!(pat.call("POST /v2/process-instances", creation).await.status, 404);
    assert!(pat.search("process-instances", json!({})).await.is_empty());
}
