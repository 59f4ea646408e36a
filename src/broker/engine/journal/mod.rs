//! What an engine did, as bytes for a journal, and engines that go on from there.
//!
//! Everything is MsgPack by serde: variants by their names, structs as lists of their members. A later
//! release may therefore add variants, and members with a default at the end; it must not remove, rename
//! or reorder any. A definition is written whole where it is added and named by its key elsewhere.

mod read;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::remote::PartitionMessage;
use super::state::{Definition, Entity};
use super::{Engine, Moment};
use beegate_model::Key;

/// Bytes that cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// They cannot be written.
    #[error("what happened cannot be written: {0}")]
    Write(#[from] rmp_serde::encode::Error),
    /// They cannot be read.
    #[error("what happened cannot be read: {0}")]
    Read(#[from] read::ReadError),
}

/// The bytes of some history.
///
/// # Errors
/// It holds what MsgPack has no form for.
pub fn write(history: &[Moment]) -> Result<Vec<u8>, CodecError> {
    Ok(rmp_serde::to_vec(history)?)
}

impl Engine {
    /// All that it knows, for [`Restoration::snapshot`].
    ///
    /// # Errors
    /// It holds what MsgPack has no form for.
    pub fn snapshot(&self) -> Result<Vec<u8>, CodecError> {
        let mut bytes = Vec::new();
        for entity in self.state.entities() {
            rmp_serde::encode::write(&mut bytes, &entity)?;
        }
        Ok(bytes)
    }
}

/// An engine that is given its past: first a snapshot, if there is one, then what happened after it.
#[derive(Debug)]
pub struct Restoration {
    engine: Engine,
    definitions: Definitions,
}

impl Restoration {
    /// An engine without any history.
    #[must_use]
    pub fn new(engine: Engine) -> Self {
        Self { engine, definitions: Definitions::new() }
    }

    /// Takes in the bytes of [`Engine::snapshot`].
    ///
    /// # Errors
    /// They are something else.
    pub fn snapshot(&mut self, bytes: &[u8]) -> Result<(), CodecError> {
        let Self { engine, definitions } = self;
        with(definitions, || {
            let mut rest = bytes;
            while !rest.is_empty() {
                let (entity, following) = read::first::<Entity>(rest)?;
                engine.state.restore(entity);
                rest = following;
            }
            Ok(())
        })
    }

    /// Takes in the bytes of [`write()`].
    ///
    /// # Errors
    /// They are something else, or name a definition that was never added.
    pub fn history(&mut self, bytes: &[u8]) -> Result<(), CodecError> {
        let Self { engine, definitions } = self;
        let history: Vec<Moment> = with(definitions, || read::all(bytes))?;
        history.into_iter().for_each(|moment| engine.replay(moment));
        Ok(())
    }

    /// The engine, to go on with.
    #[must_use]
    pub fn finish(self) -> Engine {
        self.engine
    }
}

impl PartitionMessage {
    /// The message as bytes, for a partition in another process of the same release.
    ///
    /// # Errors
    /// It holds what MsgPack has no form for.
    pub fn to_bytes(&self) -> Result<Vec<u8>, CodecError> {
        Ok(rmp_serde::to_vec(self)?)
    }

    /// The message that these bytes were made of.
    ///
    /// # Errors
    /// They were made of something else.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, CodecError> {
        with(&mut Definitions::new(), || Ok(read::all(bytes)?))
    }
}

type Definitions = BTreeMap<Key, Arc<Definition>>;

thread_local! {
    /// The definitions that are known to what decodes on this thread: serde hands no context down.
    static KNOWN: RefCell<Definitions> = const { RefCell::new(BTreeMap::new()) };
}

/// Decodes with these definitions, and adds to them.
fn with<T>(definitions: &mut Definitions, decode: impl FnOnce() -> T) -> T {
    KNOWN.with_borrow_mut(|known| std::mem::swap(known, definitions));
    let decoded = decode();
    KNOWN.with_borrow_mut(|known| std::mem::swap(known, definitions));
    decoded
}

/// How a definition is named that was added before.
pub mod by_key {
    use super::*;

    /// Writes its key.
    ///
    /// # Errors
    /// As the serializer says.
    pub fn serialize<S: Serializer>(it: &Arc<Definition>, to: S) -> Result<S::Ok, S::Error> {
        it.key.serialize(to)
    }

    /// Finds it by its key.
    ///
    /// # Errors
    /// It was never added.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Definition>, D::Error> {
        let key = Key::deserialize(from)?;
        let known = KNOWN.with_borrow(|known| known.get(&key).cloned());
        known.ok_or_else(|| serde::de::Error::custom(format!("no definition has the key {key}")))
    }
}

/// How a definition is written where it is added.
pub mod in_full {
    use super::*;

    /// Writes all of it.
    ///
    /// # Errors
    /// As the serializer says.
    pub fn serialize<S: Serializer>(it: &Arc<Definition>, to: S) -> Result<S::Ok, S::Error> {
        it.as_ref().serialize(to)
    }

    /// Reads it, and knows it from then on.
    ///
    /// # Errors
    /// Its resource cannot be read any more.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Definition>, D::Error> {
        let it = Arc::new(Definition::deserialize(from)?);
        KNOWN.with_borrow_mut(|known| known.insert(it.key, it.clone()));
        Ok(it)
    }
}

/// The same for several.
pub mod all_in_full {
    use super::*;

    #[derive(Serialize, Deserialize)]
    struct InFull(#[serde(with = "in_full")] Arc<Definition>);

    /// Writes all of each.
    ///
    /// # Errors
    /// As the serializer says.
    pub fn serialize<S: Serializer>(all: &[Arc<Definition>], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(all.iter().cloned().map(InFull))
    }

    /// Reads them, and knows them from then on.
    ///
    /// # Errors
    /// The resource of one cannot be read any more.
    pub fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<Arc<Definition>>, D::Error> {
        let all = Vec::<InFull>::deserialize(from)?;
        Ok(all.into_iter().map(|InFull(definition)| definition).collect())
    }
}

/// A definition as it is kept: its process is read anew from the resource.
#[derive(Serialize, Deserialize)]
struct Kept {
    key: Key,
    version: i32,
    tenant: Arc<str>,
    deployment_key: Key,
    resource_name: String,
    checksum: [u8; 16],
    resource: bytes::Bytes,
    process_id: String,
    /// Ids in the order by which running instances name their elements and flows.
    order: Vec<String>,
}

fn order(process: &beegate_bpmn::Process) -> impl Iterator<Item = &str> {
    let elements = process.elements.iter().map(|element| element.id.as_str());
    elements.chain(process.flows.iter().map(|flow| flow.id.as_str()))
}

impl Serialize for Definition {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let kept = Kept {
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
        kept.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Definition {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let kept = Kept::deserialize(from)?;
        let wrong = |why: String| {
            serde::de::Error::custom(format!("'{}', deployed earlier, {why}", kept.resource_name))
        };
        let processes = beegate_bpmn::parse(&kept.resource)
            .map_err(|error| wrong(format!("cannot be read: {error}")))?;
        let process = processes.into_iter().find(|process| process.id == kept.process_id);
        let process = process.ok_or_else(|| wrong(format!("has no '{}'", kept.process_id)))?;
        if !order(&process).eq(kept.order.iter().map(String::as_str)) {
            return Err(wrong("has its elements in another order".to_owned()));
        }
        Ok(Self {
            key: kept.key,
            version: kept.version,
            tenant: kept.tenant,
            deployment_key: kept.deployment_key,
            resource_name: kept.resource_name,
            checksum: kept.checksum,
            resource: kept.resource,
            process,
        })
    }
}
