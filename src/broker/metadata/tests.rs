//! Tests of the stored form of items, and of the directory's indices.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use super::*;
use crate::access::Authority;
use crate::partition::entry::Entry;
use beegate_model::{BrokerCaller, Key, Subject, Tenants};

fn entry(table: &str, id: &str, fields: Json) -> Entry {
    let Json::Object(fields) = fields else { panic!("{fields}") };
    Entry::put(table, id, fields)
}

#[test]
fn items_are_stored_under_the_released_names() {
    let entries = [
        entry("users", "ann", json!({"username": "ann", "name": "Ann", "passwordHash": "x"})),
        entry("groups", "g", json!({"groupId": "g", "name": "G", "description": "d"})),
        entry("roles", "r", json!({"roleId": "r", "name": "R"})),
        entry("tenants", "t", json!({"tenantId": "t", "name": "T"})),
        entry(
            "mapping-rules",
            "m",
            json!({"mappingRuleId": "m", "name": "M", "claimName": "team", "claimValue": "a"}),
        ),
        entry(
            "members",
            r#"["ROLE","r","MAPPING_RULE","m"]"#,
            json!({"ownerType": "ROLE", "ownerId": "r", "entityType": "MAPPING_RULE", "entityId": "m"}),
        ),
        entry(
            "authorizations",
            "7",
            json!({"authorizationKey": 7, "ownerType": "GROUP", "ownerId": "g", "resourceId": "",
                "resourceType": "USER_TASK", "resourcePropertyName": "assignee", "permissionTypes": ["READ"]}),
        ),
        entry(
            "cluster-variables",
            r#"[null,"v"]"#,
            json!({"place": r#"[null,"v"]"#, "name": "v", "scope": "GLOBAL", "tenantId": null,
                "value": "1", "metadataJson": "{}"}),
        ),
    ];
    for entry in entries {
        let collection = Collection::of_entry(&entry).unwrap();
        assert_eq!(Item::from_fields(collection, entry.fields.as_ref().unwrap()).to_entry(), entry);
    }
}

fn authorization(key: Key, owner: &str, process: &str) -> Item {
    Item::Authorization(Authorization {
        key,
        owner: EntityType::User.with_id(owner),
        resource_type: "PROCESS_DEFINITION".to_owned(),
        scope: Scope::Id(process.to_owned()),
        permissions: vec!["READ_PROCESS_INSTANCE".to_owned()],
    })
}

#[tokio::test]
async fn the_grants_of_an_owner_follow_its_authorizations() {
    let metadata = Metadata::new(None, &[]);
    let count = |name| metadata.current().grants_of(&EntityType::User.with_id(name)).count();
    let create =
        |process| metadata.change(Change::Create(authorization(Key::NONE, "ann", process)));
    let key = create("order").await.unwrap();
    create("invoice").await.unwrap();
    assert_eq!(create("order").await, Err(DirectoryError::AlreadyExists));
    metadata.change(Change::Update(authorization(key, "ann", "order"))).await.unwrap();
    metadata.change(Change::Update(authorization(key, "bob", "order"))).await.unwrap();
    assert_eq!((count("ann"), count("bob")), (1, 1));
    metadata.change(Change::Delete(authorization(key, "", ""))).await.unwrap();
    assert_eq!((count("ann"), count("bob")), (1, 0));
}

#[tokio::test]
async fn a_user_whose_name_is_the_wildcard_gets_no_authorization() {
    let metadata = Metadata::new(None, &[]);
    for (name, count) in [("ann", 1), ("*", 0)] {
        let user = User { username: name.to_owned(), ..User::default() };
        metadata.change(Change::Create(Item::User(user))).await.unwrap();
        assert_eq!(metadata.current().grants_of(&EntityType::User.with_id(name)).count(), count);
    }
}

/// A copy would make each change cost as much as the whole directory.
#[tokio::test]
async fn a_change_after_a_check_of_permissions_copies_nothing() {
    let metadata = Metadata::new(None, &[]);
    let mut config = beegate_config::Config::defaults().broker;
    config.authorizations = true;
    let authority = Authority::new(&config, Arc::clone(&metadata)).unwrap();
    let ann = BrokerCaller { subject: Subject::user("ann"), tenants: Tenants::All };
    let directory = Arc::as_ptr(&metadata.current());
    let mut earlier = Vec::new();
    for process in ["a", "b", "c"] {
        metadata.change(Change::Create(authorization(Key::NONE, "ann", process))).await.unwrap();
        assert_eq!(Arc::as_ptr(&metadata.current()), directory);
        let grants = authority.access(&ann).grants.unwrap().entries.clone();
        assert_eq!(grants.len(), earlier.len() + 1);
        assert!(earlier.iter().zip(&grants).all(|(old, new)| Arc::ptr_eq(old, new)));
        earlier = grants;
    }
}

#[test]
fn a_user_is_an_administrator_through_a_group() {
    let member = |owner_type: &str, owner: &str, member_type: &str, member: &str| {
        let id = json!([owner_type, owner, member_type, member]).to_string();
        let fields = json!({"ownerType": owner_type, "ownerId": owner,
            "entityType": member_type, "entityId": member});
        entry("members", &id, fields)
    };
    let has_administrator = |entries: &[Entry]| {
        let config = beegate_config::Config::defaults().broker;
        Authority::new(&config, Metadata::new(None, entries)).unwrap().has_administrator()
    };
    let mut entries = vec![
        entry("users", "ann", json!({"username": "ann"})),
        member("ROLE", "admin", "GROUP", "operators"),
    ];
    assert!(!has_administrator(&entries));
    entries.push(member("GROUP", "operators", "USER", "ann"));
    assert!(has_administrator(&entries));
}
