//! The identity of a client connection.

use std::net::SocketAddr;

use beegate_model::{Frontend, Principal};

/// What a frontend knows about a client when its connection opens.
#[derive(Clone, Debug)]
pub struct SessionInfo {
    /// The frontend that accepted it.
    pub frontend: Frontend,
    /// The client's address.
    pub peer: Option<SocketAddr>,
    /// The identity in the client's certificate.
    pub principal: Option<Principal>,
}
