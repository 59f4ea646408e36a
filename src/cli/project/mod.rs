//! The files of a project: finding them, watching them, their release, and what they refer to.

pub mod models;
pub(crate) mod references;
pub(crate) mod releases;
pub mod watch;
