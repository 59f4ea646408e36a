//! Continues a job stream with its caller's next token, for a library that may not reopen one.
//!
//! Between the two tokens the call stays open, but gets no jobs. The new token is authenticated and
//! the request is checked as for a new stream. The Node SDK has a separate channel for streams, so
//! the token may come over another connection from the same address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::rpcs::Input;
use super::status::status;
use crate::call::{self, Caller, Guard, JobAccess};
use beegate_actors::gateway::{CallScope, Gateway, JobDeliveries, SessionHandle};
use beegate_config::Compatibility;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, event};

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
    /// Replaces the `expired` stream when its owner sends a valid token; `None` at shutdown. Until
    /// then, that stream counts against its quotas and `limits.job_streams`.
    pub async fn reopen(
        &mut self,
        expired: &mut JobDeliveries,
    ) -> Result<Option<(JobDeliveries, Box<JobAccess>)>, Status> {
        // It gets no jobs, so it must not hide that their type has no worker.
        expired.unlist();
        let permit = self.session.count_paused_stream();
        let Some(caller) = self.next_caller().await else { return Ok(None) };
        drop(permit);
        let Self { rpc, compatibility, .. } = *self;
        let input = Input {
            rpc,
            message: self.message.clone(),
            caller: &caller,
            gateway: &self.gateway,
            compatibility,
        };
        let scope = CallScope { expires: caller.expires(), ..self.session.scope().clone() };
        // The client has made no new call, and a refusal would end its stream for good.
        let session = self.session.for_call(scope).without_quotas();
        let bytes = self.message.len();
        let until = Some(&self.shutdown);
        let opened =
            call::stream(input.stream()?, bytes, true, &caller, &self.gateway, session, until);
        let (mut renewed, access) = opened.map_err(|error| status(&error, compatibility))?;
        renewed.inherit_quota(expired);
        Ok(Some((renewed, access)))
    }

    async fn next_caller(&mut self) -> Option<Arc<Caller>> {
        let tenant = Some(&self.gateway)
            .filter(|gateway| &**gateway.physical_tenant() != DEFAULT_PHYSICAL_TENANT);
        loop {
            let header = next_token(&mut self.tokens, &self.shutdown).await?;
            let caller =
                self.guard.caller(Some(&header), None, self.session.client(), tenant, true);
            match self.shutdown.run_until_cancelled(caller).await? {
                Ok(caller) => return Some(caller),
                Err(refusal) => {
                    event!(Debug, "stream_not_renewed", cause = escaped(refusal.grpc_message()))
                }
            }
        }
    }
}

/// Waits without a time limit, because a load balancer may send the owner's calls elsewhere.
async fn next_token(tokens: &mut Tokens, shutdown: &CancellationToken) -> Option<Vec<u8>> {
    shutdown.run_until_cancelled(tokens.changed()).await?.ok()?;
    Some(tokens.borrow_and_update().clone())
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_token_or_a_shutdown_ends_the_wait() {
        let owner = || Owner { caller: "worker".to_owned(), address: None };
        let renewals = Renewals::default();
        let shutdown = CancellationToken::new();
        let mut tokens = renewals.subscribe(owner());
        {
            let mut next = pin!(next_token(&mut tokens, &shutdown));
            assert!(tokio::time::timeout(Duration::from_hours(24), &mut next).await.is_err());
            renewals.offer(&owner(), b"Bearer new");
            assert_eq!(next.await.unwrap(), b"Bearer new");
        }
        shutdown.cancel();
        assert_eq!(next_token(&mut tokens, &shutdown).await, None);
    }
}
