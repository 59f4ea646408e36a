//! The rejections of changes to the directory. Clients compare their reasons, so they are Camunda's,
//! which differ slightly from one kind of item to the next.

use super::entity::{Entity, EntityType, Membership};
use super::identities::{Authorization, Scope};
use super::item::Item;
use super::rules::{Change, DirectoryError};
use beegate_model::RejectionType;

impl DirectoryError {
    /// The type and the reason with which a change is rejected.
    pub fn rejection(&self, change: &Change) -> (RejectionType, String) {
        let rejection = match self {
            Self::AlreadyExists | Self::ClaimTaken => RejectionType::AlreadyExists,
            Self::NotFound | Self::NotMember | Self::Dangling(_) => RejectionType::NotFound,
            Self::Protected => RejectionType::InvalidArgument,
            Self::Unavailable(_) => RejectionType::InvalidState,
        };
        (rejection, reason(change, self))
    }
}

fn reason(change: &Change, error: &DirectoryError) -> String {
    use DirectoryError::{AlreadyExists, ClaimTaken, NotFound, Protected, Unavailable};
    let (Change::Create(item) | Change::Update(item) | Change::Delete(item)) = change;
    let verb = change.verb();
    let id = item.id();
    let exists = if *error == NotFound { "does not exist" } else { "already exists" };
    match (item, error) {
        (_, Protected | Unavailable(_)) | (Item::Provisioned(_), _) => {
            format!("Expected to {verb} '{id}', but {error}")
        }
        (Item::Container(container), _) => of_container(&container.entity, verb),
        (Item::Membership(membership), _) => {
            of_membership(membership, matches!(change, Change::Create(_)), error)
        }
        (Item::Authorization(authorization), _) => of_authorization(authorization, verb, error),
        (Item::User(_), _) => {
            let name = if *error == NotFound { id } else { format!("'{id}'") };
            format!(
                "Expected to {verb} user with username {name}, but a user with this username {exists}"
            )
        }
        (Item::MappingRule(rule), ClaimTaken) => {
            let (name, value) = rule.claim();
            format!(
                "Expected to {verb} mapping rule with claimName '{name}' and claimValue '{value}', \
                 but a mapping rule with this claim already exists."
            )
        }
        (Item::MappingRule(_), _) => format!(
            "Expected to {verb} mapping rule with id '{id}', but a mapping rule with this id {exists}."
        ),
        (Item::Listener(_), AlreadyExists) => format!(
            "Expected a global USER_TASK listener with id '{id}' to not exist, but a listener with \
             the same id was found"
        ),
        (Item::Listener(_), _) => format!(
            "Expected a global USER_TASK listener with id '{id}' to exist, but it was not found"
        ),
        (Item::Variable(variable), _) => format!(
            "Invalid cluster variable name: '{}'. The {} {exists} in the scope '{}'",
            variable.name,
            if *error == NotFound { "variable" } else { "name" },
            variable.tenant.as_ref().map_or("GLOBAL".to_owned(), |id| format!("tenant: '{id}'"))
        ),
    }
}

fn of_container(Entity { kind, id }: &Entity, verb: &str) -> String {
    let exists = match (kind, verb) {
        (EntityType::Group, "create") => "already exists.",
        (_, "create") => "already exists",
        (EntityType::Tenant, _) => {
            return format!(
                "Expected to {verb} tenant with id '{id}', but no tenant with this id exists."
            );
        }
        (EntityType::Role, "delete") => "doesn't exist.",
        _ => "does not exist.",
    };
    let kind = kind.name().to_lowercase();
    format!("Expected to {verb} {kind} with ID '{id}', but a {kind} with this ID {exists}")
}

fn of_membership(
    Membership { owner, member }: &Membership,
    adds: bool,
    error: &DirectoryError,
) -> String {
    let (verb, preposition) = if adds { ("add", "to") } else { ("remove", "from") };
    let kind = owner.kind.name().to_lowercase();
    let id = &member.id;
    let place = format!("{preposition} {kind} with ID '{}'", owner.id);
    let is_tenant = owner.kind == EntityType::Tenant;
    let noun = if is_tenant { member.kind.name().to_lowercase() } else { "entity".to_owned() };
    let problem = match error {
        DirectoryError::NotFound if is_tenant => {
            let place = if adds { place } else { format!("from tenant '{}'", owner.id) };
            return format!(
                "Expected to {verb} entity {place}, but no tenant with this ID exists."
            );
        }
        DirectoryError::NotFound => return of_container(owner, "update"),
        DirectoryError::Dangling(_) if is_tenant && adds => "doesn't exist".to_owned(),
        DirectoryError::Dangling(_) if is_tenant => "doesn't exists".to_owned(),
        DirectoryError::Dangling(_) => {
            return format!(
                "Expected to {verb} an entity with ID '{id}' and type '{}' {place}, but the entity \
                 {} exist.",
                member.kind.name(),
                if owner.kind == EntityType::Group { "does not" } else { "doesn't" }
            );
        }
        DirectoryError::AlreadyExists if is_tenant => {
            "is already assigned to the tenant".to_owned()
        }
        DirectoryError::AlreadyExists => format!("is already assigned to this {kind}"),
        _ => format!("is not assigned to this {kind}"),
    };
    format!("Expected to {verb} {noun} with ID '{id}' {place}, but the {noun} {problem}.")
}

fn of_authorization(authorization: &Authorization, verb: &str, error: &DirectoryError) -> String {
    let Authorization { key, owner, scope, .. } = authorization;
    let (field, value) = match scope {
        Scope::Any => ("identifier", "*"),
        Scope::Id(id) => ("identifier", id.as_str()),
        Scope::Property(name) => ("property name", name.as_str()),
    };
    match error {
        DirectoryError::Dangling(Entity { kind, id }) => format!(
            "Expected to create or update authorization with ownerId or resourceId '{id}', but a {} \
             with this ID does not exist.",
            kind.name().to_lowercase().replace('_', " ")
        ),
        DirectoryError::AlreadyExists => format!(
            "Expected to {verb} authorization for owner '{}' for resource {field} '{value}', but an \
             authorization for this resource {field} already exists.",
            owner.id
        ),
        _ => format!(
            "Expected to {verb} authorization with key {key}, but an authorization with this key \
             does not exist"
        ),
    }
}
