//! Looks a key up without ever running its creation, for a caller that may no longer start one. The
//! requests carry no command, so no gateway can run it either.

use std::time::Duration;

use tokio::sync::oneshot;

use super::Idempotency;
use super::actor::{Find, Waiter};
use super::mac::RemoteCaller;
use super::relay::RelayRequest;
use crate::ticket::CommandResult;
use beegate_error::GatewayError;
use beegate_routing::idempotency::{Fingerprint, IdempotencyKey};

impl Idempotency {
    pub(super) fn find_for_peer(&self, request: RelayRequest, caller: RemoteCaller) {
        let waiter = Waiter::Remote(Box::new(caller));
        self.shard(&request.key).mailbox.send(Find { request, waiter });
    }

    /// The outcome of an earlier attempt at any gateway of the fleet, for which it waits if that is
    /// still running. `None` if there was none.
    pub async fn find(
        &self,
        key: IdempotencyKey,
        fingerprint: Fingerprint,
        timeout: Duration,
    ) -> Option<CommandResult> {
        let request = RelayRequest { key, fingerprint, command: None };
        let (waiter, response) = oneshot::channel();
        let find = Find { request: request.clone(), waiter: Waiter::Local(waiter) };
        self.shard(&key).mailbox.send(find);
        match tokio::time::timeout(timeout, response).await {
            Ok(Ok(outcome)) => Some(outcome),
            Ok(Err(_dropped)) => {
                let there = self.peers.recall(&request, || self.peers.others()).await?;
                Some(self.peers.fetch(&there, &request, timeout).await)
            }
            Err(_elapsed) => {
                let cause = format!("no response within {} ms", timeout.as_millis());
                Some(Err(GatewayError::Timeout { cause }))
            }
        }
    }
}
