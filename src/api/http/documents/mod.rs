//! The gateway's own document store and its endpoints, `/v2/documents` (rest-v2 §5.7).
//!
//! Invariants: only the in-memory store buffers a whole document; no file operation blocks an
//! arbiter; client input never becomes part of a file path.

mod document;
mod failure;
mod files;
pub(super) mod handler;
mod memory;
pub(super) mod metadata;
mod space;
pub(super) mod store;
mod tenants;
#[cfg(test)]
mod tests;
mod upload;
