//! One entry of the request log: what is known of a call when it ended. Plain data.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use super::payload::Payload;
use super::text::Short;
use super::trace::Trace;
use beegate_metrics::grpc::CODES;
use beegate_model::{DispatchInfo, Frontend, Key, Millis, PartitionId, Principal};

/// Longest part of a user agent that is kept, in bytes.
const AGENT_MAX: usize = 200;

/// What a client may call: one of a fixed set, so that it can be a label and a filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The HTTP method over REST; empty over gRPC.
    pub verb: &'static str,
    /// The rpc, or the template of the path.
    pub name: &'static str,
    /// Whether it takes as long as the client or a process wants: polls, streams, results.
    pub waits: bool,
    /// Whether it changes something in the cluster. Polls and streams do not count.
    pub changes: bool,
}

impl Default for Operation {
    fn default() -> Self {
        Self::unknown("")
    }
}

impl Operation {
    /// What matches nothing that is served.
    #[must_use]
    pub const fn unknown(verb: &'static str) -> Self {
        Self { verb, name: "unknown", waits: false, changes: false }
    }
}

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// With this status of gRPC.
    Grpc(u8),
    /// With this status of HTTP.
    Http(u16),
    /// Its client gave it up, or went away.
    Cancelled,
}

impl Status {
    /// As it is shown: the name over gRPC, the number over REST.
    #[must_use]
    pub fn shown(self) -> std::borrow::Cow<'static, str> {
        match self {
            Self::Grpc(code) => CODES.get(usize::from(code)).copied().unwrap_or("UNKNOWN").into(),
            Self::Http(code) => code.to_string().into(),
            Self::Cancelled => "CANCELLED".into(),
        }
    }

    /// Whether the client got what it asked for.
    #[must_use]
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
    /// Its session's number; 0 where there is none.
    pub session: u64,
    /// Where it comes from.
    pub peer: Option<SocketAddr>,
    /// The certificate that it showed.
    pub certificate: Option<Principal>,
    /// The user agent of its first call.
    agent: OnceLock<Box<str>>,
    /// The client that a trusted proxy named with the first call for which it did.
    forwarded: OnceLock<IpAddr>,
    /// Who made the first call of which that was proved.
    principal: OnceLock<Arc<str>>,
}

impl Client {
    /// A client that called nothing yet.
    #[must_use]
    pub fn new(
        session: u64,
        peer: Option<SocketAddr>,
        certificate: Option<Principal>,
    ) -> Arc<Self> {
        let (agent, forwarded, principal) = (OnceLock::new(), OnceLock::new(), OnceLock::new());
        Arc::new(Self { session, peer, certificate, agent, forwarded, principal })
    }

    /// The user agent of its first call.
    #[must_use]
    pub fn user_agent(&self) -> Option<&str> {
        self.agent.get().map(|text| &**text)
    }

    /// The client of its first call that came through a proxy which named it.
    #[must_use]
    pub fn forwarded_for(&self) -> Option<IpAddr> {
        self.forwarded.get().copied()
    }

    /// Keeps that, unless it is known: proxies put calls of several clients on one connection.
    pub(super) fn forwards(&self, client: Option<IpAddr>) {
        if let Some(client) = client {
            self.forwarded.get_or_init(|| client);
        }
    }

    /// Who made its first call, where callers have to prove that.
    #[must_use]
    pub fn principal(&self) -> Option<&str> {
        self.principal.get().map(|name| &**name)
    }

    /// Keeps who makes the call that is being served, unless somebody called before.
    pub fn set_principal(&self, principal: Option<Arc<str>>) {
        if let Some(name) = principal {
            // Set already: balancers put calls of several callers on one connection.
            let _ = self.principal.set(name);
        }
    }

    /// The user agent of a call where it differs from that of the connection's first one: balancers
    /// put calls of several clients on one connection.
    pub(super) fn other_agent(&self, given: Option<&[u8]>) -> Option<Box<str>> {
        let given = given?;
        let given = given.get(..AGENT_MAX).unwrap_or(given);
        let text = || String::from_utf8_lossy(given).into_owned().into_boxed_str();
        let own = self.agent.get_or_init(text);
        (own.as_bytes() != given && **own != *text()).then(text)
    }
}

/// What a call is about, beside the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each names what its text is")]
pub enum About {
    Process(Short<63>),
    JobType(Short<63>),
    Decision(Short<63>),
    Message(Short<63>),
    Signal(Short<63>),
    Resource(Short<63>),
}

