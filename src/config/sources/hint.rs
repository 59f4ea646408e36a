//! The key or table that an unknown one most probably means.

use crate::jvm::spelling::{canonical, is_near};
use beegate_model::text::similar;

/// A shorter name is part of too many others.
const PART_MIN: usize = 4;

/// Prefers the same table, because a namesake in another one configures something else.
pub(super) fn nearest<'a>(path: &str, keys: &'a [String]) -> Option<&'a str> {
    let tables = keys.iter().map(|key| split(key).0);
    let mut known = Vec::from_iter(keys.iter().map(String::as_str).chain(tables));
    let (table, name) = split(path);
    let siblings = known.iter().copied().filter(|key| split(key).0 == table);
    if let Some(meant) = similar(name, siblings.clone().map(|key| split(key).1)) {
        return siblings.clone().find(|key| split(key).1 == meant);
    }
    let longer = siblings.filter(|key| is_part_of(name, split(key).1));
    if let Some(key) = longer.min_by_key(|key| key.len()) {
        return Some(key);
    }
    // Otherwise a long table's name would make all of its keys look similar.
    let resembles = |one, other| is_near(&canonical(one), &canonical(other));
    known.retain(|key| resembles(name, split(key).1) || resembles(path, key));
    similar(path, known.into_iter())
}

/// The table, which is empty at the top, and the name in it.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('.').unwrap_or(("", path))
}

/// Whether `whole` contains the name, or the name misspells its last words.
fn is_part_of(name: &str, whole: &str) -> bool {
    let endings = whole.match_indices('_').map(|(at, _)| &whole[at + 1..]);
    name.len() >= PART_MIN
        && (canonical(whole).contains(&canonical(name)) || similar(name, endings).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    #[test]
    fn a_key_of_the_same_table_comes_first_and_an_unrelated_one_is_no_hint() {
        let (keys, points) = (Config::keys(), Some("cluster.initial_contact_points"));
        for (unknown, expected) in [
            ("cluster.contact_points", points),
            ("cluster.contactPoint", points),
            ("cluster.contact_pionts", points),
            ("cluster.initialContactPoints", points),
            ("broker.initial_contact_points", points),
            ("broker.contact_point", Some("broker.contact_points")),
            ("grcp.port", Some("grpc.port")),
            ("grpc.tls_enabled", Some("grpc.tls.enabled")),
            ("auth", Some("authentication")),
            ("cluster.brokers", None),
            ("gateway", None),
            ("http", None),
        ] {
            assert_eq!(nearest(unknown, &keys), expected, "{unknown}");
        }
    }
}
