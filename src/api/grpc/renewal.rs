//! Continues a job stream with its caller's next token, for a library that never reopens one.
//!
//! Between the two tokens the call stays open, but gets no jobs. The new token is authenticated and
//! the request is checked as for a new stream. The Node SDK has a separate channel for streams, so
//! the token may come over another connection from the same address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::rpcs::Input;
use crate::call::{self, Caller, Guard};
use beegate_actors::gateway::{Gateway, JobDeliveries, SessionHandle};
use beegate_config::Compatibility;
use beegate_model::{DEFAULT_GROUP, event};

/// How long a stream waits for a token. An idle worker of the Node SDK calls every 30 s.
const TOKEN_WAIT: Duration = Duration::from_secs(120);

/// Whose tokens may continue a stream.
#[derive(PartialEq, Eq, Hash)]
pub struct Owner {
    caller: String,
    address: Option<IpAddr>,
}

impl Owner {
    /// `None` for an anonymous caller.
    pub fn of(caller: &Caller, address: Option<IpAddr>) -> Option<Self> {
        Some(Self { caller: caller.id()?, address })
    }
}

/// Receives the `authorization` headers of an owner's later calls.
type Tokens = watch::Receiver<Vec<u8>>;

/// The owners that have such a stream.
#[derive(Default)]
pub struct Renewals(Mutex<HashMap<Owner, watch::Sender<Vec<u8>>>>);

impl Renewals {
    pub fn subscribe(&self, owner: Owner) -> Tokens {
        let mut owners = self.0.lock();
        owners.retain(|_, tokens| !tokens.is_closed());
        owners.entry(owner).or_default().subscribe()
    }

    /// Passes the header of an authenticated call to its owner's streams.
    pub fn offer(&self, owner: &Owner, authorization: &[u8]) {
        if let Some(tokens) = self.0.lock().get(owner).filter(|tokens| !tokens.is_closed()) {
            tokens.send_modify(|latest| authorization.clone_into(latest));
        }
    }
}

/// What is needed to open a stream again.
pub struct Renewal {
    pub tokens: Tokens,
    pub guard: Guard,
    pub shutdown: CancellationToken,
    pub rpc: &'static str,
    pub message: Bytes,
    pub gateway: Gateway,
    pub session: SessionHandle,
    pub compatibility: Compatibility,
}

impl Renewal {
    /// Opens the stream with its owner's next valid token; `None` if none comes in time.
    pub async fn reopen(&mut self) -> Result<Option<JobDeliveries>, Status> {
        let shutdown = self.shutdown.clone();
        let next = tokio::time::timeout(TOKEN_WAIT, self.next_caller());
        let Some(Ok(Some(caller))) = shutdown.run_until_cancelled(next).await else {
            return Ok(None);
        };
        let Self { rpc, compatibility, .. } = *self;
        let input = Input {
            rpc,
            message: self.message.clone(),
            caller: &caller,
            gateway: &self.gateway,
            compatibility,
        };
        let session = self.session.clone().with_expiry(caller.expires());
        Ok(Some(call::stream(input.stream()?, true, &caller, session)))
    }

    async fn next_caller(&mut self) -> Option<Arc<Caller>> {
        let tenant = Some(&self.gateway).filter(|gateway| &**gateway.group() != DEFAULT_GROUP);
        loop {
            self.tokens.changed().await.ok()?;
            let header = self.tokens.borrow_and_update().clone();
            let caller =
                self.guard.caller(Some(&header), None, self.session.client(), tenant, true);
            match caller.await {
                Ok(caller) => return Some(caller),
                Err(refusal) => {
                    event!(Debug, "stream_not_renewed", cause = escaped(refusal.grpc_message()))
                }
            }
        }
    }
}
