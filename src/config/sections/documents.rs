//! `[documents]`: the document store.

use serde::{Deserialize, Serialize};

use crate::value;

/// `[documents]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Documents {
    pub store: DocumentStore,
    pub directory: String,
    #[serde(with = "value::size")]
    pub max_document_size: usize,
    #[serde(with = "value::size")]
    pub max_total_size: usize,
}

/// Where documents are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum DocumentStore {
    /// In the cluster's store if `rest.reads_from` names a cluster, otherwise with the embedded
    /// broker's data, or nowhere.
    Auto,
    /// In memory, until the process exits.
    InMemory,
    /// As files in a directory.
    File,
    /// Nowhere: documents are rejected.
    None,
}
