//! The inputs and outputs of the SWIM state machine.

use beegate_model::{MemberId, Millis};
use beegate_wire::swim::{Address, Member, Properties, Request, Response, Version};

/// The identity of the local member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SwimIdentity {
    /// Our member id; must be unique in the cluster.
    pub id: MemberId,
    /// Our advertised address.
    pub address: Address,
    /// Version of our program.
    pub version: Option<Version>,
    /// Our initial properties.
    pub properties: Properties,
}

/// Identifies an outgoing request until its response, failure or timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestToken(pub u64);

/// Identifies an incoming request that waits for our reply. The caller chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplyToken(pub u64);

/// An input to the state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// Time passed.
    Tick,
    /// A member sent a request.
    Request {
        /// Repeated by [`Output::Reply`].
        token: ReplyToken,
        /// The request.
        request: Request,
    },
    /// A response to one of our requests arrived.
    Response {
        /// Identifies the request.
        token: RequestToken,
        /// The response.
        response: Response,
    },
    /// One of our requests failed: the connection was refused or closed, or the status was an
    /// error.
    RequestFailed {
        /// Identifies the request.
        token: RequestToken,
    },
    /// A gossip datagram arrived.
    Gossip {
        /// The address that its sender advertises.
        from: Address,
        /// Its content.
        updates: Vec<Member>,
    },
    /// Sets one of our properties. `None` stops sending it, but peers retain the last value they
    /// received.
    SetProperty {
        /// Name of the property.
        name: String,
        /// Its value.
        value: Option<String>,
    },
    /// Asks one of these members for its member list, unless that was just done. Gossip may miss a
    /// member, which then learns an update only seconds later.
    SyncWith(Vec<Address>),
    /// We are shutting down. All members are notified, so that they need not detect a failure.
    Leave,
}

/// An action for the driver to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a request over a new connection. It fails after `timeout`, whether or not the driver
    /// reports that.
    Send {
        /// The recipient.
        to: Address,
        /// Repeated by the response.
        token: RequestToken,
        /// The request.
        request: Request,
        /// The timeout, including the time to connect.
        timeout: Millis,
    },
    /// Respond to a request.
    Reply {
        /// Identifies the request.
        token: ReplyToken,
        /// The response.
        response: Response,
    },
    /// Fail a request, because its sender belongs to another cluster.
    Refuse {
        /// Identifies the request.
        token: ReplyToken,
    },
    /// Send a gossip datagram.
    Datagram {
        /// The recipient.
        to: Address,
        /// Its content.
        updates: Vec<Member>,
    },
    /// The membership changed.
    Event(Event),
}

/// A change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A member joined, or came back as a new process.
    MemberAdded(Member),
    /// A member is gone, or its process was replaced.
    MemberRemoved(Member),
    /// A member became suspect or reachable again.
    ReachabilityChanged(Member),
    /// The properties of a member changed, possibly our own.
    MetadataChanged(Member),
    /// Another process uses our member id. Brokers will treat the two as one member.
    IdentityConflict(Member),
}
