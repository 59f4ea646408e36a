//! Registers and unregisters job streams at the brokers.

use std::time::Duration;

use bytes::Bytes;
use uuid::Uuid;

use super::actor::{Effects, Ended, JobStreamActor, Peer, Readiness};
use super::messages::{ADD, REMOVE, REMOVE_ALL, encoded};
use beegate_model::{BrokerId, MemberId, Millis, event};
use beegate_net::RequestError;
use beegate_routing::versions;
use beegate_runtime::task;
use beegate_wire::Address;
use beegate_wire::address::InvalidAddress;
use beegate_wire::record::{JobStreamMetadata, with_properties};
use beegate_wire::sbe::Message as _;
use beegate_wire::sbe::stream::{AddStreamRequest, AddStreamResponse, RemoveStreamRequest};

/// The timeout of a request to a broker (cluster-protocol §8.1).
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for removing the streams of an earlier gateway with our member id. Brokers need not
/// respond to this message.
const CLEAN_TIMEOUT: Duration = Duration::from_millis(500);

/// How often to check whether a new broker has discovered us, and when to assume that it has
/// through gossip.
const CHECK_INTERVAL: Millis = Millis(250);
const DISCOVERY_TIMEOUT: Millis = Millis(2_000);

impl JobStreamActor {
    /// Handles a new broker. Until it has discovered us, it rejects our requests and logs them.
    pub(super) fn broker_added(&mut self, broker: BrokerId) -> Effects {
        if self.has_discovered_us(broker) {
            return self.join(broker);
        }
        let now = self.now();
        self.undiscovered.insert(broker, now + DISCOVERY_TIMEOUT);
        self.next_check = now + CHECK_INTERVAL;
        Vec::new()
    }

    /// Whether the broker has contacted us, and so has us in its member list.
    fn has_discovered_us(&self, broker: BrokerId) -> bool {
        let view = self.parts.shared.view();
        let id = broker.to_string();
        let member = view.members.iter().find(|member| member.id.as_str() == id);
        member.is_none_or(|member| member.last_seen > Millis(0))
    }

    /// Joins the brokers that have discovered us since the last check.
    pub(super) fn join_discovered(&mut self, now: Millis) -> Effects {
        if self.undiscovered.is_empty() || now < self.next_check {
            return Vec::new();
        }
        self.next_check = now + CHECK_INTERVAL;
        let waiting = self.undiscovered.iter();
        let known =
            waiting.filter(|(broker, until)| **until <= now || self.has_discovered_us(**broker));
        let known: Vec<BrokerId> = known.map(|(broker, _)| *broker).collect();
        let mut out = Vec::new();
        for broker in known {
            self.undiscovered.remove(&broker);
            out.extend(self.join(broker));
        }
        out
    }

    fn join(&mut self, broker: BrokerId) -> Effects {
        let view = self.parts.shared.view();
        let peer = view.broker(broker).map(|known| {
            let address = known.internal_address.parse::<Address>()?;
            Ok::<_, InvalidAddress>(Peer { address, release: known.release() })
        });
        let mut out = Vec::new();
        match peer {
            Some(Ok(peer)) => {
                let member = MemberId::new(broker.to_string());
                self.brokers.insert(member.clone(), peer);
                // It may be a new process with a known id.
                self.streams.broker_left(&member);
                self.notify_followers(&member, None);
                self.streams.broker_joined(member, &mut out);
            }
            Some(Err(error)) => {
                event!(Warn, "broker_without_streams", broker, cause = quoted(error));
            }
            None => {}
        }
        out
    }

    pub(super) fn leave(&mut self, broker: BrokerId) {
        let member = MemberId::new(broker.to_string());
        self.undiscovered.remove(&broker);
        self.brokers.remove(&member);
        self.streams.broker_left(&member);
        self.notify_followers(&member, None);
    }

    pub(super) fn notify_followers(&self, broker: &MemberId, ready: Option<&Peer>) {
        for follower in &self.parts.followers {
            follower.send(Readiness(broker.clone(), ready.cloned()));
        }
    }

    /// Only the first actor removes a broker's old streams, because that removes those of all
    /// actors.
    pub(super) fn follow(&mut self, Readiness(broker, ready): Readiness) -> Effects {
        let mut out = Vec::new();
        self.brokers.remove(&broker);
        self.streams.broker_left(&broker);
        if let Some(peer) = ready {
            self.brokers.insert(broker.clone(), peer);
            self.streams.clean_broker_joined(&broker, &mut out);
        }
        out
    }

