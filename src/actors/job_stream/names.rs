//! Ids of streams. Brokers push the jobs of all partition groups under one name, so the id of a stream says
//! which group it is of.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use rand::RngExt as _;
use uuid::Uuid;

use beegate_model::DEFAULT_GROUP;
use beegate_runtime::chance;

/// Where that stands in the id. Before it are the version and the variant.
const MARK: std::ops::Range<usize> = 9..16;

/// An id for a new stream of a group. In the default one all of it is random.
pub(super) fn fresh_id(group: &str) -> Uuid {
    let mut bytes: [u8; 16] = chance::rng().random();
    if group != DEFAULT_GROUP
        && let Some(end) = bytes.get_mut(MARK)
    {
        end.copy_from_slice(&mark(group));
    }
    uuid::Builder::from_random_bytes(bytes).into_uuid()
}

/// Whether a stream is of this group, which is not the default one.
#[must_use]
pub fn is_of_group(stream: Uuid, group: &str) -> bool {
    stream.as_bytes().get(MARK).is_some_and(|end| end == mark(group))
}

fn mark(group: &str) -> [u8; 7] {
    let mut hasher = DefaultHasher::new();
    group.hash(&mut hasher);
    let [_, mark @ ..] = hasher.finish().to_be_bytes();
    mark
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_differ_and_say_their_group() {
        let (one, other) = (fresh_id("billing"), fresh_id("billing"));
        assert_ne!(one, other);
        for id in [one, other] {
            assert!(is_of_group(id, "billing") && !is_of_group(id, "sales"));
            assert_eq!(id.get_version_num(), 4);
        }
        assert!(!is_of_group(fresh_id(DEFAULT_GROUP), "billing"));
    }
}
