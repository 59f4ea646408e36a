//! Reading a request's headers and body, before an endpoint sees them.

pub(super) mod body;
pub(super) mod charset;
pub(super) mod media;
pub(super) mod multipart;
pub(super) mod user_agent;
