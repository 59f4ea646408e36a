//! Client connections below actix-web: from the accepted socket to the state of its requests.

pub(super) mod accept;
pub(super) mod cancellation;
pub(super) mod closing;
pub(super) mod connection;
pub(super) mod framing;
pub(super) mod pipeline;
mod scanner;
pub(super) mod socket;
pub(super) mod upload;
