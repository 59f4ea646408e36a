//! Trusted proxies in front of the frontends, and the client addresses that they report.
//!
//! A connection may begin with a PROXY protocol header (`header`, read by `opening`), and a
//! request may carry addresses that proxies added (`forwarded`). Both count only from the
//! networks in `proxies.trusted`. `header` and `forwarded` do no I/O.

mod forwarded;
mod header;
mod opening;
mod trusted;

pub(crate) use header::is_header;
pub(crate) use opening::{Early, Opening, Refused, expect_no_header, open, read_more};
pub use trusted::Proxies;
