//! The other gateways of the fleet, as far as they keep idempotency keys: those that proved to know
//! `fleet.secret`. Without one each gateway keeps its own.
//!
//! A creation goes to the gateway that keeps its key. When the fleet changed not long ago, another one
//! may have answered it before: then all are asked first.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use super::mac::{Proof, Question};
use super::relay::{Asked, decode_answer};
use crate::fleet::FleetHandle;
use crate::shared::Shared;
use crate::ticket::CommandResult;
use beegate_error::GatewayError;
use beegate_fleet::{FleetView, owners};
use beegate_model::{CommandKind, Millis};
use beegate_net::{Messenger, RequestError};
use beegate_routing::idempotency::IdempotencyKey;
use beegate_wire::Address;

/// Subject of a creation for who keeps its key. In another partition group than the default one it ends with
/// the group, so that a gateway which does not know that carries out nothing.
pub const CREATE: &str = "beegate-create-once";
/// Subject of the question whether somebody knows a key.
pub const RECALL: &str = "beegate-recall";
/// How long the others may take to say whether they know a key: who is that slow is as good as gone.
const RECALL_TIMEOUT: Duration = Duration::from_secs(1);
/// What an answer may take longer than its command, to come from there to here.
const WAY_BACK: Duration = Duration::from_millis(500);

/// See the module. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Peers {
    shared: Shared,
    messenger: Messenger,
    fleet: FleetHandle,
    pub(super) proof: Proof,
}

impl Peers {
    /// The gateways that this door knows.
    #[must_use]
    pub fn new(shared: Shared, messenger: Messenger, fleet: FleetHandle) -> Self {
        let proof = Proof::new(shared.clone(), messenger.endpoint().advertised().clone());
        Self { shared, messenger, fleet, proof }
    }

    /// The subject in the partition group that these keys are of.
    pub fn subject(&self, name: &str) -> String {
        match self.shared.is_default_group() {
            true => name.to_owned(),
            false => format!("{name}:{}", self.shared.group()),
        }
    }

    /// The gateways before ours in the order of those that keep this key; empty if we do.
    #[must_use]
    pub fn before_us(&self, key: &IdempotencyKey) -> Vec<Address> {
        let view = self.fleet.view();
        if view.members.len() < 2 {
            return Vec::new();
        }
        let before = owners(&view, key.bytes()).into_iter().take_while(|keeper| !keeper.own);
        before.filter_map(|keeper| self.address(&keeper.gossip_id.0)).collect()
    }

    /// All others that answer just now and are trusted.
    fn others(&self, view: &FleetView) -> Vec<Address> {
        let others =
            view.members.iter().filter(|one| !one.own && !one.suspect && one.authenticated);
        others.filter_map(|member| self.address(&member.gossip_id.0)).collect()
    }

    fn address(&self, id: &str) -> Option<Address> {
        let view = self.shared.view();
        view.members.iter().find(|member| &*member.id.0 == id)?.address.parse().ok()
    }

    /// Has the gateway there carry out a creation. `None` if it provably did not.
    pub async fn create(
        &self,
        there: &Address,
        asked: &Asked,
        timeout: Duration,
    ) -> Option<CommandResult> {
        let subject = self.subject(CREATE);
        let bytes = self.proof.question(&subject, there, asked.encode(timeout));
        let question = Question::of(&bytes);
        let kind = asked.command.as_ref().map(|command| command.kind);
        let intent = kind.unwrap_or(CommandKind::CreateProcessInstance).intent_name();
        let waits = timeout.saturating_add(WAY_BACK);
        match self.messenger.request(there, &subject, bytes, waits).await {
            Ok(answer) => {
                let proven = self.proof.check_answer(&question, &answer);
                let read = proven.map_err(|why| format!("is not proven: its sender {why}"));
                let read = read.and_then(|()| {
                    decode_answer(&answer, intent).map_err(|error| error.to_string())
                });
                read.unwrap_or_else(|why| {
                    let text = format!("the answer of the gateway at {there} {why}");
                    Some(Err(GatewayError::Internal(text)))
                })
            }
            Err(error @ RequestError::Timeout { .. }) => {
                Some(Err(GatewayError::Timeout { cause: error.to_string() }))
            }
            Err(error @ (RequestError::Closed { .. } | RequestError::Protocol)) => {
                Some(Err(GatewayError::ConnectionClosed { detail: error.to_string() }))
            }
            Err(error) => {
                log::debug!("event=idempotency_keeper_unreachable cause=\"{error}\"");
                None
            }
        }
    }

    /// The first of these gateways that says that it knows the key.
    pub async fn recall(&self, others: Vec<Address>, asked: &Asked) -> Option<Address> {
        let (asked, subject) = (asked.encode(Duration::ZERO), &self.subject(RECALL));
        let mut answers: FuturesUnordered<_> = others
            .into_iter()
            .map(async |there| {
                let bytes = self.proof.question(subject, &there, asked.clone());
                let question = Question::of(&bytes);
                let answer = self.messenger.request(&there, subject, bytes, RECALL_TIMEOUT).await;
                let knows = |answer: bytes::Bytes| {
                    !answer.is_empty() && self.proof.check_answer(&question, &answer).is_ok()
                };
                answer.is_ok_and(knows).then_some(there)
            })
            .collect();
        while let Some(answer) = answers.next().await {
            if answer.is_some() {
                return answer;
            }
        }
        None
    }
}

/// Sees when gateways come and go.
#[derive(Debug)]
pub struct Changes {
    shape: u64,
    members: BTreeSet<Arc<str>>,
    changed: Millis,
}

impl Changes {
    /// A gateway that just started: the keys that it is to keep were kept by others.
    #[must_use]
    pub fn new(now: Millis) -> Self {
        Self { shape: 0, members: BTreeSet::new(), changed: now }
    }

    /// Whom to ask before a key that nobody knows here is new: all others, if the fleet changed within
    /// the time for which keys are remembered.
    pub fn ask(&mut self, peers: &Peers, ttl: Millis, now: Millis) -> Vec<Address> {
        let view = peers.fleet.view();
        if view.shape != self.shape {
            let id = |member: &beegate_fleet::FleetMember| Arc::clone(&member.gossip_id.0);
            let members = view.members.iter().filter(|one| !one.suspect && one.authenticated);
            let members = members.map(id).collect();
            if members != self.members {
                (self.members, self.changed) = (members, now);
            }
            self.shape = view.shape;
        }
        if now - self.changed < ttl { peers.others(&view) } else { Vec::new() }
    }
}
