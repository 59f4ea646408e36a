//! The request log's entry for one call.

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use super::payload::Payload;
use super::text::Short;
use super::trace::{SpanId, Trace};
use beegate_metrics::grpc::CODES;
use beegate_model::{AccessOperation, DispatchInfo, Frontend, Key, Millis, PartitionId, Principal};

/// Maximum stored length of a user agent, in bytes.
const AGENT_MAX: usize = 200;
/// Maximum stored length of a name, in bytes. Camunda's ids have at most 256 characters.
const NAME_MAX: usize = 512;
/// Maximum stored length of an error message, in bytes.
const MESSAGE_MAX: usize = 1024;

/// An API operation. The set is fixed, so that it can serve as a label and in filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The HTTP method over REST; empty over gRPC.
    pub verb: &'static str,
    /// The rpc name, or the path template.
    pub name: &'static str,
    /// Whether its duration depends on the client or a process: polls, streams, awaited results.
    pub waits: bool,
    /// Whether it changes the cluster's state. Polls and streams do not count.
    pub changes: bool,
    /// What it does, in the terms of access rules; `None` if it is no call of the API.
    pub access: Option<AccessOperation>,
    /// Whether no access rule applies to it.
    pub is_exempt: bool,
}

impl Default for Operation {
    fn default() -> Self {
        Self::unknown("")
    }
}

impl Operation {
    /// The operation of a request that matches no rpc or route.
    pub const fn unknown(verb: &'static str) -> Self {
        Self { verb, name: "unknown", waits: false, changes: false, access: None, is_exempt: true }
    }

    /// A change that an operator makes on the admin port.
    pub const fn of_operator(verb: &'static str, name: &'static str) -> Self {
        Self { name, changes: true, ..Self::unknown(verb) }
    }
}

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// With this gRPC status code.
    Grpc(u8),
    /// With this HTTP status code.
    Http(u16),
    /// The client cancelled the call or disconnected.
    Cancelled,
}

impl Status {
    /// The status as it appears in entries: the name for gRPC, the number for REST.
    pub fn label(self) -> Cow<'static, str> {
        match self {
            Self::Grpc(code) => CODES.get(usize::from(code)).copied().unwrap_or("UNKNOWN").into(),
            Self::Http(code) => code.to_string().into(),
            Self::Cancelled => "CANCELLED".into(),
        }
    }

    /// Whether the gateway or the cluster failed the call or refused it under load.
    pub fn is_outage(self) -> bool {
        match self {
            // UNKNOWN, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, ABORTED, INTERNAL, UNAVAILABLE.
            Self::Grpc(code) => matches!(code, 2 | 4 | 8 | 10 | 13 | 14),
            Self::Http(code) => code == 429 || (code >= 500 && code != 501),
            Self::Cancelled => false,
        }
    }

    /// Whether the caller lacked credentials or a permission.
    pub fn is_denial(self) -> bool {
        // PERMISSION_DENIED and UNAUTHENTICATED.
        matches!(self, Self::Grpc(7 | 16) | Self::Http(401 | 403))
    }

    /// Whether the call succeeded.
    pub fn is_success(self) -> bool {
        match self {
            Self::Grpc(code) => code == 0,
            Self::Http(code) => code < 400,
            Self::Cancelled => false,
        }
    }
}

/// A client's connection.
#[derive(Debug)]
pub struct Client {
    /// The session id; 0 if there is no session.
    pub session: u64,
    /// The remote address.
    pub peer: Option<SocketAddr>,
    /// The identity in its client certificate.
    pub certificate: Option<Principal>,
    /// The user agent of its first call.
    agent: OnceLock<Box<str>>,
    /// The first client address that a trusted proxy reported on this connection.
    forwarded: OnceLock<IpAddr>,
    /// The principal of the first authenticated call.
    principal: OnceLock<Arc<str>>,
}

impl Client {
    /// A connection without any calls yet.
    pub fn new(
        session: u64,
        peer: Option<SocketAddr>,
        certificate: Option<Principal>,
    ) -> Arc<Self> {
        let agent = OnceLock::new();
        let forwarded = OnceLock::new();
        let principal = OnceLock::new();
        Arc::new(Self { session, peer, certificate, agent, forwarded, principal })
    }

