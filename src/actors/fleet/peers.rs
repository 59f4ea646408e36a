//! Sends the requests of [`subjects`](super::subjects) to the other gateways, and serves theirs.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::client::{CallError, PeerClient, RemoteCaller};
use super::subjects::{BinaryMessage, FleetRequest, FleetSubject, Seal, from_json, to_json};
use super::{FleetHandle, secret, shares_keys};
use crate::shared::Shared;
use beegate_fleet::{AuthenticationFailure, FleetMember, FleetView, SealError, VanishedGateway};
use beegate_jobs::job_timing::PEER_TIMEOUT;
use beegate_model::Millis;
use beegate_net::{Handlers, Message, Messenger, RequestError, Responder};
use beegate_wire::Address;

/// How long a gateway may take to respond to a request in JSON.
const TIMEOUT: Duration = Duration::from_millis(PEER_TIMEOUT.0.unsigned_abs());

/// Why another gateway gave no usable response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PeerError {
    #[error("changes spread only between gateways that have the same fleet.secret")]
    NoSecret,
    #[error("no response: {0}")]
    NoResponse(String),
    #[error("invalid response: {0}")]
    Invalid(String),
    #[error("its release is too old for this request")]
    OlderRelease,
    #[error("its release does not apply this kind of rule")]
    UnknownRule,
    #[error("it has other access rules")]
    OtherRules,
    #[error("it is not authenticated ({0})")]
    Unauthenticated(AuthenticationFailure),
    #[error("it has stopped responding")]
    Vanished,
}

impl From<CallError> for PeerError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Request(RequestError::NoHandler { .. }) => Self::OlderRelease,
            CallError::Request(error) => Self::NoResponse(error.to_string()),
            CallError::Unauthenticated(why, _) => Self::Invalid(format!("its sender {why}")),
            CallError::Unreadable(why) => Self::Invalid(why),
        }
    }
}

/// The name of a gateway, with its response or why that is missing.
pub(crate) type Response<T> = (String, Result<T, PeerError>);

/// The other gateways, for one physical tenant. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Peers {
    shared: Shared,
    fleet: FleetHandle,
    client: PeerClient,
}

impl Peers {
    /// Sends through `messenger` to the members of `fleet`.
    pub fn new(shared: Shared, messenger: Messenger, fleet: FleetHandle) -> Self {
        let client = PeerClient::new(secret(&shared.config().fleet), messenger);
        Self { shared, fleet, client }
    }

    pub fn now(&self) -> Millis {
        self.shared.clock().now()
    }

    pub fn view(&self) -> Arc<FleetView> {
        self.fleet.view()
    }

    /// This gateway's name in the fleet, once it serves clients.
    pub fn own_name(&self) -> Option<String> {
        let view = self.view();
        view.members.iter().find(|one| one.own).map(|own| own.announcement.member_id.clone())
    }

    /// The address at which other gateways reach this one.
    pub fn own_address(&self) -> &Address {
        self.client.own_address()
    }

    /// The other members. An open fleet has unauthenticated ones too.
    pub fn others(&self) -> Vec<FleetMember> {
        self.view().members.iter().filter(|one| !one.own).cloned().collect()
    }

    /// A member's address on the cluster network.
    pub fn address(&self, member: &FleetMember) -> Result<Address, PeerError> {
        let view = self.shared.view();
        let known = view.members.iter().find(|known| known.id == member.gossip_id);
        let address = known.and_then(|known| known.address.parse().ok());
        address.ok_or_else(|| PeerError::NoResponse("it has left".to_owned()))
    }

    /// Sends a request in JSON.
    pub async fn request<R: DeserializeOwned>(
        &self,
        member: &FleetMember,
        request: &FleetRequest<R>,
    ) -> Result<R, PeerError> {
        let to = self.address(member)?;
        let json = request.json.clone();
        let response = self.call(&to, request.name, request.seal, json, TIMEOUT).await?;
        from_json(&response).map_err(PeerError::Invalid)
    }

    /// Sends a request about idempotency keys.
    pub async fn request_keys<Q: BinaryMessage, R: BinaryMessage>(
        &self,
        to: &Address,
        subject: FleetSubject<Q, R>,
        request: &Q,
        timeout: Duration,
    ) -> Result<R, CallError> {
        let sent_at = self.now();
        let bytes = request.encode(sent_at);
        let response = self.call(to, subject.name, subject.seal, bytes, timeout).await?;
        R::decode(&response, sent_at).map_err(CallError::Unreadable)
    }

