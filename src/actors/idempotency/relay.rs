//! The wire format of idempotent creations and their outcomes, as they pass between gateways.
//!
//! A version byte followed by bincode 2's standard encoding. Strings and records are borrowed from
//! the input, so a declared length allocates nothing.

use std::borrow::Cow;
use std::time::Duration;

use bincode::{BorrowDecode, Encode};
use bytes::Bytes;

use crate::ticket::CommandResult;
use beegate_error::{ConnectCause, ErrorClass, GatewayError, Limit};
use beegate_model::{
    Command, CommandKind, ErrorCode, Key, Millis, PartitionId, RejectionType, Reply, Route,
    ValueType,
};
use beegate_routing::idempotency::{Fingerprint, IdempotencyKey, Outcome, StoredOutcome};
use beegate_wire::record::{AuthInfo, CreationLabels, Record as _};

/// The only version that is written and read.
const VERSION: u8 = 1;
/// Bounds what the declared length of a list can make bincode allocate. No record is that large.
const DECODED_MAX: usize = 1 << 30;

/// A creation relayed to its key's owner, or a lookup of the key.
#[derive(Clone, Debug)]
pub struct RelayRequest {
    /// The key.
    pub key: IdempotencyKey,
    /// The fingerprint of the creation.
    pub fingerprint: Fingerprint,
    /// The creation; `None` for a lookup.
    pub command: Option<Command>,
}

#[derive(BorrowDecode, Encode)]
struct RequestForm<'a> {
    key: [u8; 32],
    fingerprint: [u8; 32],
    command: Option<CommandForm<'a>>,
}

#[derive(BorrowDecode, Encode)]
struct CommandForm<'a> {
    with_result: bool,
    /// Whether it uses the round-robin of creations, instead of that of all commands.
    creation_route: bool,
    transport_retry: bool,
    operation_reference: Option<i64>,
    timeout_ms: u64,
    value: &'a [u8],
    authorization: &'a [u8],
}

/// A request for a [promise](beegate_fleet::promises).
#[derive(Debug, BorrowDecode, Encode)]
pub(super) struct PromiseRequest<'a> {
    /// The sender's name in the fleet.
    pub holder: &'a str,
    /// Where it receives a withdrawal. The MAC does not cover the sender of a frame.
    pub address: &'a str,
    /// The serial of the promise that it holds.
    pub serial: Option<i64>,
}

/// Why a message from another gateway cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RelayError {
    /// Another version of beegate wrote it.
    #[error("version {0:?} of the message is not known")]
    Version(Option<u8>),
    /// It is malformed.
    #[error("cannot be read: {0}")]
    Malformed(String),
}

pub(super) fn write(form: impl Encode) -> Bytes {
    let mut bytes = vec![VERSION];
    let form = bincode::encode_to_vec(form, bincode::config::standard());
    bytes.extend(form.expect("writing to memory has no limit, and all forms can be written"));
    Bytes::from(bytes)
}

pub(super) fn read<'a, F: BorrowDecode<'a, ()>>(bytes: &'a [u8]) -> Result<F, RelayError> {
    let Some((&VERSION, form)) = bytes.split_first() else {
        return Err(RelayError::Version(bytes.first().copied()));
    };
    let config = bincode::config::standard().with_limit::<DECODED_MAX>();
    let read = bincode::borrow_decode_from_slice(form, config);
    read.map(|(form, _)| form).map_err(|error| RelayError::Malformed(error.to_string()))
}

impl RelayRequest {
    /// Encodes it. `timeout` is how long the sender waits.
    #[must_use]
    pub fn encode(&self, timeout: Duration) -> Bytes {
        let command = self.command.as_ref().map(|it| (it, AuthInfo::to_relayed(&it.authorization)));
        let command = command.as_ref().map(|(command, authorization)| CommandForm {
            with_result: command.kind == CommandKind::CreateProcessInstanceWithResult,
            creation_route: command.route == Route::Creation,
            transport_retry: command.transport_retry,
            operation_reference: command.operation_reference,
            timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
            value: &command.value,
            authorization,
        });
        let key = *self.key.bytes();
        let fingerprint = *self.fingerprint.bytes();
        write(RequestForm { key, fingerprint, command })
    }