    /// The user agent of its first call.
    pub fn user_agent(&self) -> Option<&str> {
        self.agent.get().map(|value| &**value)
    }

    /// The first client address that a trusted proxy reported on this connection.
    pub fn forwarded_for(&self) -> Option<IpAddr> {
        self.forwarded.get().copied()
    }

    /// Stores only the first address: proxies multiplex several clients on one connection.
    pub(super) fn set_forwarded_for(&self, client: Option<IpAddr>) {
        if let Some(client) = client {
            self.forwarded.get_or_init(|| client);
        }
    }

    /// The principal of the first authenticated call.
    pub fn principal(&self) -> Option<&str> {
        self.principal.get().map(|name| &**name)
    }

    /// Stores the principal, unless one is already stored.
    pub fn set_principal(&self, principal: Option<Arc<str>>) {
        if let Some(name) = principal {
            // Load balancers multiplex several callers on one connection; the first one stays.
            let _ = self.principal.set(name);
        }
    }

    /// A call's user agent if it differs from the connection's first one, as it can behind a load
    /// balancer.
    pub(super) fn other_agent(&self, given: Option<&[u8]>) -> Option<Box<str>> {
        let given = given?;
        let given = given.get(..AGENT_MAX).unwrap_or(given);
        let value = || String::from_utf8_lossy(given).into_owned().into_boxed_str();
        let first = self.agent.get_or_init(value);
        (first.as_bytes() != given && **first != *value()).then(value)
    }
}

/// The named entity that a call is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the variant names are self-explanatory")]
pub enum About {
    Process(Short<63>),
    JobType(Short<63>),
    Decision(Short<63>),
    Message(Short<63>),
    Signal(Short<63>),
    Resource(Short<63>),
}

impl About {
    /// The entry's field name and its value.
    pub fn parts(&self) -> (&'static str, &Short<63>) {
        match self {
            Self::Process(value) => ("process_id", value),
            Self::JobType(value) => ("job_type", value),
            Self::Decision(value) => ("decision_id", value),
            Self::Message(value) => ("message_name", value),
            Self::Signal(value) => ("signal_name", value),
            Self::Resource(value) => ("resource_name", value),
        }
    }
}

/// What is known about the cause of a failed call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Blame {
    /// Only its status.
    #[default]
    Unknown,
    /// The request is at fault, even if the status suggests an outage.
    Caller,
    /// The request is too large.
    Size,
    /// It timed out, although its status does not say so.
    Timeout,
    /// The failure is already counted under its cause.
    Counted,
}

/// The annotations that handlers add to a call.
#[derive(Clone, Debug, Default)]
pub struct Note {
    /// The operation.
    pub operation: Operation,
    /// The key of the entity that the call addresses.
    pub key: Option<Key>,
    /// The process instance of the job that it addresses.
    pub process_instance: Option<Key>,
    /// The named entity that it is about.
    pub about: Option<About>,
    /// The names of what it changes, by their field in the entry.
    pub names: Vec<(String, String)>,
    /// The physical tenant, unless it is the default one.
    pub physical_tenant: Option<Arc<str>>,
    /// The first tenant, with multi-tenancy.
    pub tenant: Option<Short<31>>,
    /// The number of further tenants.
    pub more_tenants: u16,
    /// The authenticated caller's display name.
    pub principal: Option<Arc<str>>,
    /// The caller's immutable identifier: the `sub` claim of its token.
    pub subject: Option<Arc<str>>,
    /// Where its command was sent, and how long each step took.
    pub dispatch: DispatchInfo,
    /// Size of the request message.
    pub request_bytes: u64,
    /// Whether it awaits a process result, which the operation alone does not reveal.
    pub waits: bool,
    /// Whether it has an idempotency key that is honoured.
    pub has_idempotency_key: bool,
    /// Whether an earlier attempt with that key has decided its response.
    pub is_replayed: bool,
    /// Whether it has made changes with entries of their own, which count as its requests.
    pub has_parts: bool,
    /// The start time, if the call is sampled for tracing.
    pub traced_since: Option<Instant>,
    /// The id of its span, if that was passed on as the parent of others.
    pub span: Option<SpanId>,
    /// Time from the start until its command was ready to be sent.
    pub admitted: Option<Duration>,
    /// Whether a tap wants its payload.
    pub wants_payload: bool,
    /// The payload, if a tap wants it.
    pub payload: Option<Box<Payload>>,
    /// The number of the access rule that has refused it.
    pub refused_by: Option<usize>,
    /// Whether it is a stream that gets jobs now, even if a rule has withheld it before.
    pub is_streaming: bool,
    /// The numbers of the access rules that have reported it.
    pub reported_by: Vec<usize>,
    /// The cause, if it fails.
    pub blame: Blame,
    /// The error message. It is in no log, because it may quote variables.
    pub error: Option<Box<str>>,
    /// Why it has failed, in words that quote nothing of the request.
    pub cause: Option<Cow<'static, str>>,
    /// Whether the admin port may show error messages (`admin.tap_payloads`).
    pub keeps_message: bool,
    /// The error message that the client gets, if those are kept.
    pub message: Option<String>,
}

