//! A client, as its frontend introduces it.

use std::net::SocketAddr;

use beegate_model::{Frontend, Principal};

/// What is known of a client when its connection opens.
#[derive(Clone, Debug)]
pub struct SessionInfo {
    /// Which frontend accepted it.
    pub frontend: Frontend,
    /// The client's address.
    pub peer: Option<SocketAddr>,
    /// Who the client proved to be with a certificate.
    pub principal: Option<Principal>,
}
