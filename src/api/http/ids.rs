//! Validation of the ids of users, groups, tenants and similar entities.
//!
//! Brokers store whatever they receive, and an overlong id can stop an exporter, so the gateway has
//! to check. Rules and messages are those of the JVM gateway.

use super::problem::Violations;
use beegate_config::IdPattern;
use beegate_model::DEFAULT_TENANT;

/// The limit for ids and, from 8.9 on, for names.
pub(super) const LENGTH_MAX: usize = 256;
const TENANT_LENGTH_MAX: usize = 31;
const TENANT_PATTERN: &str = r"^[\w\.-]{1,31}$";

/// The rule that an id must follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IdRule {
    /// `rest.id_pattern`.
    Pattern,
    /// The stricter rule for tenants.
    Tenant,
    /// Only the length. Groups may come from an identity provider, which allows any name.
    External,
}

impl IdRule {
    /// The rule for a member or owner of this entity type.
    pub(super) fn of_entity(entity_type: &str) -> Self {
        if entity_type == "GROUP" { Self::External } else { Self::Pattern }
    }

    /// Adds a violation unless `id`, the value of `field`, follows the rule.
    pub(super) fn check(self, field: &str, id: &str, pattern: &IdPattern, out: &mut Violations) {
        let max = if self == Self::Tenant { TENANT_LENGTH_MAX } else { LENGTH_MAX };
        if id.trim().is_empty() {
            return out.missing(field);
        }
        if !check_length(field, id, max, out) {
            return;
        }
        let of_tenant = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
        let expected = match self {
            Self::Pattern if !pattern.matches(id) => pattern.as_ref(),
            Self::Tenant if id != DEFAULT_TENANT && !id.chars().all(of_tenant) => TENANT_PATTERN,
            _ => return,
        };
        out.add(format!(
            "The provided {field} contains illegal characters. It must match the pattern '{expected}'"
        ));
    }
}

/// Adds a violation unless `value` has at most `max` characters; returns whether it has.
pub(super) fn check_length(field: &str, value: &str, max: usize, out: &mut Violations) -> bool {
    // The JVM counts UTF-16 code units.
    let fits = value.encode_utf16().count() <= max;
    if !fits {
        out.add(format!("The provided {field} exceeds the limit of {max} characters"));
    }
    fits
}
