//! Deployed process definitions, by key and by process id and version.

use std::collections::BTreeMap;
use std::sync::Arc;

use beegate_bpmn::Process;
use beegate_model::Key;
use bytes::Bytes;

/// A deployed process.
#[derive(Debug)]
pub struct Definition {
    /// Its key.
    pub key: Key,
    /// Counted from 1 per process id and tenant.
    pub version: i32,
    /// The tenant it belongs to.
    pub tenant: Arc<str>,
    /// The key of its deployment.
    pub deployment_key: Key,
    /// The name of its resource.
    pub resource_name: String,
    /// The MD5 of the resource.
    pub checksum: [u8; 16],
    /// The resource's content.
    pub resource: Bytes,
    /// The parsed process.
    pub process: Process,
}

impl Definition {
    /// The process id.
    pub fn process_id(&self) -> &str {
        &self.process.id
    }
}

/// Keys are unique and definitions are immutable, so the content need not be compared.
impl PartialEq for Definition {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key && self.checksum == other.checksum
    }
}

/// The versions of one process id in one tenant.
#[derive(Clone, Debug, Default, PartialEq)]
struct Versions {
    by_number: BTreeMap<i32, Arc<Definition>>,
    /// The highest version ever assigned. Deleting a version does not free its number.
    highest: i32,
}

/// All definitions of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Definitions {
    by_key: BTreeMap<Key, Arc<Definition>>,
    by_id: BTreeMap<Arc<str>, BTreeMap<Arc<str>, Versions>>,
}

impl Definitions {
    /// The definition with this key, if it belongs to `tenant`.
    pub fn get(&self, key: Key, tenant: &str) -> Option<&Arc<Definition>> {
        self.by_key.get(&key).filter(|definition| &*definition.tenant == tenant)
    }

    /// The definition with this key, in any tenant.
    pub fn of_any_tenant(&self, key: Key) -> Option<&Arc<Definition>> {
        self.by_key.get(&key)
    }

    fn versions(&self, tenant: &str, process_id: &str) -> Option<&Versions> {
        self.by_id.get(tenant)?.get(process_id)
    }

    /// The newest version of a process.
    pub fn latest(&self, tenant: &str, process_id: &str) -> Option<&Arc<Definition>> {
        self.versions(tenant, process_id)?.by_number.last_key_value().map(|(_, latest)| latest)
    }

    /// The newest versions of all processes of a tenant.
    pub fn all_latest(&self, tenant: &str) -> impl Iterator<Item = &Arc<Definition>> {
        let by_id = self.by_id.get(tenant).into_iter().flat_map(BTreeMap::values);
        by_id.filter_map(|versions| Some(versions.by_number.last_key_value()?.1))
    }

    /// A version of a process.
    pub fn version(
        &self,
        tenant: &str,
        process_id: &str,
        version: i32,
    ) -> Option<&Arc<Definition>> {
        self.versions(tenant, process_id)?.by_number.get(&version)
    }

    /// The version of a process that was part of this deployment.
    pub fn deployed_with(
        &self,
        tenant: &str,
        process_id: &str,
        deployment: Key,
    ) -> Option<&Arc<Definition>> {
        let versions = self.versions(tenant, process_id)?.by_number.values().rev();
        versions.into_iter().find(|definition| definition.deployment_key == deployment)
    }

    /// The newest version of a process with this tag.
    pub fn tagged(&self, tenant: &str, process_id: &str, tag: &str) -> Option<&Arc<Definition>> {
        let versions = self.versions(tenant, process_id)?.by_number.values().rev();
        let has_tag =
            |definition: &&Arc<Definition>| definition.process.version_tag.as_deref() == Some(tag);
        versions.into_iter().find(has_tag)
    }

    /// The number the next version of a process gets.
    pub fn next_version(&self, tenant: &str, process_id: &str) -> i32 {
        self.versions(tenant, process_id).map_or(0, |versions| versions.highest) + 1
    }

    /// All definitions, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Definition>> {
        self.by_key.values()
    }

    /// The tenant, id and highest assigned version of every process.
    pub fn numbers(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<str>, i32)> {
        self.by_id.iter().flat_map(|(tenant, by_id)| {
            by_id.iter().map(move |(id, versions)| (tenant, id, versions.highest))
        })
    }

    /// Records an assigned version, whose definition may have been deleted.
    pub fn reserve_version(&mut self, tenant: Arc<str>, process_id: Arc<str>, number: i32) {
        let versions = self.by_id.entry(tenant).or_default().entry(process_id).or_default();
        versions.highest = versions.highest.max(number);
    }

    /// The number of definitions.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// Adds a definition.
    pub fn insert(&mut self, definition: Arc<Definition>) {
        let by_id = self.by_id.entry(definition.tenant.clone()).or_default();
        let versions = by_id.entry(definition.process_id().into()).or_default();
        versions.highest = versions.highest.max(definition.version);
        versions.by_number.insert(definition.version, definition.clone());
        self.by_key.insert(definition.key, definition);
    }

    /// Removes a definition; running instances keep theirs.
    pub fn remove(&mut self, key: Key) {
        let Some(definition) = self.by_key.remove(&key) else { return };
        let versions = self
            .by_id
            .get_mut(&definition.tenant)
            .and_then(|by_id| by_id.get_mut(definition.process_id()));
        if let Some(versions) = versions {
            versions.by_number.remove(&definition.version);
        }
    }
}
