//! Standard names for JSON fields that were released under other names. Responses carry both.

use serde_json::Value;

/// Endpoint, path of the released field, and its alias. In a path, `*` matches every field, and
/// arrays are traversed implicitly.
pub const FIELD_ALIASES: &[(&str, &str, &str)] = &[
    ("/", "shows", "description"),
    ("/actors", "observed.answer_bytes", "response_bytes"),
    ("/actors", "observed.answered_again", "replayed"),
    ("/actors", "observed.given_up", "abandoned"),
    ("/actors", "observed.jobs_given_back", "jobs_returned"),
    ("/actors", "observed.last.asked_by", "requested_by"),
    ("/actors", "observed.members.heard_ms_ago", "age_ms"),
    ("/actors", "observed.questions", "requests"),
    ("/actors", "observed.questions_under_way", "requests_in_flight"),
    ("/actors", "observed.sent_to_their_keeper", "relayed"),
    ("/actors", "observed.shown", "registrations"),
    ("/config", "keys.*.needs_restart_because", "restart_reason"),
    ("/config", "waiting_for_restart.because", "reason"),
    ("/fleet", "members.heard_ms_ago", "age_ms"),
    ("/fleet", "strangers.because", "reason"),
    ("/fleet", "strangers", "unauthenticated_peers"),
];

/// Adds an endpoint's aliases to its response body.
pub(super) fn with_aliases(endpoint: &str, mut body: Value) -> Value {
    for (_, path, alias) in FIELD_ALIASES.iter().filter(|(of, ..)| *of == endpoint) {
        copy_field(&mut body, path, alias);
    }
    body
}

fn copy_field(value: &mut Value, path: &str, alias: &str) {
    match (value, path.split_once('.')) {
        (Value::Array(items), _) => items.iter_mut().for_each(|item| copy_field(item, path, alias)),
        (Value::Object(fields), Some((parent, rest))) => {
            let parents = fields.iter_mut().filter(|(name, _)| parent == "*" || *name == parent);
            parents.for_each(|(_, value)| copy_field(value, rest, alias));
        }
        (Value::Object(fields), None) => {
            if let Some(released) = fields.get(path).cloned() {
                fields.insert(alias.to_owned(), released);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_aliased_array_contains_the_aliases_of_its_items() {
        let body = with_aliases("/fleet", json!({ "strangers": [{ "because": "x" }] }));
        let peers = json!([{ "because": "x", "reason": "x" }]);
        assert_eq!(body, json!({ "strangers": peers, "unauthenticated_peers": peers }));
    }
}
