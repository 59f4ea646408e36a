//! The JVM gateway's settings: their names, files and syntax.

pub(crate) mod aliases;
pub(crate) mod files;
pub(crate) mod names;
pub(crate) mod security;
pub(crate) mod spelling;
pub(crate) mod spring;
pub(crate) mod yaml;
