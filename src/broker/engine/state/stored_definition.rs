//! Serialization of process definitions: in full where one is added, and by key elsewhere.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::definitions::Definition;
use beegate_model::Key;

/// Definitions by key.
pub type KnownDefinitions = BTreeMap<Key, Arc<Definition>>;

thread_local! {
    /// The definitions available to the decoder on this thread. serde cannot pass a context down.
    static KNOWN: RefCell<KnownDefinitions> = const { RefCell::new(BTreeMap::new()) };
}

/// Runs `decode` with these definitions, and adds the ones that it reads.
pub fn with_definitions<T>(definitions: &mut KnownDefinitions, decode: impl FnOnce() -> T) -> T {
    KNOWN.with_borrow_mut(|known| std::mem::swap(known, definitions));
    let decoded = decode();
    KNOWN.with_borrow_mut(|known| std::mem::swap(known, definitions));
    decoded
}

/// Serializes a previously added definition as its key.
pub mod by_key {
    use crate::state::stored_definition::*;

    /// Writes the key.
    pub fn serialize<S: Serializer>(it: &Arc<Definition>, to: S) -> Result<S::Ok, S::Error> {
        it.key.serialize(to)
    }

    /// Looks the definition up by its key.
    ///
    /// # Errors
    /// It was never added.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Definition>, D::Error> {
        let key = Key::deserialize(from)?;
        let known = KNOWN.with_borrow(|known| known.get(&key).cloned());
        known.ok_or_else(|| serde::de::Error::custom(format!("no definition has the key {key}")))
    }
}

/// Serializes a definition in full, where it is added.
pub mod in_full {
    use crate::state::stored_definition::*;

    /// Writes the definition.
    pub fn serialize<S: Serializer>(it: &Arc<Definition>, to: S) -> Result<S::Ok, S::Error> {
        it.as_ref().serialize(to)
    }

    /// Reads the definition and registers it for lookups by key.
    ///
    /// # Errors
    /// Its resource can no longer be parsed.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Definition>, D::Error> {
        let it = Arc::new(Definition::deserialize(from)?);
        KNOWN.with_borrow_mut(|known| known.insert(it.key, it.clone()));
        Ok(it)
    }
}

/// Like [`in_full`], for a list.
pub mod all_in_full {
    use crate::state::stored_definition::*;

    #[derive(Serialize, Deserialize)]
    struct InFull(#[serde(with = "in_full")] Arc<Definition>);

    /// Writes each definition.
    pub fn serialize<S: Serializer>(all: &[Arc<Definition>], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(all.iter().cloned().map(InFull))
    }

    /// Reads the definitions and registers them for lookups by key.
    ///
    /// # Errors
    /// A resource can no longer be parsed.
    pub fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<Arc<Definition>>, D::Error> {
        let all = Vec::<InFull>::deserialize(from)?;
        Ok(all.into_iter().map(|InFull(definition)| definition).collect())
    }
}

/// The stored form of a definition. Its process is parsed again from the resource.
#[derive(Serialize, Deserialize)]
struct StoredDefinition {
    key: Key,
    version: i32,
    tenant: Arc<str>,
    deployment_key: Key,
    resource_name: String,
    checksum: [u8; 16],
    resource: bytes::Bytes,
    process_id: String,
    /// The ids of elements and flows, in the order of the indices that running instances use.
    order: Vec<String>,
}

fn order(process: &beegate_bpmn::Process) -> impl Iterator<Item = &str> {
    let elements = process.elements.iter().map(|element| element.id.as_str());
    elements.chain(process.flows.iter().map(|flow| flow.id.as_str()))
}

impl Serialize for Definition {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let stored = StoredDefinition {
            key: self.key,
            version: self.version,
            tenant: self.tenant.clone(),
            deployment_key: self.deployment_key,
            resource_name: self.resource_name.clone(),
            checksum: self.checksum,
            resource: self.resource.clone(),
            process_id: self.process.id.clone(),
            order: order(&self.process).map(str::to_owned).collect(),
        };
        stored.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Definition {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let stored = StoredDefinition::deserialize(from)?;
        let invalid = |why: String| {
            serde::de::Error::custom(format!("'{}', deployed earlier, {why}", stored.resource_name))
        };
        let processes = beegate_bpmn::load(&stored.resource)
            .map_err(|error| invalid(format!("cannot be read: {error}")))?;
        let process = processes.into_iter().find(|process| process.id == stored.process_id);
        let process = process.ok_or_else(|| invalid(format!("has no '{}'", stored.process_id)))?;
        if !order(&process).eq(stored.order.iter().map(String::as_str)) {
            return Err(invalid("has its elements in another order".to_owned()));
        }
        Ok(Self {
            key: stored.key,
            version: stored.version,
            tenant: stored.tenant,
            deployment_key: stored.deployment_key,
            resource_name: stored.resource_name,
            checksum: stored.checksum,
            resource: stored.resource,
            process,
        })
    }
}
