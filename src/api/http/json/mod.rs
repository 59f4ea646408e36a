//! Request body parsing and response body writing, both without a value tree.

mod cursor;
mod read;
mod write;

pub(super) use cursor::{Cursor, Unreadable};
pub(super) use read::{FromJson, Variables, document, for_each_field, request};
pub(super) use write::{Array, Members, Object, Style, object};
