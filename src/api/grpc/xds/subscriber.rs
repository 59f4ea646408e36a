//! The state of one client's state-of-the-world stream: its subscriptions, the responses sent, and
//! its acknowledgements.
//!
//! For each type, the client names resources and the server responds with all of them, a version
//! and a nonce. The client repeats its request with that nonce and either accepts the version (ACK)
//! or gives an error (NACK). A request with an older nonce is stale and is ignored. This module is
//! sans-IO: it turns requests and endpoints into responses.

use std::collections::BTreeSet;

use sha2::{Digest as _, Sha256};

use super::messages::resource;
use super::resource::{Name, ResourceType};
use super::targets::Endpoint;
use beegate_proto::xds::envoy::config::core::v3::{ControlPlane, Node};
use beegate_proto::xds::envoy::service::discovery::v3::{DiscoveryRequest, DiscoveryResponse};

/// Maximum number of subscribed names per type. A client needs one for each target that it dials.
const NAMES_MAX: usize = 64;
/// Maximum length of a name, in bytes.
const NAME_MAX: usize = 512;
/// Client-supplied strings are truncated to this many characters.
const TEXT_MAX: usize = 200;
/// The wildcard name for all resources of a type.
const ALL: &str = "*";
/// The metadata key for the rack of a client without a locality.
const RACK: &str = "rack";

/// An error that ends the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The request has too many names.
    #[error("a request names {0} resources; {NAMES_MAX} are allowed per type")]
    Names(usize),
    /// A name is too long.
    #[error("a resource name has {0} bytes; {NAME_MAX} are allowed")]
    Name(usize),
}

/// A version that the client rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nack {
    /// The resource type.
    pub kind: ResourceType,
    /// The rejected version.
    pub version: String,
    /// The client's error message, possibly truncated.
    pub reason: String,
}

/// The result of handling a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// The response to send.
    pub response: Option<DiscoveryResponse>,
    /// The rejection that the request reported.
    pub nack: Option<Nack>,
}

/// Values that all streams share.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The fleet name that clients request.
    pub fleet: String,
    /// The name of this gateway, for the client's logs.
    pub gateway: String,
}

#[derive(Clone, Debug)]
struct Sent {
    nonce: String,
    version: String,
    acked_or_nacked: bool,
}

#[derive(Clone, Debug, Default)]
struct Subscription {
    names: BTreeSet<String>,
    all: bool,
    /// Whether the client has ever sent names. Only until then is an empty request a wildcard.
    named: bool,
    sent: Option<Sent>,
}

/// The state of one client's stream.
#[derive(Clone, Debug)]
pub struct Subscriber {
    identity: Identity,
    node: String,
    rack: Option<String>,
    introduced: bool,
    subscriptions: [Subscription; ResourceType::ALL.len()],
    nonces: u64,
}

fn short(text: &str) -> String {
    text.chars().take(TEXT_MAX).collect()
}

impl Subscriber {
    /// Creates the state of a new stream.
    pub fn new(identity: Identity) -> Self {
        let node = String::new();
        let rack = None;
        let introduced = false;
        Self { identity, node, rack, introduced, subscriptions: Default::default(), nonces: 0 }
    }

    /// The client's node id.
    pub fn node(&self) -> &str {
        &self.node
    }

    /// The client's rack.
    pub fn rack(&self) -> Option<&str> {
        self.rack.as_deref()
    }

    /// Handles a request, given the current endpoints.
    ///
    /// # Errors
    /// [`Refused`]: the stream must end.
    pub fn request(
        &mut self,
        request: DiscoveryRequest,
        endpoints: &[Endpoint],
    ) -> Result<Outcome, Refused> {
        self.introduce(request.node);
        let Some(kind) = ResourceType::of_url(&request.type_url) else {
            return Ok(Outcome::default());
        };
        check(&request.resource_names)?;
        let mut nack = None;
        let subscription = &mut self.subscriptions[kind as usize];
        if let Some(sent) = &mut subscription.sent {
            if sent.nonce != request.response_nonce {
                return Ok(Outcome::default());
            }
            let reason = request.error_detail.filter(|_| !sent.acked_or_nacked);
            let version = sent.version.clone();
            nack = reason.map(|error| Nack { kind, version, reason: short(&error.message) });
            sent.acked_or_nacked = true;
        }
        let first = subscription.sent.is_none();
        let more = subscription.subscribe(kind, request.resource_names);
        let response = if first || more { self.respond(kind, endpoints) } else { None };
        Ok(Outcome { response, nack })
    }

