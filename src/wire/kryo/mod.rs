//! The part of the Kryo 5 object format that cluster messages use.
//!
//! Below [`super::swim`] and [`super::events`]: primitives, class ids, chunked fields. The class
//! numbers are those every broker registers (cluster-protocol §2.2); on the wire each is 2 higher,
//! 0 is null.

mod basic;
pub mod class;
mod reader;
mod writer;

pub use basic::Basic;
pub use reader::{Collection, Reader};
pub use writer::Writer;
