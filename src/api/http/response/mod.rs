//! Responses that are neither an endpoint's plain JSON nor a `Problem`.

pub(super) mod evictable;
pub(super) mod fallback;
pub(super) mod jobs_body;
pub(super) mod members;
pub(super) mod metered;
pub(super) mod rejection;
pub(super) mod repetition;
pub(super) mod unauthenticated;
