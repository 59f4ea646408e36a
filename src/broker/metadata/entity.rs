//! The identities that can be members and own authorizations.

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
}

impl EntityType {
    /// Its name in the API and in stored entries.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Client => "CLIENT",
            Self::Group => "GROUP",
            Self::MappingRule => "MAPPING_RULE",
            Self::Role => "ROLE",
            Self::Tenant => "TENANT",
            Self::User => "USER",
        }
    }
}