impl Note {
    /// Names something that the call changes. A `field` such as `roleId` is logged as `role_id`.
    pub fn name(&mut self, field: &str, name: &str) {
        let mut snake_case = String::new();
        for letter in field.chars() {
            if letter.is_ascii_uppercase() {
                snake_case.push('_');
            }
            snake_case.push(letter.to_ascii_lowercase());
        }
        self.names.retain(|(other, _)| *other != snake_case);
        self.names.push((snake_case, prefix(name, NAME_MAX)));
    }

    /// Names several things, however many. Ids have no commas.
    pub fn list(&mut self, field: &str, names: impl Iterator<Item = String>) {
        let names = Vec::from_iter(names);
        if !names.is_empty() {
            self.names.push((field.to_owned(), names.join(",")));
        }
    }

    /// Keeps the first error, which is the most specific, and the last, which the client gets.
    pub fn fail(&mut self, message: &dyn std::fmt::Display) {
        if self.blame != Blame::Counted {
            self.error.get_or_insert_with(|| message.to_string().into());
        }
        if self.keeps_message {
            self.message = Some(prefix(&message.to_string(), MESSAGE_MAX));
        }
    }
}

/// At most `max` bytes of a text, and a mark if there was more.
fn prefix(text: &str, max: usize) -> String {
    let mut stored = text[..text.floor_char_boundary(max)].to_owned();
    if stored.len() < text.len() {
        stored.push('…');
    }
    stored
}

/// Everything that is known about a finished call.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The start time, in milliseconds since the epoch.
    pub time: Millis,
    /// The frontend that received it.
    pub frontend: Frontend,
    /// The connection.
    pub client: Arc<Client>,
    /// Its user agent, if it differs from the connection's.
    pub(super) agent: Option<Box<str>>,
    /// The client address that a trusted proxy reported.
    pub forwarded_for: Option<IpAddr>,
    /// The handlers' annotations.
    pub note: Note,
    /// The trace that it belongs to, if known.
    pub trace: Option<Trace>,
    /// The `tracestate` header, if the call is sampled or its context may be stored.
    pub trace_state: Option<Box<str>>,
    /// How it ended.
    pub status: Status,
    /// The duration until the last byte of the response.
    pub total: Duration,
    /// Size of the response.
    pub response_bytes: u64,
}

impl Entry {
    /// The user agent.
    pub fn user_agent(&self) -> Option<&str> {
        self.agent.as_deref().or_else(|| self.client.user_agent())
    }

    /// The partition that the command was sent to, or else the one in its key.
    pub fn partition(&self) -> Option<PartitionId> {
        let of_key = || {
            let number = u16::try_from(self.note.key?.partition_number()).ok()?;
            (number > 0).then_some(PartitionId(number))
        };
        self.note.dispatch.partition.or_else(of_key)
    }

