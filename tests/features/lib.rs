//! Lets `cargo test` reuse everything that `cargo run` has compiled.
//!
//! Cargo compiles a crate and all its dependents again when its features differ. It gives each
//! crate the features that any default member asks for, so this member asks for those of the tests.
//! `cargo xtask checks` reports one that is missing.
//!
//! `cargo install` and `--package beegate` leave this member out, and so get no test features.
