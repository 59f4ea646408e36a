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
use beegate_gossip::SyncReply;
use beegate_model::{BrokerId, Significance, event};
use beegate_net::{Message, RequestError, Responder};
use beegate_runtime::{random, task};
use beegate_wire::Address;
use beegate_wire::configuration::{
    ConfigurationError, GOSSIP_SUBJECT, SYNC_SUBJECT, decode_groups,
};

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
    broker: BrokerId,
    result: Result<Bytes, RequestError>,
}

impl Topology {
    /// Requests the configuration from a broker, if a request is due.
    pub(super) fn request_configuration(&mut self) {
        let Some((broker, from)) = self.directory.begin_sync(self.now()) else { return };
        let messenger = self.parts.messenger.clone();
        let mailbox = self.parts.mailbox.clone();
        task::spawn_local(async move {
            let result =
                messenger.request_fresh(&from, SYNC_SUBJECT, Bytes::new(), SYNC_TIMEOUT).await;
            mailbox.send(SyncResponse { from, broker, result });
        });
    }

    /// Publishes what a received configuration has changed.
    fn follow_configuration(&mut self, context: &mut Context<Self>) {
        if self.directory.version() == self.published {
            return self.arm(context);
        }
        self.parts.configuration.store(self.directory.configuration().cloned());
        if let Some(configuration) = self.directory.configuration() {
            self.physical_tenants.configure(self.now(), configuration);
        }
        // The physical tenants come first: the gateway is ready as soon as the default physical
        // tenant is published.
        self.publish_physical_tenants();
        self.retain_physical_tenants();
        self.publish(context);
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
                event!(Debug, "configuration_not_relayed", to, cause = quoted(error));
            }
        }
    }
}

/// Logs a configuration that could not be used, or only for the default physical tenant.
fn log_refusal(from: &Address, payload: &[u8], result: &Result<(), ConfigurationError>) {
    if let Err(error) = result {
        event!(Warn as Significance::Ignored, "configuration_refused", from, cause = quoted(error));
    } else if let Err(error) = decode_groups(payload) {
        event!(Warn, "group_configuration_refused", cause = quoted(error));
    }
}

impl Handler<Mail<Configuration>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<Configuration>, context: &mut Self::Context) {
        let Configuration { message, responder } = mail.open();
        let learnt = self.directory.learn_configuration(self.now(), &message.payload).map(drop);
        log_refusal(&message.sender, &message.payload, &learnt);
        self.follow_configuration(context);
        match (learnt, responder) {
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
        let SyncResponse { from, broker, result } = mail.open();
        let reply = match &result {
            Ok(payload) => SyncReply::Payload(payload),
            Err(RequestError::NoHandler { .. }) => SyncReply::Unsupported,
            Err(error) => {
                event!(Debug, "configuration_request_failed", to = from, cause = quoted(error));
                SyncReply::Failed
            }
        };
        let learnt = self.directory.end_sync(self.now(), broker, reply);
        log_refusal(&from, &result.unwrap_or_default(), &learnt);
        self.follow_configuration(context);
    }
}