    /// Why the call has failed, if it has and its status does not say it all.
    pub fn cause(&self) -> Option<&str> {
        match self.status {
            _ if self.status.is_success() => None,
            Status::Cancelled => Some("the client cancelled the call or disconnected"),
            _ => self.note.cause.as_deref(),
        }
    }

    /// Whether the call waits by design, so that its duration says nothing about performance.
    pub fn waits(&self) -> bool {
        self.note.operation.waits || self.note.waits
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use beegate_model::{BrokerId, PrincipalSource};

    /// An entry with every field set.
    pub fn full() -> Entry {
        let source = PrincipalSource::Uri;
        let certificate = Principal { name: "spiffe://a/b".into(), source };
        let client = Client::new(7, Some(([10, 0, 0, 9], 40_001).into()), Some(certificate));
        assert_eq!(client.other_agent(Some(b"zbctl/8.6")), None);
        let dispatch_info = DispatchInfo {
            partition: Some(PartitionId(2)),
            broker: Some(BrokerId(1)),
            attempts: 1,
            queue: Some(Duration::from_micros(150)),
            broker_time: Some(Duration::from_millis(1200)),
        };
        Entry {
            time: Millis(1_700_000_000_123),
            frontend: Frontend::Grpc,
            client,
            agent: None,
            forwarded_for: Some([198, 51, 100, 7].into()),
            note: Note {
                operation: Operation {
                    name: "CreateProcessInstance",
                    changes: true,
                    ..Operation::default()
                },
                key: Some(Key::new(PartitionId(2), 5)),
                about: Some(About::Process(Short::new("order \"1\"\n"))),
                physical_tenant: Some("billing".into()),
                tenant: Some(Short::new("blue")),
                more_tenants: 2,
                principal: Some("demo".into()),
                subject: Some("f81d4fae".into()),
                dispatch: dispatch_info,
                request_bytes: 100,
                ..Note::default()
            },
            trace: Trace::parse(b"00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"),
            trace_state: None,
            status: Status::Grpc(0),
            total: Duration::from_micros(1_200_400),
            response_bytes: 30,
        }
    }

    #[test]
    fn a_connection_stores_its_first_user_agent_and_principal() {
        let client = Client::new(1, None, None);
        assert_eq!(client.other_agent(None), None);
        assert_eq!(client.other_agent(Some(b"a/1")), None);
        assert_eq!(client.other_agent(Some(b"a/1")), None);
        assert_eq!(client.other_agent(Some(b"b/2")).as_deref(), Some("b/2"));
        assert_eq!((client.user_agent(), client.principal()), (Some("a/1"), None));
        for name in [None, Some("demo"), Some("other")] {
            client.set_principal(name.map(Arc::from));
        }
        assert_eq!(client.principal(), Some("demo"));
        let strange = [0xff; 400];
        let truncated = client.other_agent(Some(&strange)).expect("another one");
        assert_eq!(truncated.chars().count(), AGENT_MAX);
        let odd = Client::new(2, None, None);
        assert_eq!(
            (odd.other_agent(Some(&strange)), odd.other_agent(Some(&strange))),
            (None, None)
        );
    }

    #[test]
    fn the_partition_falls_back_to_the_key() {
        let mut entry = full();
        assert_eq!(entry.partition(), Some(PartitionId(2)));
        entry.note.dispatch = DispatchInfo::default();
        entry.note.key = Some(Key::new(PartitionId(3), 1));
        assert_eq!(entry.partition(), Some(PartitionId(3)));
        for key in [Key::NONE, Key(1), Key(i64::MAX)] {
            entry.note.key = Some(key);
            assert!(entry.partition().is_none_or(|p| p.0 > 3), "{key}");
        }
    }

    #[test]
    fn a_field_has_one_name_of_limited_length() {
        let mut note = Note::default();
        note.name("mappingRuleId", "first");
        note.name("mappingRuleId", &"€".repeat(NAME_MAX));
        let kept = "€".repeat(NAME_MAX / "€".len());
        assert_eq!(note.names, [("mapping_rule_id".to_owned(), kept + "…")]);
    }
}
