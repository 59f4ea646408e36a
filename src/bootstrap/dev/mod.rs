//! The embedded broker in the life of the process, and what `beegate dev` adds to serving.

#[cfg_attr(not(feature = "broker"), path = "not_embedded.rs")]
pub(super) mod embedded;
#[cfg(feature = "broker")]
mod member;
#[cfg(feature = "broker")]
mod project;
#[cfg(feature = "broker")]
mod seed;