    /// Decodes a request.
    ///
    /// # Errors
    /// [`RelayError`].
    pub fn decode(bytes: &Bytes) -> Result<Self, RelayError> {
        let form: RequestForm<'_> = read(bytes)?;
        let command = form.command.map(|form| Command {
            kind: match form.with_result {
                true => CommandKind::CreateProcessInstanceWithResult,
                false => CommandKind::CreateProcessInstance,
            },
            key: Key::NONE,
            route: route(&form, &bytes.slice_ref(form.value)),
            operation_reference: form.operation_reference,
            value: bytes.slice_ref(form.value),
            authorization: AuthInfo::relayed(bytes.slice_ref(form.authorization)),
            requirement: None,
            transport_retry: form.transport_retry,
            timeout: Some(Duration::from_millis(form.timeout_ms)),
        });
        Ok(Self {
            key: IdempotencyKey::from_bytes(form.key),
            fingerprint: Fingerprint::from_bytes(form.fingerprint),
            command,
        })
    }
}

/// The route of a creation. A business id is hashed to a partition.
fn route(form: &CommandForm<'_>, record: &Bytes) -> Route {
    match CreationLabels::from_bytes(record) {
        Ok(names) if !names.business_id.is_empty() => {
            Route::CorrelationKey(names.business_id.into())
        }
        _ if form.creation_route => Route::Creation,
        _ => Route::RoundRobin,
    }
}

#[derive(BorrowDecode, Encode)]
enum ResponseForm<'a> {
    /// The receiver does not have the key.
    NotKnown,
    Created(ReplyForm<'a>),
    Failed(ErrorForm<'a>),
}

#[derive(BorrowDecode, Encode)]
struct ReplyForm<'a> {
    partition: u16,
    key: i64,
    value_type: u8,
    intent: u8,
    value: &'a [u8],
}

impl<'a> ReplyForm<'a> {
    fn of(reply: &'a Reply) -> Self {
        Self {
            partition: reply.partition.0,
            key: reply.key.0,
            value_type: reply.value_type.to_wire(),
            intent: reply.intent,
            value: &reply.value,
        }
    }

    /// The reply with this form's record in `value`.
    fn reply(&self, value: Bytes) -> Reply {
        Reply {
            partition: PartitionId(self.partition),
            key: Key(self.key),
            value_type: ValueType::from_wire(self.value_type),
            intent: self.intent,
            value,
        }
    }
}

type Text<'a> = Cow<'a, str>;

