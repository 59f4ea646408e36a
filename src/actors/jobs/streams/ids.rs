//! Job stream ids. Brokers push the jobs of all physical tenants under one subject, so a stream's
//! id encodes its physical tenant and its actor.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use rand::RngExt as _;
use uuid::Uuid;

use beegate_model::DEFAULT_PHYSICAL_TENANT;
use beegate_runtime::random;

/// The byte that holds the actor's index.
const SHARD: usize = 7;
/// The bytes that hold the physical tenant's hash. They follow the UUID version and variant.
const MARK: std::ops::Range<usize> = 9..16;

/// A new stream id. Ids of the default physical tenant carry no hash.
pub(super) fn fresh_id(physical_tenant: &str, shard: usize) -> Uuid {
    let mut bytes: [u8; 16] = random::rng().random();
    bytes[SHARD] = shard as u8;
    if physical_tenant != DEFAULT_PHYSICAL_TENANT
        && let Some(end) = bytes.get_mut(MARK)
    {
        end.copy_from_slice(&mark(physical_tenant));
    }
    uuid::Builder::from_random_bytes(bytes).into_uuid()
}

/// The index of the actor that created the id.
pub(super) fn shard_of(stream: Uuid) -> usize {
    stream.as_bytes()[SHARD].into()
}

/// Whether a stream belongs to `physical_tenant`, which must not be the default one.
pub fn is_of_physical_tenant(stream: Uuid, physical_tenant: &str) -> bool {
    stream.as_bytes().get(MARK).is_some_and(|end| end == mark(physical_tenant))
}

fn mark(physical_tenant: &str) -> [u8; 7] {
    let mut hasher = DefaultHasher::new();
    physical_tenant.hash(&mut hasher);
    let [_, mark @ ..] = hasher.finish().to_be_bytes();
    mark
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_unique_and_encode_their_physical_tenant() {
        let one = fresh_id("billing", 3);
        let other = fresh_id("billing", 3);
        assert_ne!(one, other);
        for id in [one, other] {
            assert!(is_of_physical_tenant(id, "billing") && !is_of_physical_tenant(id, "sales"));
            assert_eq!((id.get_version_num(), shard_of(id)), (4, 3));
        }
        assert!(!is_of_physical_tenant(fresh_id(DEFAULT_PHYSICAL_TENANT, 0), "billing"));
    }
}
