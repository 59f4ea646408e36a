//! HTTP/2 at the frame level: flood protection, a bound on unsent responses, a correction of
//! clients' GOAWAY frames, and a close without a reset.
//!
//! [`frame_guard`] sits between the socket and the HTTP/2 library and passes each frame header to
//! [`flood`], which enforces rate limits. [`frames`] and [`flood`] are sans-IO. How long a
//! connection may live is decided by its session actor.

pub(crate) mod close_wait;
pub mod flood;
pub mod frame_guard;
pub mod frames;
pub(crate) mod goaway;
pub mod unsent;
