//! Requests that await the result of a process instance.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::api::request::RequestId;
use beegate_model::Key;

/// A waiting request and the variables it fetches.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Awaiting {
    /// The request.
    pub request: RequestId,
    /// Names of the variables to return; empty means all.
    pub fetch_variables: Vec<String>,
}

/// All waiting requests, by process instance.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Requests {
    by_process_instance: BTreeMap<Key, Awaiting>,
}

impl Requests {
    /// The request that waits for this process instance.
    pub fn get(&self, process_instance: Key) -> Option<&Awaiting> {
        self.by_process_instance.get(&process_instance)
    }

    /// All waiting requests, with their process instances.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &Awaiting)> {
        self.by_process_instance.iter().map(|(key, awaiting)| (*key, awaiting))
    }

    /// The number of waiting requests.
    pub fn len(&self) -> usize {
        self.by_process_instance.len()
    }

    /// Adds a waiting request.
    pub fn insert(&mut self, process_instance: Key, awaiting: Awaiting) {
        self.by_process_instance.insert(process_instance, awaiting);
    }

    /// Removes a completed request.
    pub fn remove(&mut self, process_instance: Key) {
        self.by_process_instance.remove(&process_instance);
    }
}
