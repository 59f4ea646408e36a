//! Tells builds of one version apart. Only the binary knows its commit, so that a commit rebuilds
//! no other crate.

use std::sync::OnceLock;

static BUILD: OnceLock<String> = OnceLock::new();

/// Sets the build from the text of `--version`. Only the first call has an effect.
pub fn set(version_text: &str) {
    BUILD.get_or_init(|| version_text.trim_end_matches(')').replace(" (", "+"));
}

/// The version, with `+` and the commit if that is known.
pub fn get() -> &'static str {
    BUILD.get().map_or(env!("CARGO_PKG_VERSION"), String::as_str)
}
