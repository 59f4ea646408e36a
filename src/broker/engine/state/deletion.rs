//! Pending deletions of process definitions.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::api::request::RequestId;
use beegate_model::{Key, PartitionId};

/// A pending deletion of a process definition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Deletion {
    /// Its key.
    pub key: Key,
    /// The definition.
    pub definition: Key,
    /// The request to respond to.
    pub request: RequestId,
    /// The record for the response.
    pub value: Bytes,
    /// The partitions that have not reported yet.
    pub awaited: BTreeSet<PartitionId>,
}