    /// Asks all other gateways at once. Those that cannot be asked have an entry too: they may have
    /// served clients, or still do.
    pub async fn ask_all<T, F>(&self, ask: impl Fn(FleetMember) -> F) -> Vec<Response<T>>
    where
        F: Future<Output = Result<T, PeerError>>,
    {
        let members = self.others();
        let names = Vec::from_iter(members.iter().map(|one| one.announcement.member_id.clone()));
        let responses = join_all(members.into_iter().map(ask)).await;
        let mut all = Vec::from_iter(names.into_iter().zip(responses));

        let fleet = self.view();
        for peer in &fleet.unauthenticated {
            all.push((peer.member_id.clone(), Err(PeerError::Unauthenticated(peer.reason))));
        }
        for VanishedGateway { member_id, .. } in &fleet.vanished {
            // It may have vanished while it was asked.
            if all.iter().all(|(listed, _)| listed != member_id) {
                all.push((member_id.clone(), Err(PeerError::Vanished)));
            }
        }
        all
    }

    /// Serves the requests in JSON of a subject.
    pub fn serve<Q: DeserializeOwned, R: Serialize>(
        &self,
        handlers: &mut Handlers,
        subject: FleetSubject<Q, R>,
        respond: impl Fn(Q) -> R + Send + Sync + 'static,
    ) {
        let this = self.clone();
        let seal = subject.seal;
        handlers.on(&self.on_wire(subject.name), move |message: Message, responder: Responder| {
            if let Err(why) = this.check(seal, &message) {
                return responder.error(format!("the sender {why}"));
            }
            match from_json(&message.payload) {
                Ok(request) => {
                    let response = respond(request);
                    this.client.caller(&message, responder).reply(to_json(&response));
                }
                Err(error) => responder.error(format!("unreadable request: {error}")),
            }
        });
    }

    /// Serves the requests about idempotency keys of a subject, while this gateway shares its keys.
    /// An unauthenticated request is passed to `refused`, and gets the error for an unknown subject.
    pub fn serve_keys<Q: BinaryMessage, R: BinaryMessage>(
        &self,
        handlers: &mut Handlers,
        subject: FleetSubject<Q, R>,
        refused: fn(&Message, &SealError),
        handle: impl Fn(Q, KeyCaller<R>) + Send + Sync + 'static,
    ) {
        let this = self.clone();
        let seal = subject.seal;
        handlers.on(&self.on_wire(subject.name), move |message: Message, responder: Responder| {
            if !shares_keys(&this.shared.config()) {
                return responder.no_handler(&message.subject);
            }
            if let Err(why) = this.check(seal, &message) {
                refused(&message, &why);
                return responder.no_handler(&message.subject);
            }
            match Q::decode(&message.payload, this.now()) {
                Ok(request) => {
                    let remote = this.client.caller(&message, responder);
                    handle(request, KeyCaller { remote, response: PhantomData });
                }
                Err(error) => responder.error(error),
            }
        });
    }

    async fn call(
        &self,
        to: &Address,
        name: &str,
        seal: Seal,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, CallError> {
        match self.client.call(to, &self.on_wire(name), request, timeout).await {
            Err(CallError::Unauthenticated(_, response)) if !self.needs(seal) => Ok(response),
            result => result,
        }
    }

    fn check(&self, seal: Seal, request: &Message) -> Result<(), SealError> {
        if self.needs(seal) { self.client.check(request) } else { Ok(()) }
    }

    fn needs(&self, seal: Seal) -> bool {
        let fleet = &self.shared.config().fleet;
        let is_open = fleet.secret.is_empty() || fleet.admit_unauthenticated;
        seal == Seal::Always || fleet.cluster_id.is_empty() || !is_open
    }

    /// Other physical tenants than the default one append their name to a subject's.
    fn on_wire(&self, name: &str) -> String {
        match self.shared.is_default_physical_tenant() {
            true => name.to_owned(),
            false => format!("{name}:{}", self.shared.physical_tenant()),
        }
    }
}

/// A gateway that waits for the response to a request about idempotency keys.
pub(crate) struct KeyCaller<R> {
    remote: RemoteCaller,
    response: PhantomData<fn(R)>,
}

impl<R: BinaryMessage> KeyCaller<R> {
    pub fn reply(self, response: &R, now: Millis) {
        self.remote.reply(response.encode(now));
    }

    /// A denial needs no seal, because silence means the same.
    pub fn deny(self) {
        self.remote.responder.reply(Bytes::new());
    }
}
