//! HTTP/2 at the frame level: flood protection, and GOAWAY for a library that cannot send it.
//!
//! [`frame_guard`] sits between the socket and the HTTP/2 library and passes each frame header to
//! [`flood`], which enforces rate limits. [`streams`] tracks the open streams of a connection,
//! which [`goaway`] needs to close it gracefully. [`frames`], [`flood`] and [`streams`] are
//! sans-IO. How long a connection may live is decided by its session actor.

pub mod flood;
pub mod frame_guard;
pub mod frames;
pub mod goaway;
pub mod streams;