    /// Returns the responses to send, in order, after the endpoints changed.
    pub fn changed(&mut self, endpoints: &[Endpoint]) -> Vec<DiscoveryResponse> {
        let updates = |kind: ResourceType| {
            let sent = self.subscriptions[kind as usize].sent.as_ref()?;
            let old = sent.version == self.version(kind, endpoints);
            if old { None } else { self.respond(kind, endpoints) }
        };
        ResourceType::ALL.into_iter().filter_map(updates).collect()
    }

    /// Records the client's identity, which only the first request has to carry.
    fn introduce(&mut self, node: Option<Node>) {
        let Some(node) = node.filter(|_| !self.introduced) else { return };
        self.introduced = true;
        self.node = short(&node.id);
        let zone = node.locality.map(|locality| locality.zone);
        let rack = || {
            use prost_types::value::Kind;
            match node.metadata?.fields.remove(RACK)?.kind? {
                Kind::StringValue(rack) => Some(rack),
                _ => None,
            }
        };
        let rack = zone.filter(|zone| !zone.is_empty()).or_else(rack);
        self.rack = rack.filter(|rack| !rack.is_empty()).map(|rack| short(&rack));
    }

    /// The resource's version. It depends only on the content, so all gateways agree on it.
    fn version(&self, kind: ResourceType, endpoints: &[Endpoint]) -> String {
        let name = Name::plain(&self.identity.fleet);
        let encoded = resource(kind, name, endpoints, self.rack()).value;
        Sha256::digest(encoded).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
    }

    fn respond(&mut self, kind: ResourceType, endpoints: &[Endpoint]) -> Option<DiscoveryResponse> {
        let version = self.version(kind, endpoints);
        let subscription = &self.subscriptions[kind as usize];
        let fleet = self.identity.fleet.as_str();
        let all = subscription.all.then_some(fleet);
        let names = subscription.names.iter().map(String::as_str);
        let names: BTreeSet<&str> = names.chain(all).collect();
        let known = names.into_iter().filter_map(|name| Name::parse(name, kind, fleet));
        let rack = self.rack();
        let resources: Vec<_> = known.map(|name| resource(kind, name, endpoints, rack)).collect();
        if resources.is_empty() && !(kind.lists_all_resources() && subscription.wants_any()) {
            return None;
        }
        self.nonces += 1;
        let nonce = self.nonces.to_string();
        let sent = Sent { nonce: nonce.clone(), version: version.clone(), acked_or_nacked: false };
        self.subscriptions[kind as usize].sent = Some(sent);
        let control_plane = Some(ControlPlane { identifier: self.identity.gateway.clone() });
        let version_info = version;
        let type_url = kind.url();
        Some(DiscoveryResponse { version_info, resources, type_url, nonce, control_plane })
    }
}

fn check(names: &[String]) -> Result<(), Refused> {
    if names.len() > NAMES_MAX {
        return Err(Refused::Names(names.len()));
    }
    match names.iter().map(String::len).find(|len| *len > NAME_MAX) {
        Some(len) => Err(Refused::Name(len)),
        None => Ok(()),
    }
}

impl Subscription {
    /// Replaces the subscribed names. Returns true if any are new.
    fn subscribe(&mut self, kind: ResourceType, names: Vec<String>) -> bool {
        let mut names: BTreeSet<String> = names.into_iter().collect();
        let all =
            names.remove(ALL) || (names.is_empty() && !self.named && kind.lists_all_resources());
        self.named |= !names.is_empty();
        let more = (all && !self.all) || !names.is_subset(&self.names);
        (self.names, self.all) = (names, all);
        more
    }

    fn wants_any(&self) -> bool {
        self.all || !self.names.is_empty()
    }
}

#[cfg(test)]
mod tests;
