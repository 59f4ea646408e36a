//! The key or table that an unknown one most probably means.

use crate::jvm::spelling::{canonical, is_near};
use beegate_model::text::{distance, similar};

/// A shorter name is part of too many others.
const PART_MIN: usize = 4;
const MODE_SYNONYMS: [&str; 3] = ["kind", "method", "type"];

/// Prefers the same table, because a namesake in another one configures something else.
pub(super) fn nearest<'a>(path: &str, keys: &'a [String]) -> Option<&'a str> {
    let tables = keys.iter().map(|key| split(key).0);
    let known = Vec::from_iter(keys.iter().map(String::as_str).chain(tables));
    let (table, name) = split(path);
    let siblings = known.iter().copied().filter(|key| split(key).0 == table);
    if let Some(meant) = similar(name, siblings.clone().map(|key| split(key).1)) {
        return siblings.clone().find(|key| split(key).1 == meant);
    }
    // The name of a key elsewhere, such as `port`, is no abbreviation.
    let is_complete = keys.iter().any(|key| split(key).1 == name);
    let related = siblings.clone().filter(|key| {
        let other = split(key).1;
        ends_like(other, name) || (!is_complete && begin_alike(other, name))
    });
    if let Some(key) = related.min_by_key(|key| key.len()) {
        return Some(key);
    }
    // Otherwise a long table's name would make all of its keys look similar.
    let resembles = |one, other| is_near(&canonical(one), &canonical(other));
    let namesakes =
        known.iter().filter(|key| resembles(name, split(key).1) || resembles(path, key));
    if let Some(key) = similar(path, namesakes.copied()) {
        return Some(key);
    }
    // A key whose table's header is missing. A single word, such as `http`, may mean anything.
    if table.is_empty()
        && name.contains('_')
        && let [key] = Vec::from_iter(keys.iter().filter(|key| split(key).1 == name))[..]
    {
        return Some(key);
    }
    if MODE_SYNONYMS.contains(&name) {
        return siblings.clone().find(|key| split(key).1 == "mode");
    }
    // The rest of a name may differ more if its first letters are right.
    similar(path, siblings.filter(|key| split(key).1.get(..3) == name.get(..3)))
}

/// The table, which is empty at the top, and the name in it.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('.').unwrap_or(("", path))
}

/// Whether the last words of `whole` are this name, apart from a typing error or two.
fn ends_like(whole: &str, name: &str) -> bool {
    let mut endings = whole.match_indices('_').map(|(at, _)| &whole[at + 1..]);
    let errors = (name.len() / 5).min(2);
    name.len() >= PART_MIN && endings.any(|ending| distance(ending, name) <= errors)
}

/// Whether one name is the start of the other.
fn begin_alike(one: &str, other: &str) -> bool {
    one.len().min(other.len()) >= PART_MIN && (one.starts_with(other) || other.starts_with(one))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    #[test]
    fn a_key_of_the_same_table_comes_first_and_an_unrelated_one_is_no_hint() {
        let keys = Config::keys();
        let points = Some("cluster.initial_contact_points");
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
            ("grpc.tls.cert", Some("grpc.tls.certificate_chain_file")),
            ("broker.port", Some("broker.command_port")),
            ("broker.data_dir", Some("broker.data")),
            ("authentication.issuer_url", Some("authentication.issuer")),
            ("authentication.method", Some("authentication.mode")),
            ("authentication.type", Some("authentication.mode")),
            ("broker.partition_count", Some("broker.partitions")),
            ("rest.tls.certificate_file", Some("rest.tls.certificate_chain_file")),
            ("camunda_version", Some("broker.camunda_version")),
            ("authentication.enabled", None),
            ("log.type", None),
            ("port", None),
            ("cluster.brokers", None),
            ("gateway", None),
            ("http", None),
        ] {
            assert_eq!(nearest(unknown, &keys), expected, "{unknown}");
        }
    }
}
