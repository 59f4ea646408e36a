//! The identities that can be members and own authorizations.

use serde_json::json;

use crate::partition::entry::{Fields, fields, text};

/// The type of an identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntityType {
    /// An application.
    Client,
    /// A group.
    Group,
    /// The callers whose token has a claim.
    MappingRule,
    /// A role.
    Role,
    /// A tenant.
    Tenant,
    /// A user.
    User,
    /// None of these. The API accepts it for an owner, which then applies to no caller.
    Unspecified,
}

impl EntityType {
    /// Its name in the API and in stored entries.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Client => "CLIENT",
            Self::Group => "GROUP",
            Self::MappingRule => "MAPPING_RULE",
            Self::Role => "ROLE",
            Self::Tenant => "TENANT",
            Self::User => "USER",
            Self::Unspecified => "UNSPECIFIED",
        }
    }

    pub(super) fn parse(name: &str) -> Self {
        let all =
            [Self::Client, Self::Group, Self::MappingRule, Self::Role, Self::Tenant, Self::User];
        all.into_iter().find(|kind| kind.name() == name).unwrap_or(Self::Unspecified)
    }

    /// The identity of this type with an id.
    pub fn with_id(self, id: impl Into<String>) -> Entity {
        Entity { kind: self, id: id.into() }
    }
}

/// An identity. It need not be stored: clients never are, and users and groups may exist only in an
/// identity provider.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entity {
    /// Its type.
    pub kind: EntityType,
    /// Its id among those of that type.
    pub id: String,
}

impl Entity {
    /// The owner that an authorization or a stored membership names.
    pub fn owner_in(fields: &Fields) -> Self {
        EntityType::parse(text(fields, "ownerType")).with_id(text(fields, "ownerId"))
    }

    /// The member that a command or a stored membership names.
    pub fn member_in(fields: &Fields) -> Self {
        EntityType::parse(text(fields, "entityType")).with_id(text(fields, "entityId"))
    }
}

/// The direct membership of an identity in a group, a role or a tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The group, role or tenant.
    pub owner: Entity,
    /// Its member.
    pub member: Entity,
}

impl Membership {
    /// Whether it gives this role to a user.
    pub fn is_user_in_role(&self, role: &str) -> bool {
        let Self { owner, member } = self;
        member.kind == EntityType::User && owner.kind == EntityType::Role && owner.id == role
    }

    /// The id of its entry.
    pub fn id(&self) -> String {
        let Self { owner, member } = self;
        json!([owner.kind.name(), owner.id, member.kind.name(), member.id]).to_string()
    }

    pub(super) fn from_fields(fields: &Fields) -> Self {
        Self { owner: Entity::owner_in(fields), member: Entity::member_in(fields) }
    }

    pub(super) fn to_fields(&self) -> Fields {
        fields([
            ("ownerType", self.owner.kind.name().into()),
            ("ownerId", self.owner.id.as_str().into()),
            ("entityType", self.member.kind.name().into()),
            ("entityId", self.member.id.as_str().into()),
        ])
    }
}
