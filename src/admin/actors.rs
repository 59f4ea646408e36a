//! `/actors`: the snapshots of all actors.

use beegate_actors::gateway::Gateway;
use beegate_model::ActorSnapshot;

/// All actors ordered by name, except those of the kind that `without=KIND` names.
pub(super) fn all(gateway: &Gateway, query: &str) -> Vec<ActorSnapshot> {
    let without = query.split('&').find_map(|pair| pair.strip_prefix("without="));
    let mut actors = gateway.actors_of(|kind| without != Some(kind));
    actors.sort_by(|a, b| a.name.cmp(&b.name));
    actors
}

/// The actor with this name.
pub(super) fn one(gateway: &Gateway, name: &str) -> Option<ActorSnapshot> {
    gateway.actors().into_iter().find(|actor| actor.name == name)
}

/// Percent-decodes a path segment; `None` if it is empty or not UTF-8.
pub(super) fn decoded(segment: &str) -> Option<String> {
    let name = percent_encoding::percent_decode_str(segment).decode_utf8().ok()?;
    (!name.is_empty()).then(|| name.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_percent_decoded() {
        let name = decoded("leader-connection%5Bpartition=3%5d");
        assert_eq!(name.as_deref(), Some("leader-connection[partition=3]"));
        for invalid in ["", "%ff"] {
            assert_eq!(decoded(invalid), None, "{invalid}");
        }
    }
}