    pub(super) fn clean(&self, broker: MemberId) {
        // Only a configured member id can be an earlier gateway's; other ids are random.
        if self.parts.shared.config().cluster.member_id.is_empty() {
            return self.parts.mailbox.send(Ended::Cleaned(broker));
        }
        self.request(&broker.clone(), REMOVE_ALL, Bytes::new(), CLEAN_TIMEOUT, move |_| {
            Ended::Cleaned(broker)
        });
    }

    pub(super) fn add(&self, stream: Uuid, broker: MemberId) {
        let Some(shape) = self.streams.params(stream) else { return };
        let metadata = JobStreamMetadata {
            worker: shape.worker.clone(),
            timeout: shape.timeout_ms,
            variables: shape.fetch_variables.clone(),
            tenant_ids: shape.tenant_ids.clone(),
        };
        let Some(peer) = self.brokers.get(&broker) else { return };
        // In a rolling upgrade, a follower may be older than all leaders.
        let version = Some(peer.release.patch(0));
        if versions::check(&shape.authorization, shape.requirement, version).is_err() {
            return self.parts.mailbox.send(Ended::Added(stream, broker, false));
        }
        let metadata = match metadata.for_release(&shape.authorization, peer.release) {
            Ok(metadata) => with_properties(&metadata, &shape.extra_properties).expect("a record"),
            Err(error) => return event!(Error, "stream_not_told", cause = quoted(error)),
        };
        let request = AddStreamRequest {
            id: stream,
            stream_type: Bytes::copy_from_slice(shape.job_type.as_bytes()),
            metadata,
        };
        self.request(&broker.clone(), ADD, encoded(&request), REQUEST_TIMEOUT, move |result| {
            let success = match &result {
                Ok(reply) => reply.is_empty() || AddStreamResponse::decode(reply).is_ok(),
                Err(_) => false,
            };
            if !success {
                event!(Debug, "stream_not_added", stream, broker);
            }
            Ended::Added(stream, broker, success)
        });
    }

    /// Ends a stream that the cluster has turned out to be too old for.
    pub(super) fn end_if_unsupported(&mut self, stream: Uuid, out: &mut Effects) {
        let Some(shape) = self.streams.params(stream) else { return };
        let version = self.parts.shared.view().version();
        let Err(error) = versions::check(&shape.authorization, shape.requirement, version) else {
            return;
        };
        for id in self.streams.clients_of(stream) {
            if let Some(client) = self.clients.remove(&id) {
                client.caller.fail(error.clone());
            }
            self.close(id, out);
        }
    }

    pub(super) fn remove(&self, stream: Uuid, broker: MemberId) {
        let request = encoded(&RemoveStreamRequest { id: stream });
        self.request(&broker.clone(), REMOVE, request, REQUEST_TIMEOUT, move |result| {
            // Any response is final, but a timeout is not (cluster-protocol §8.3).
            let done = match result {
                Ok(_) => true,
                Err(error) => matches!(
                    error,
                    RequestError::Remote(_)
                        | RequestError::Protocol
                        | RequestError::NoHandler { .. }
                        | RequestError::TooLarge(_)
                ),
            };
            Ended::Removed(stream, broker, done)
        });
    }

    /// Sends a request and delivers its outcome to the mailbox. Runs on this actor's thread.
    fn request(
        &self,
        broker: &MemberId,
        subject: &'static str,
        payload: Bytes,
        timeout: Duration,
        ended: impl FnOnce(Result<Bytes, RequestError>) -> Ended + 'static,
    ) {
        let Some(Peer { address, release }) = self.brokers.get(broker).cloned() else { return };
        let subject = versions::subject(self.parts.shared.physical_tenant(), subject, release);
        let messenger = self.parts.messenger.clone();
        let mailbox = self.parts.mailbox.clone();
        self.parts.mailbox.cell().sent();
        task::spawn_local(async move {
            let result = messenger.request(&address, &subject, payload, timeout).await;
            mailbox.send(ended(result));
        });
    }

    pub(super) fn send_to_all(&self, subject: &str, payload: &Bytes) {
        let physical_tenant = self.parts.shared.physical_tenant();
        for (broker, Peer { address, release }) in &self.brokers {
            let subject = &versions::subject(physical_tenant, subject, *release);
            if let Err(error) = self.parts.messenger.send(address, subject, payload.clone()) {
                event!(Debug, "broker_not_told", subject, broker, cause = quoted(error));
            }
        }
    }
}
