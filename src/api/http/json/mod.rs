//! Request body parsing and response body writing, both without a value tree.

pub(super) mod cursor;
pub(super) mod items;
pub(super) mod read;
pub(super) mod schema;
pub(super) mod types;
pub(super) mod unknown;
pub(super) mod unreadable;
mod write;

pub(super) use cursor::Unreadable;
pub(super) use read::{FromJson, Variables, document, for_each_field, request};
pub(super) use unknown::{Unknown, UnknownField};
pub(super) use write::{Array, Fields, Object, Style, object, plain_object};
