//! The search tables of what administrators define: identities, permissions, listeners and cluster
//! variables.

use super::columns::{Table, Visibility, constant, flag, json, key, number, text};
use super::constants;

/// Users.
pub static USERS: Table = Table {
    name: "users",
    key: "username",
    columns: &[text("username"), text("name"), text("email")],
    indices: &[],
};

/// Groups.
pub static GROUPS: Table = Table {
    name: "groups",
    key: "groupId",
    columns: &[text("groupId"), text("name"), text("description")],
    indices: &[],
};

/// Roles.
pub static ROLES: Table = Table {
    name: "roles",
    key: "roleId",
    columns: &[text("roleId"), text("name"), text("description")],
    indices: &[],
};

/// Tenants.
pub static TENANTS: Table = Table {
    name: "tenants",
    key: "tenantId",
    columns: &[text("tenantId"), text("name"), text("description")],
    indices: &[],
};

/// Mapping rules.
pub static MAPPING_RULES: Table = Table {
    name: "mapping-rules",
    key: "mappingRuleId",
    columns: &[text("mappingRuleId"), text("claimName"), text("claimValue"), text("name")],
    indices: &[],
};

/// Authorizations.
pub static AUTHORIZATIONS: Table = Table {
    name: "authorizations",
    key: "authorizationKey",
    columns: &[
        key("authorizationKey"),
        text("ownerId"),
        constant("ownerType", constants::OWNER_TYPE),
        constant("resourceType", constants::RESOURCE_TYPE),
        text("resourceId").completed("nullif(t.resourceId, '')"),
        text("resourcePropertyName"),
        json("permissionTypes"),
    ],
    indices: &["ownerId"],
};

/// Global task listeners.
pub static TASK_LISTENERS: Table = Table {
    name: "global-task-listeners",
    key: "id",
    columns: &[
        text("id"),
        text("type"),
        number("retries"),
        json("eventTypes"),
        flag("afterNonGlobal"),
        number("priority"),
        constant("source", constants::LISTENER_SOURCE),
    ],
    indices: &[],
};

/// Global and tenant-scoped cluster variables.
pub static CLUSTER_VARIABLES: Table = Table {
    name: "cluster-variables",
    key: "place",
    columns: &[
        text("place").visibility(Visibility::Never),
        text("name"),
        text("value"),
        flag("isTruncated").computed("length(t.value) > 8191"),
        constant("scope", constants::VARIABLE_SCOPE),
        text("tenantId"),
        constant("kind", constants::VARIABLE_KIND).completed("coalesce(t.kind, 'JSON')"),
        text("metadataJson").visibility(Visibility::Never),
        json("metadata").computed("coalesce(t.metadataJson, '{}')"),
    ],
    indices: &[],
};

/// Memberships in groups, roles and tenants.
pub static MEMBERS: Table = Table {
    name: "members",
    key: "place",
    columns: &[
        text("place"),
        text("ownerType"),
        text("ownerId"),
        text("entityType"),
        text("entityId"),
    ],
    indices: &["ownerType, ownerId", "entityType, entityId"],
};
