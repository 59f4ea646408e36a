//! `/v2/groups`, `/v2/roles`, `/v2/tenants`, `/v2/mapping-rules` and the deletion of users (8.8).

use actix_web::http::StatusCode;

use super::super::endpoint::Handler;
use super::super::ids::IdRule::{self, External, Pattern, Tenant};
use super::super::plain::{Field, Plain, Target, Type, optional, required};
use beegate_model::CommandKind;

/// A kind of entity: its fields, of which the first is its id.
pub(super) struct Entity {
    id: &'static [(&'static str, IdRule)],
    fields: &'static [Field],
}

const NAME: Field = required("name", Type::Name);
const DESCRIPTION: Field = optional("description", Type::String);

pub(super) const GROUP: Entity = Entity {
    id: &[GROUP_ID],
    fields: &[required("groupId", Type::Id(Pattern)), NAME, DESCRIPTION],
};
pub(super) const ROLE: Entity =
    Entity { id: &[ROLE_ID], fields: &[required("roleId", Type::Id(Pattern)), NAME, DESCRIPTION] };
pub(super) const TENANT: Entity = Entity {
    id: &[TENANT_ID],
    fields: &[required("tenantId", Type::Id(Tenant)), NAME, DESCRIPTION],
};
pub(super) const MAPPING_RULE: Entity = Entity {
    id: &[MAPPING_RULE_ID],
    fields: &[
        required("mappingRuleId", Type::Id(Pattern)),
        required("claimName", Type::Name),
        required("claimValue", Type::Name),
        NAME,
    ],
};

const GROUP_ID: (&str, IdRule) = ("groupId", Pattern);
const ROLE_ID: (&str, IdRule) = ("roleId", Pattern);
const TENANT_ID: (&str, IdRule) = ("tenantId", Tenant);
const MAPPING_RULE_ID: (&str, IdRule) = ("mappingRuleId", Pattern);

/// The members of one type in one kind of entity. The path names the entity, then the member.
pub(super) struct Members {
    ids: &'static [(&'static str, IdRule)],
    entity_type: &'static [(&'static str, &'static str)],
}

macro_rules! members {
    ($($name:ident = $entity:expr, $entity_type:literal, $member:expr;)*) => {$(
        pub(super) const $name: Members =
            Members { ids: &[$entity, $member], entity_type: &[("entityType", $entity_type)] };
    )*};
}

members! {
    GROUP_USERS = GROUP_ID, "USER", ("username", Pattern);
    GROUP_CLIENTS = GROUP_ID, "CLIENT", ("clientId", Pattern);
    GROUP_RULES = GROUP_ID, "MAPPING_RULE", MAPPING_RULE_ID;
    ROLE_USERS = ROLE_ID, "USER", ("username", Pattern);
    ROLE_GROUPS = ROLE_ID, "GROUP", ("groupId", External);
    ROLE_CLIENTS = ROLE_ID, "CLIENT", ("clientId", Pattern);
    ROLE_RULES = ROLE_ID, "MAPPING_RULE", MAPPING_RULE_ID;
    TENANT_USERS = TENANT_ID, "USER", ("username", Pattern);
    TENANT_GROUPS = TENANT_ID, "GROUP", ("groupId", External);
    TENANT_ROLES = TENANT_ID, "ROLE", ROLE_ID;
    TENANT_CLIENTS = TENANT_ID, "CLIENT", ("clientId", Pattern);
    TENANT_RULES = TENANT_ID, "MAPPING_RULE", MAPPING_RULE_ID;
}

/// Creates an entity and responds with 201.
pub(super) const fn create(kind: CommandKind, Entity { fields, .. }: Entity) -> Handler {
    let response = Some((StatusCode::CREATED, fields));
    Handler::plain(Plain { fields, response, ..Plain::new(kind, Target::Deployment) })
}

/// Updates the entity in the path; the body has all fields but the id.
pub(super) const fn update(kind: CommandKind, entity: Entity) -> Handler {
    Handler::plain(Plain {
        path_ids: entity.id,
        fields: entity.fields.split_at(1).1,
        response: Some((StatusCode::OK, entity.fields)),
        ..Plain::new(kind, Target::Deployment)
    })
}

/// Deletes the entity in the path. Its id is not validated, so that invalid ones can be removed.
pub(super) const fn delete(kind: CommandKind) -> Handler {
    Handler::plain(Plain::new(kind, Target::Deployment))
}

/// Adds or removes the member `{entityId}`.
pub(super) const fn member(kind: CommandKind, Members { ids, entity_type }: Members) -> Handler {
    Handler::plain(Plain {
        fixed: entity_type,
        path_ids: ids,
        ..Plain::new(kind, Target::Deployment)
    })
}