#[derive(BorrowDecode, Encode)]
enum ErrorForm<'a> {
    Rejected {
        rejection: u8,
        reason: Text<'a>,
    },
    Broker {
        code: u8,
        message: Text<'a>,
    },
    Timeout(Text<'a>),
    InvalidArgument(Text<'a>),
    NoTopology,
    /// With the most informative failure, if it came from a broker.
    AllPartitionsFailed(Option<(u8, Text<'a>)>),
    Unavailable(Text<'a>),
    ConnectionClosed(Text<'a>),
    LeaderChanged(Text<'a>),
    Overloaded(Text<'a>),
    ShuttingDown,
    KeyReused,
    OutcomeUnknown(Text<'a>),
    Internal(Text<'a>),
}

impl<'a> ErrorForm<'a> {
    fn of(error: &'a GatewayError) -> Self {
        let text = || Cow::Owned(error.to_string());
        match error {
            GatewayError::Rejected { rejection, reason, .. } => {
                Self::Rejected { rejection: rejection.to_wire(), reason: reason.into() }
            }
            GatewayError::Broker { code, message } => {
                Self::Broker { code: code.to_wire(), message: message.into() }
            }
            GatewayError::Timeout { cause } => Self::Timeout(cause.into()),
            GatewayError::InvalidArgument(text) => Self::InvalidArgument(text.into()),
            GatewayError::NoTopology | GatewayError::NoPartitionForMessage { .. } => {
                Self::NoTopology
            }
            GatewayError::AllPartitionsFailed { attempts } => {
                let overloaded = attempts.iter().find(|one| one.exhausted_reason().is_some());
                Self::AllPartitionsFailed(match overloaded.or(attempts.first()) {
                    Some(GatewayError::Broker { code, message }) => {
                        Some((code.to_wire(), message.into()))
                    }
                    _ => None,
                })
            }
            GatewayError::ConnectionClosed { detail } => Self::ConnectionClosed(detail.into()),
            GatewayError::LeaderChanged { detail } => Self::LeaderChanged(detail.into()),
            GatewayError::Overloaded { .. } => Self::Overloaded(text()),
            GatewayError::ShuttingDown => Self::ShuttingDown,
            GatewayError::IdempotencyKeyReused => Self::KeyReused,
            GatewayError::OutcomeUnknown { cause } => Self::OutcomeUnknown(cause.into()),
            _ => match error.class() {
                ErrorClass::Unavailable => Self::Unavailable(text()),
                ErrorClass::Aborted => Self::ConnectionClosed(text()),
                _ => Self::Internal(text()),
            },
        }
    }

    /// Converts it into a local error.
    fn error(self, intent: &'static str) -> GatewayError {
        match self {
            Self::Rejected { rejection, reason } => GatewayError::Rejected {
                intent,
                rejection: RejectionType::from_wire(rejection),
                reason: reason.into_owned(),
            },
            Self::Broker { code, message } => GatewayError::Broker {
                code: ErrorCode::from_wire(code),
                message: message.into_owned(),
            },
            Self::Timeout(cause) => GatewayError::Timeout { cause: cause.into_owned() },
            Self::InvalidArgument(text) => GatewayError::InvalidArgument(text.into_owned()),
            Self::NoTopology => GatewayError::NoTopology,
            Self::AllPartitionsFailed(max) => GatewayError::AllPartitionsFailed {
                attempts: max
                    .map(|(code, message)| GatewayError::Broker {
                        code: ErrorCode::from_wire(code),
                        message: message.into_owned(),
                    })
                    .into_iter()
                    .collect(),
            },
            Self::Unavailable(detail) => {
                GatewayError::Connect { cause: ConnectCause::Relayed(detail.into_owned()) }
            }
            Self::ConnectionClosed(detail) => {
                GatewayError::ConnectionClosed { detail: detail.into_owned() }
            }
            Self::LeaderChanged(detail) => {
                GatewayError::LeaderChanged { detail: detail.into_owned() }
            }
            Self::Overloaded(detail) => {
                GatewayError::Overloaded { limit: Limit::KeyOwner, detail: detail.into_owned() }
            }
            Self::ShuttingDown => GatewayError::ShuttingDown,
            Self::KeyReused => GatewayError::IdempotencyKeyReused,
            Self::OutcomeUnknown(cause) => {
                GatewayError::OutcomeUnknown { cause: cause.into_owned() }
            }
            Self::Internal(text) => GatewayError::Internal(text.into_owned()),
        }
    }
}

/// Encodes a response; `None` means that the key is unknown.
#[must_use]
pub fn encode_response(response: Option<&CommandResult>) -> Bytes {
    write(match response {
        None => ResponseForm::NotKnown,
        Some(Ok(reply)) => ResponseForm::Created(ReplyForm::of(reply)),
        Some(Err(error)) => ResponseForm::Failed(ErrorForm::of(error)),
    })
}

/// Decodes the response to a command with this intent.
///
/// # Errors
/// [`RelayError`].
pub fn decode_response(
    bytes: &Bytes,
    intent: &'static str,
) -> Result<Option<CommandResult>, RelayError> {
    Ok(match read(bytes)? {
        ResponseForm::NotKnown => None,
        ResponseForm::Created(form) => Some(Ok(form.reply(bytes.slice_ref(form.value)))),
        ResponseForm::Failed(error) => Some(Err(error.error(intent))),
    })
}

#[derive(BorrowDecode, Encode)]
struct OutcomeForm<'a> {
    key: [u8; 32],
    fingerprint: [u8; 32],
    ttl_ms: i64,
    /// The reply, or why there is none.
    reply: Result<ReplyForm<'a>, &'a str>,
}

/// Encodes outcomes for the gateway that adopts them.
#[must_use]
pub fn encode_outcomes(outcomes: &[StoredOutcome]) -> Bytes {
    let forms = outcomes.iter().map(|stored| OutcomeForm {
        key: *stored.key.bytes(),
        fingerprint: *stored.fingerprint.bytes(),
        ttl_ms: stored.ttl.0,
        reply: match &stored.outcome {
            Outcome::Replied(reply) => Ok(ReplyForm::of(reply)),
            Outcome::Unknown(cause) => Err(cause),
        },
    });
    write(forms.collect::<Vec<_>>())
}

/// Decodes outcomes. They are copied, because they are stored for longer than their message.
///
/// # Errors
/// [`RelayError`].
pub fn decode_outcomes(bytes: &[u8]) -> Result<Vec<StoredOutcome>, RelayError> {
    let forms: Vec<OutcomeForm<'_>> = read(bytes)?;
    let outcomes = forms.into_iter().map(|form| StoredOutcome {
        key: IdempotencyKey::from_bytes(form.key),
        fingerprint: Fingerprint::from_bytes(form.fingerprint),
        ttl: Millis(form.ttl_ms),
        outcome: match form.reply {
            Ok(form) => Outcome::Replied(form.reply(Bytes::copy_from_slice(form.value))),
            Err(cause) => Outcome::Unknown(cause.to_owned().into()),
        },
    });
    Ok(outcomes.collect())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn request(command: Option<Command>) -> RelayRequest {
        let key = IdempotencyKey::new(Some("me"), b"order-1").expect("legal");
        RelayRequest { key, fingerprint: Fingerprint::from_bytes([7; 32]), command }
    }

    fn command(route: Route) -> Command {
        Command {
            kind: CommandKind::CreateProcessInstanceWithResult,
            key: Key::NONE,
            route,
            operation_reference: Some(-5),
            value: Bytes::from_static(b"\x81\xa1a\x01"),
            authorization: AuthInfo::anonymous(),
            requirement: None,
            transport_retry: true,
            timeout: None,
        }
    }

    #[test]
    fn creations_round_trip() {
        for route in [Route::Creation, Route::RoundRobin] {
            let sent = request(Some(command(route)));
            let read =
                RelayRequest::decode(&sent.encode(Duration::from_millis(1500))).expect("readable");
            assert_eq!((read.key, read.fingerprint), (sent.key, sent.fingerprint));
            let expected =
                Command { timeout: Some(Duration::from_millis(1500)), ..sent.command.unwrap() };
            assert_eq!(format!("{:?}", read.command.unwrap()), format!("{expected:?}"));
        }
        let lookup = RelayRequest::decode(&request(None).encode(Duration::ZERO)).expect("readable");
        assert!(lookup.command.is_none());
    }

    /// A gateway of `9a76bb87` would read MsgPack claims as "default tenant only".
    #[test]
    fn the_caller_is_relayed_as_a_jwt() {
        let bytes = request(Some(command(Route::Creation))).encode(Duration::ZERO);
        assert!(bytes.ends_with(&AuthInfo::to_relayed(&AuthInfo::anonymous())));
    }

    #[test]
    fn responses_round_trip() {
        let reply = Reply {
            partition: PartitionId(3),
            key: Key(-1),
            value_type: ValueType::ProcessInstanceCreation,
            intent: 1,
            value: Bytes::from_static(b"\x80"),
        };
        let broker = |code| GatewayError::Broker { code, message: "m".to_owned() };
        let detail = || "d".to_owned();
        let rejection = RejectionType::NotFound;
        let responses = [
            Ok(reply),
            Err(GatewayError::Rejected { intent: "CREATE", rejection, reason: detail() }),
            Err(broker(ErrorCode::InternalError)),
            Err(GatewayError::Timeout { cause: detail() }),
            Err(GatewayError::InvalidArgument(detail())),
            Err(GatewayError::NoTopology),
            Err(GatewayError::AllPartitionsFailed {
                attempts: vec![broker(ErrorCode::ResourceExhausted)],
            }),
            Err(GatewayError::AllPartitionsFailed { attempts: Vec::new() }),
            Err(GatewayError::Connect { cause: ConnectCause::Relayed(detail()) }),
            Err(GatewayError::ConnectionClosed { detail: detail() }),
            Err(GatewayError::LeaderChanged { detail: detail() }),
            Err(GatewayError::ShuttingDown),
            Err(GatewayError::IdempotencyKeyReused),
            Err(GatewayError::OutcomeUnknown { cause: detail() }),
        ];
        for response in responses {
            let bytes = encode_response(Some(&response));
            assert_eq!(decode_response(&bytes, "CREATE"), Ok(Some(response)));
        }
        assert_eq!(decode_response(&encode_response(None), "CREATE"), Ok(None));
        // A gateway of `9a76bb87` sends and expects only a text, as the seventh form of error.
        let cause = ConnectCause::NoLeader(PartitionId(2));
        let text = Err(GatewayError::Connect { cause: ConnectCause::Relayed(cause.to_string()) });
        let bytes = encode_response(Some(&Err(GatewayError::Connect { cause })));
        assert!(
            bytes.ends_with(b"\x06\x38no remote address found: partition 2 has no known leader")
        );
        assert_eq!(decode_response(&bytes, "CREATE"), Ok(Some(text)));
        let unrouted = Err(GatewayError::NoPartitionForMessage { correlation_key: detail() });
        let relayed = decode_response(&encode_response(Some(&unrouted)), "CREATE");
        assert_eq!(relayed, Ok(Some(Err(GatewayError::NoTopology))));
        let ours = GatewayError::Overloaded { limit: Limit::InFlight, detail: detail() };
        let read = decode_response(&encode_response(Some(&Err(ours))), "CREATE").expect("readable");
        let Some(Err(error @ GatewayError::Overloaded { .. })) = read else { panic!("{read:?}") };
        assert!(error.to_string().contains("limits.in_flight"), "{error}");
    }

    #[test]
    fn an_error_without_a_form_of_its_own_still_says_whether_it_was_executed() {
        let restarted = |partition| GatewayError::ActorRestarted { actor: "dispatcher", partition };
        for (error, status) in [
            (GatewayError::PartitionNotFound(4), 503),
            (restarted(None), 503),
            (restarted(Some(PartitionId(1))), 502),
        ] {
            let text = error.to_string();
            let read = decode_response(&encode_response(Some(&Err(error))), "CREATE");
            let Ok(Some(Err(read))) = read else { panic!("{read:?}") };
            assert_eq!((read.http_status(), read.to_string()), (status, text));
        }
    }

    #[test]
    fn outcomes_round_trip_and_a_cut_batch_is_refused() {
        let reply = Reply {
            partition: PartitionId(3),
            key: Key(9),
            value_type: ValueType::ProcessInstanceResult,
            intent: 1,
            value: Bytes::from_static(b"\x80"),
        };
        let RelayRequest { key, fingerprint, .. } = request(None);
        let sent = [Outcome::Replied(reply), Outcome::Unknown("why".into())]
            .map(|outcome| StoredOutcome { key, fingerprint, ttl: Millis(1500), outcome });
        let bytes = encode_outcomes(&sent);
        assert_eq!(decode_outcomes(&bytes), Ok(sent.into()));
        for length in 0..bytes.len() {
            assert!(decode_outcomes(&bytes[..length]).is_err(), "{length}");
        }
        let endless = [VERSION, 253, 255, 255, 255, 255, 255, 255, 255, 0];
        assert!(decode_outcomes(&endless).is_err());
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(
            mut bytes in proptest::collection::vec(any::<u8>(), 0..200),
            known: bool,
        ) {
            if known && let Some(first) = bytes.first_mut() {
                *first = VERSION;
            }
            let bytes = Bytes::from(bytes);
            let request = RelayRequest::decode(&bytes);
            let response = decode_response(&bytes, "CREATE");
            if bytes.first() != Some(&VERSION) {
                prop_assert!(request.is_err() && response.is_err());
            }
        }
    }
}
