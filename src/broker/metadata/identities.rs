//! Users, groups, roles, tenants, mapping rules and authorizations, and the fields of their entries.
//!
//! Reading cannot fail: a missing field, or a null that an earlier release stored, is `None` or empty.

use serde_json::Value as Json;

use super::entity::{Entity, EntityType};
use crate::partition::entry::{Fields, optional_text, present_fields, text};
use beegate_config::ClaimPath;
use beegate_engine::{Grant, GrantScope};
use beegate_model::Key;

/// A user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// The name with which it logs in.
    pub username: String,
    /// Its full name.
    pub name: Option<String>,
    /// Its email address.
    pub email: Option<String>,
    /// The hash of its password. Releases that checked no passwords stored none.
    pub password_hash: Option<String>,
}

impl User {
    pub(super) fn from_fields(fields: &Fields) -> Self {
        Self {
            username: text(fields, "username").to_owned(),
            name: optional_text(fields, "name"),
            email: optional_text(fields, "email"),
            password_hash: optional_text(fields, "passwordHash"),
        }
    }

    pub(super) fn to_fields(&self) -> Fields {
        present_fields([
            ("username", self.username.as_str().into()),
            ("name", self.name.as_deref().into()),
            ("email", self.email.as_deref().into()),
            ("passwordHash", self.password_hash.as_deref().into()),
        ])
    }
}

/// A group, a role or a tenant: an identity that has members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    /// Its type and id.
    pub entity: Entity,
    /// Its name.
    pub name: Option<String>,
    /// Its description.
    pub description: Option<String>,
}

impl Container {
    /// One without a description.
    pub fn new(entity: Entity, name: &str) -> Self {
        Self { entity, name: Some(name.to_owned()), description: None }
    }

    const fn id_field(kind: EntityType) -> &'static str {
        match kind {
            EntityType::Group => "groupId",
            EntityType::Role => "roleId",
            _ => "tenantId",
        }
    }

    pub(super) fn from_fields(kind: EntityType, fields: &Fields) -> Self {
        Self {
            entity: kind.with_id(text(fields, Self::id_field(kind))),
            name: optional_text(fields, "name"),
            description: optional_text(fields, "description"),
        }
    }

    pub(super) fn to_fields(&self) -> Fields {
        present_fields([
            (Self::id_field(self.entity.kind), self.entity.id.as_str().into()),
            ("name", self.name.as_deref().into()),
            ("description", self.description.as_deref().into()),
        ])
    }
}

/// A rule that makes the callers with a claim one identity.
#[derive(Clone, Debug)]
pub struct MappingRule {
    /// Its id.
    pub id: String,
    name: Option<String>,
    claim_name: String,
    claim_value: String,
    /// `None` if the claim's name is an invalid JSONPath, which matches no token.
    claim: Option<ClaimPath>,
}

impl MappingRule {
    /// The name and the value of its claim.
    pub(super) fn claim(&self) -> (&str, &str) {
        (&self.claim_name, &self.claim_value)
    }

    /// Whether the claim of a token is the value, or a list that contains it.
    pub fn matches(&self, token: &Json) -> bool {
        let mut selected = self.claim.iter().flat_map(|claim| claim.select(token));
        selected.any(|claim| match claim {
            Json::Array(items) => items.iter().any(|item| *item == *self.claim_value),
            other => *other == *self.claim_value,
        })
    }

    pub(super) fn from_fields(fields: &Fields) -> Self {
        let claim_name = text(fields, "claimName");
        // Unlike in beegate's own settings, dots in a plain name do not select nested claims.
        let claim = if claim_name.starts_with('$') {
            claim_name.parse()
        } else {
            format!("$[{}]", Json::from(claim_name)).parse()
        };
        Self {
            id: text(fields, "mappingRuleId").to_owned(),
            name: optional_text(fields, "name"),
            claim_name: claim_name.to_owned(),
            claim_value: text(fields, "claimValue").to_owned(),
            claim: claim.ok(),
        }
    }

    pub(super) fn to_fields(&self) -> Fields {
        present_fields([
            ("mappingRuleId", self.id.as_str().into()),
            ("name", self.name.as_deref().into()),
            ("claimName", self.claim_name.as_str().into()),
            ("claimValue", self.claim_value.as_str().into()),
        ])
    }
}

/// The resources of one type that an authorization covers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// All.
    Any,
    /// The one with this id.
    Id(String),
    /// The user tasks in which this property names the caller.
    Property(String),
}

/// Permissions that are granted to an identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authorization {
    /// Its key; [`Key::NONE`] until it is stored.
    pub key: Key,
    /// Who has the permissions.
    pub owner: Entity,
    /// The resource type, such as `PROCESS_DEFINITION`.
    pub resource_type: String,
    /// The resources of that type.
    pub scope: Scope,
    /// The permission types, such as `READ_PROCESS_INSTANCE`.
    pub permissions: Vec<String>,
}

impl Authorization {
    /// Its owner, and its resource if that is one identity.
    pub fn identities(&self) -> impl Iterator<Item = Entity> {
        let resource = match (EntityType::parse(&self.resource_type), &self.scope) {
            (kind, Scope::Id(id)) if kind != EntityType::Unspecified => Some(kind.with_id(id)),
            _ => None,
        };
        std::iter::once(self.owner.clone()).chain(resource)
    }

    /// The form in which engines and searches check it.
    pub(super) fn to_grant(&self) -> Grant {
        Grant {
            key: self.key.to_string(),
            resource: self.resource_type.clone(),
            actions: self.permissions.clone(),
            scope: match self.scope.clone() {
                Scope::Any => GrantScope::Any,
                Scope::Id(id) => GrantScope::Id(id),
                Scope::Property(name) => GrantScope::Property(name),
            },
        }
    }

    pub(super) fn from_fields(fields: &Fields) -> Self {
        let permissions =
            fields.get("permissionTypes").and_then(Json::as_array).into_iter().flatten();
        Self {
            key: fields.get("authorizationKey").and_then(Json::as_i64).map_or(Key::NONE, Key),
            owner: Entity::owner_in(fields),
            resource_type: text(fields, "resourceType").to_owned(),
            scope: match text(fields, "resourceId") {
                "*" => Scope::Any,
                "" => Scope::Property(text(fields, "resourcePropertyName").to_owned()),
                id => Scope::Id(id.to_owned()),
            },
            permissions: permissions.filter_map(Json::as_str).map(str::to_owned).collect(),
        }
    }

    pub(super) fn to_fields(&self) -> Fields {
        let (id, property) = match &self.scope {
            Scope::Any => ("*", None),
            Scope::Id(id) => (id.as_str(), None),
            Scope::Property(name) => ("", Some(name.as_str())),
        };
        present_fields([
            ("authorizationKey", self.key.0.into()),
            ("ownerType", self.owner.kind.name().into()),
            ("ownerId", self.owner.id.as_str().into()),
            ("resourceType", self.resource_type.as_str().into()),
            ("resourceId", id.into()),
            ("resourcePropertyName", property.into()),
            ("permissionTypes", self.permissions.clone().into()),
        ])
    }
}
