//! The exchange of the cluster configuration with brokers.
//!
//! The gateway never sends its merged configuration, which lacks the fields it does not know. It
//! sends empty requests and responses, and relays changes in the bytes that arrived.

use std::time::Duration;

use actix::{Context, Handler};
use bytes::Bytes;
use rand::seq::IteratorRandom as _;

use super::actor::Topology;
use crate::runtime::mailbox::Mail;
use beegate_net::{Message, RequestError, Responder};
use beegate_runtime::{random, task};
use beegate_wire::Address;
use beegate_wire::configuration::{ConfigurationError, GOSSIP_SUBJECT, SYNC_SUBJECT};

/// The brokers' own timeout for this request.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// Brokers that a change is relayed to, as a JVM gateway does.
const FANOUT: usize = 2;

/// A member sent its configuration: a sync request with a responder, or a change without one.
#[derive(Debug)]
pub(super) struct Configuration {
    pub message: Message,
    pub responder: Option<Responder>,
}

/// The result of our request for the configuration.
#[derive(Debug)]
struct SyncResponse {
    from: Address,
    from_leader: bool,
    result: Result<Bytes, RequestError>,
}

impl Topology {
    /// Requests the configuration from a broker, if a request is due.
    pub(super) fn request_configuration(&mut self) {
        let (now, view) = (self.now(), self.parts.shared.view());
        let Some((broker, from_leader)) = self.sync.begin(now, &view) else { return };
        let Ok(from) = broker.internal_address.parse::<Address>() else {
            return self.sync.end(now, false, false);
        };
        let (messenger, mailbox) = (self.parts.messenger.clone(), self.parts.mailbox.clone());
        task::spawn_local(async move {
            let result =
                messenger.request_fresh(&from, SYNC_SUBJECT, Bytes::new(), SYNC_TIMEOUT).await;
            mailbox.send(SyncResponse { from, from_leader, result });
        });
    }

    fn learn_configuration(
        &mut self,
        from: &Address,
        payload: &[u8],
        context: &mut Context<Self>,
    ) -> Result<(), ConfigurationError> {
        let changed = self.directory.learn_configuration(payload).inspect_err(|error| {
            log::warn!("event=configuration_refused from={from} cause=\"{error}\"");
        })?;
        // The groups come first: the gateway is ready as soon as the default group is published.
        self.configure_groups(payload);
        if changed {
            self.parts.configuration.store(self.directory.configuration().cloned());
            self.publish(context);
        }
        Ok(())
    }

    /// Relays a change, which would otherwise end here and reach the brokers only with their next
    /// sync. It goes to brokers only, who relay nothing they already have, so it cannot circulate.
    fn relay(&self, change: &Message) {
        let view = self.parts.shared.view();
        let brokers = view.brokers.iter().filter_map(|one| one.internal_address.parse().ok());
        let others = brokers.filter(|address: &Address| *address != change.sender);
        for to in others.sample(&mut random::rng(), FANOUT) {
            let payload = change.payload.clone();
            if let Err(error) = self.parts.messenger.send(&to, GOSSIP_SUBJECT, payload) {
                log::debug!("event=configuration_not_relayed to={to} cause=\"{error}\"");
            }
        }
    }
}

impl Handler<Mail<Configuration>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<Configuration>, context: &mut Self::Context) {
        let Configuration { message, responder } = mail.open();
        match (self.learn_configuration(&message.sender, &message.payload, context), responder) {
            (Ok(()), Some(responder)) => responder.reply(Bytes::new()),
            (Ok(()), None) => self.relay(&message),
            (Err(error), Some(responder)) => responder.error(error.to_string()),
            (Err(_), None) => {}
        }
    }
}

impl Handler<Mail<SyncResponse>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<SyncResponse>, context: &mut Self::Context) {
        let SyncResponse { from, from_leader, result } = mail.open();
        let awaited = self.awaits_configuration();
        let unsupported = matches!(result, Err(RequestError::NoHandler { .. }));
        match result {
            // An unreadable configuration has been logged, and the request is repeated.
            Ok(payload) => _ = self.learn_configuration(&from, &payload, context),
            Err(error) => {
                log::debug!("event=configuration_request_failed to={from} cause=\"{error}\"");
            }
        }
        let configured = self.directory.configuration().is_some();
        self.sync.end(self.now(), configured, unsupported && from_leader);
        if awaited && self.sync.is_absent() {
            self.publish(context);
        }
        self.arm(context);
    }
}