impl About {
    /// What the text is, as a member of JSON, and the text.
    #[must_use]
    pub fn parts(&self) -> (&'static str, &Short<63>) {
        match self {
            Self::Process(text) => ("process_id", text),
            Self::JobType(text) => ("job_type", text),
            Self::Decision(text) => ("decision_id", text),
            Self::Message(text) => ("message_name", text),
            Self::Signal(text) => ("signal_name", text),
            Self::Resource(text) => ("resource_name", text),
        }
    }
}

/// What those who serve a call note of it on the way.
#[derive(Clone, Debug, Default)]
pub struct Note {
    /// What was called.
    pub operation: Operation,
    /// The entity that it addresses.
    pub key: Option<Key>,
    /// What it is about.
    pub about: Option<About>,
    /// The physical tenant it is for, if not the default one.
    pub physical_tenant: Option<Arc<str>>,
    /// The tenant it is for, with multi-tenancy; the first of several.
    pub tenant: Option<Short<31>>,
    /// How many more tenants it is for.
    pub more_tenants: u16,
    /// Who calls, if somebody proved it.
    pub principal: Option<Arc<str>>,
    /// The same by what a caller cannot change (`sub` of a token); the principal is for reading.
    pub subject: Option<Arc<str>>,
    /// How its command fared.
    pub dispatch: DispatchInfo,
    /// Bytes of its message.
    pub request_bytes: u64,
    /// Whether it waits for a process to end, which its operation alone does not tell.
    pub waits: bool,
    /// When it began, if its spans are recorded.
    pub traced_since: Option<Instant>,
    /// How long after that its command was ready to be sent.
    pub admitted: Option<Duration>,
    /// Whether somebody wants to see what it carries.
    pub wants_payload: bool,
    /// What it carries, if so.
    pub payload: Option<Box<Payload>>,
}

/// See the module.
#[derive(Clone, Debug)]
pub struct Entry {
    /// When it began, in milliseconds since 1970.
    pub time: Millis,
    /// The frontend it came to.
    pub frontend: Frontend,
    /// Who called, as the connection knows it.
    pub client: Arc<Client>,
    /// Its user agent, where that is not the connection's.
    pub(super) agent: Option<Box<str>>,
    /// The client it was made for, where a trusted proxy named it.
    pub forwarded_for: Option<IpAddr>,
    /// What was noted of it.
    pub note: Note,
    /// Whose trace it belongs to, if that is known.
    pub trace: Option<Trace>,
    /// What other tracing systems know of that trace, if its spans are recorded.
    pub trace_state: Option<Box<str>>,
    /// How it ended.
    pub status: Status,
    /// How long it took, to the last byte.
    pub total: Duration,
    /// Bytes of its answer.
    pub response_bytes: u64,
}

impl Entry {
    /// The user agent.
    #[must_use]
    pub fn user_agent(&self) -> Option<&str> {
        self.agent.as_deref().or_else(|| self.client.user_agent())
    }

    /// The partition it went to, or whose key it names.
    #[must_use]
    pub fn partition(&self) -> Option<PartitionId> {
        let of_key = || {
            let number = u16::try_from(self.note.key?.partition_number()).ok()?;
            (number > 0).then_some(PartitionId(number))
        };
        self.note.dispatch.partition.or_else(of_key)
    }

    /// Whether its time says nothing of how fast anything is.
    #[must_use]
    pub fn waits(&self) -> bool {
        self.note.operation.waits || self.note.waits
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use beegate_model::{BrokerId, PrincipalSource};

    /// An entry in which everything is known.
    pub fn full() -> Entry {
        let source = PrincipalSource::Uri;
        let certificate = Principal { name: "spiffe://a/b".into(), source };
        let client = Client::new(7, Some(([10, 0, 0, 9], 40_001).into()), Some(certificate));
        assert_eq!(client.other_agent(Some(b"zbctl/8.6")), None);
        let course = DispatchInfo {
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
                    verb: "",
                    name: "CreateProcessInstance",
                    waits: false,
                    changes: true,
                },
                key: Some(Key::new(PartitionId(2), 5)),
                about: Some(About::Process(Short::new("order \"1\"\n"))),
                physical_tenant: Some("billing".into()),
                tenant: Some(Short::new("blue")),
                more_tenants: 2,
                principal: Some("demo".into()),
                subject: Some("f81d4fae".into()),
                dispatch: course,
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
    fn a_connection_knows_the_agent_of_most_of_its_calls() {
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
        let kept = client.other_agent(Some(&strange)).expect("another one");
        assert_eq!(kept.chars().count(), AGENT_MAX);
        let odd = Client::new(2, None, None);
        assert_eq!(
            (odd.other_agent(Some(&strange)), odd.other_agent(Some(&strange))),
            (None, None)
        );
    }

    #[test]
    fn the_partition_of_a_call_that_nobody_waited_for_is_in_its_key() {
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
}
