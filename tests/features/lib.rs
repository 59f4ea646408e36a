//! Gives each dependency the same features, whichever crates of the workspace are selected.
//!
//! Cargo compiles a crate and all its dependents again when its features differ. It gives each
//! crate the features that any selected crate asks for, so this one asks for those of the whole
//! workspace. It is a default member, a dependency of `xtask`, and a dev-dependency of every other
//! crate. `cargo xtask checks` reports a feature that is missing.
//!
//! `cargo install` and `cargo build --package beegate` leave it out, and so get no test features.
