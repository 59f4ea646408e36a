//! The files of a project: finding them, watching them, and what they refer to.

pub mod models;
pub(crate) mod references;
pub mod watch;
