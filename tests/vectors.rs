//! Tests the codecs against golden bytes, recorded from real traffic or produced by the JVM
//! classes.
//!
//! There is one module per area. The bytes are in `tests/vectors/<area>/`.

#[path = "vectors/cluster/mod.rs"]
mod cluster;
#[path = "vectors/command/mod.rs"]
mod command;
#[path = "vectors/forward_compatibility.rs"]
mod forward_compatibility;
#[path = "vectors/support.rs"]
mod support;
