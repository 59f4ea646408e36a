//! The document types that both stores share.

use std::io;

use bytes::Bytes;

use super::metadata::Metadata;

/// Why a document operation failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum StoreError {
    /// No such document, or it expired.
    #[error("no such document")]
    NotFound,
    /// A document with this id exists.
    #[error("a document with this id already exists")]
    Exists,
    /// The document is larger than allowed.
    #[error("the document is larger than documents.max_document_size, {0}")]
    TooLarge(u64),
    /// The total size of all documents would exceed the limit.
    #[error(
        "the store is full: all documents together are limited to documents.max_total_size, {0}"
    )]
    Full(u64),
    /// There is no store.
    #[error(
        "this gateway has no document store: set documents.store to file or in-memory, or leave it \
         at auto and set rest.reads_from, which implies mode cluster, to use the cluster's"
    )]
    None,
    /// The file system failed.
    #[error("the document store failed: {0}")]
    Io(#[from] io::Error),
}

/// The key of a document in a store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct DocumentKey {
    pub(super) tenant: String,
    pub(super) id: String,
}

/// Everything about a document except its content.
#[derive(Clone, Debug)]
pub(super) struct DocumentInfo {
    pub(super) key: DocumentKey,
    /// The content's size in bytes.
    pub(super) size: u64,
    /// The content's SHA-256, in hexadecimal.
    pub(super) hash: String,
    pub(super) metadata: Metadata,
}

/// A document that was found.
#[derive(Debug)]
pub(super) struct Document {
    pub(super) info: DocumentInfo,
    pub(super) content: Content,
}

/// The content of a document.
#[derive(Debug)]
pub(super) enum Content {
    Memory(Bytes),
    /// An open file, positioned at the start of the content.
    File(tokio::fs::File),
}

/// Encodes bytes as hexadecimal.
pub(super) fn hex(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from_digit(u32::from(nibble), 16).unwrap_or('0');
    bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}
