//! A cache of encodings, so that a loop that maps an order to each of its lines encodes it once.
//!
//! It refers only to bytes that the state has anyway, so it needs no memory limit.

use std::any::Any;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use hashlink::LruCache;

use crate::state::Variables;
use beegate_feel::Value;

/// Maximum number of values. Each transaction ends by checking all of them.
const MAX_VALUES: usize = 16;

/// A list or a context. The reference keeps other values from getting its address.
type Identity = Weak<dyn Any + Send + Sync>;

/// The state's copies of the long lists and contexts that expressions have returned most recently.
#[derive(Debug)]
pub struct EncodedValues {
    by_address: LruCache<usize, (Identity, Bytes)>,
}

impl Default for EncodedValues {
    fn default() -> Self {
        Self { by_address: LruCache::new(MAX_VALUES) }
    }
}

impl EncodedValues {
    /// The encoding of a value, if it is cached.
    pub fn get(&mut self, value: &Value) -> Option<Bytes> {
        let (_, encoded) = self.by_address.get(&identity(value)?.as_ptr().addr())?;
        Some(encoded.clone())
    }

    /// Remembers the state's copy of a value.
    pub fn insert(&mut self, value: &Value, stored: &Bytes) {
        if let Some(identity) = identity(value) {
            self.by_address.insert(identity.as_ptr().addr(), (identity, stored.clone()));
        }
    }

    /// Forgets the values that are gone, and the copies that no variable has any more.
    pub fn trim(&mut self, variables: &Variables) {
        self.by_address.retain(|_, (identity, encoded)| {
            let stored = variables.shared(encoded).map(|stored| stored.as_ptr());
            identity.strong_count() > 0 && stored == Some(encoded.as_ptr())
        });
    }
}

fn identity(value: &Value) -> Option<Identity> {
    match value {
        Value::List(items) => Some(Arc::downgrade(items) as _),
        Value::Context(entries) => Some(Arc::downgrade(entries) as _),
        _ => None,
    }
}
