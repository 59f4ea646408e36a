//! Users, groups, roles, tenants and authorizations: changed by commands and found by searches.

use std::assert_matches;

use serde_json::{Value as Json, json};

use super::process::try_at;
use super::*;
use crate::rest::{self, ApiRequest, ApiResponse};
use beegate_model::{CommandKind as Kind, RejectionType};
use beegate_wire::record::{property_bytes, with_properties};

pub async fn send_request(broker: &BrokerHandle, path: &str, body: Json) -> ApiResponse {
    let context = &broker.components.context;
    let request = ApiRequest { now: context.time.now(), ..rest::tests::request(path, &body) };
    rest::tests::send(context.search.as_ref().expect("searches"), request).await
}

async fn found(broker: &BrokerHandle, path: &str) -> Json {
    match send_request(broker, &format!("{path}/search"), json!({})).await {
        ApiResponse::Json(mut found) => found["items"].take(),
        other => panic!("{other:?}"),
    }
}

/// Sends a command and returns the response's key or the rejection.
pub async fn command(
    broker: &BrokerHandle,
    kind: Kind,
    members: &[(&str, &str)],
) -> Result<i64, (RejectionType, String)> {
    let members: Vec<_> =
        members.iter().map(|(name, text)| (*name, property_bytes(&(*text).to_owned()))).collect();
    let record = with_properties(&bytes::Bytes::new(), &members).expect("a record");
    let outcome = try_at(broker, 1, kind, -1, record).await;
    match outcome.rejection_type {
        RejectionType::NullVal => Ok(outcome.key),
        refused => Err((refused, outcome.rejection_reason)),
    }
}

#[tokio::test]
async fn memberships_are_stored_until_they_are_deleted() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    let b = &broker;
    let ann = json!({"username": "ann", "name": "Ann", "email": "a@example.com"});
    let mut with_password = ann.clone();
    with_password["password"] = "secret".into();
    assert_eq!(
        send_request(b, "users", with_password.clone()).await,
        ApiResponse::Created(ann.clone())
    );
    let again = send_request(b, "users", with_password).await;
    assert_matches!(again, ApiResponse::Problem(409, ..));
    assert_eq!(found(b, "users").await, json!([ann]));

    let tenant = [("tenantId", "north"), ("name", "North")];
    command(b, Kind::CreateTenant, &tenant).await.expect("made");
    let (refused, reason) = command(b, Kind::CreateTenant, &tenant).await.expect_err("is there");
    assert_eq!(refused, RejectionType::AlreadyExists);
    assert_eq!(
        reason,
        "Expected to create tenant with ID 'north', but a tenant with this ID already exists"
    );
    let changed = [("tenantId", "north"), ("description", "cold")];
    command(b, Kind::UpdateTenant, &changed).await.expect("changed");
    let expected = json!({"tenantId": "north", "name": "North", "description": "cold"});
    assert_eq!(send_request(b, "tenants/north", Json::Null).await, ApiResponse::Json(expected));

    let member = [("tenantId", "north"), ("entityType", "USER"), ("entityId", "ann")];
    command(b, Kind::AddToTenant, &member).await.expect("added");
    let (refused, _) = command(b, Kind::AddToTenant, &member).await.expect_err("is in it");
    assert_eq!(refused, RejectionType::AlreadyExists);
    let nowhere = [("tenantId", "south"), ("entityType", "USER"), ("entityId", "ann")];
    let (refused, _) = command(b, Kind::AddToTenant, &nowhere).await.expect_err("no tenant");
    assert_eq!(refused, RejectionType::NotFound);
    assert_eq!(found(b, "tenants/north/users").await, json!([{"username": "ann"}]));
    assert_eq!(found(b, "tenants/north/clients").await, json!([]));

    // A group holds roles, and roles list their groups.
    command(b, Kind::CreateRole, &[("roleId", "clerk"), ("name", "Clerk")]).await.expect("made");
    let holder = [("roleId", "clerk"), ("entityType", "GROUP"), ("entityId", "office")];
    command(b, Kind::AddToRole, &holder).await.expect("added");
    assert_eq!(found(b, "groups/office/roles").await[0]["name"], "Clerk");
    assert_eq!(found(b, "roles/clerk/groups").await, json!([{"groupId": "office"}]));

    // Deleting a user removes their memberships.
    command(b, Kind::DeleteUser, &[("username", "ann")]).await.expect("deleted");
    assert_eq!(found(b, "tenants/north/users").await, json!([]));
    let (refused, _) =
        command(b, Kind::DeleteUser, &[("username", "ann")]).await.expect_err("gone");
    assert_eq!(refused, RejectionType::NotFound);
    broker.stop();
}

#[tokio::test]
async fn authorizations_have_keys() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    let given = [("ownerId", "ann"), ("ownerType", "USER"), ("resourceId", "*")];
    let first = command(&broker, Kind::CreateAuthorization, &given).await.expect("made");
    let other = [("ownerId", "ann"), ("ownerType", "USER"), ("resourceId", "order")];
    let second = command(&broker, Kind::CreateAuthorization, &other).await.expect("made");
    let no_role = [("ownerId", "nobody"), ("ownerType", "ROLE"), ("resourceId", "*")];
    let (refused, _) =
        command(&broker, Kind::CreateAuthorization, &no_role).await.expect_err("no role");
    assert_eq!(refused, RejectionType::NotFound);
    assert!(second > first, "{second} after {first}");
    let found = found(&broker, "authorizations").await;
    assert_eq!(found[0]["authorizationKey"], first.to_string());
    assert_eq!((&found[0]["ownerId"], found.as_array().map(Vec::len)), (&json!("ann"), Some(2)));
    broker.stop();
}
