//! The wire format of queries and outcomes, as they pass between gateways.
//!
//! A version byte followed by bincode 2's standard encoding. Strings and records are borrowed from
//! the input, so a declared length allocates nothing. Times count from the moment of sending,
//! because each gateway has its own clock.

use bincode::{BorrowDecode, Encode};
use bytes::Bytes;

use crate::fleet::subjects::{Adopted, BinaryMessage};
use beegate_model::{Key, Millis, PartitionId, Reply, ValueType};
use beegate_routing::idempotency::{
    Claim, Finding, Fingerprint, IdempotencyKey, Outcome, Query, StoredOutcome,
};
use beegate_runtime::clock::wall;

/// The only version that is written and read.
const VERSION: u8 = 1;
/// Bounds what the declared length of a list can make bincode allocate. No record is that large.
const DECODED_MAX: usize = 1 << 30;

/// Why a message from another gateway cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum MessageError {
    #[error("has the unknown version {0:?}")]
    Version(Option<u8>),
    #[error("cannot be read: {0}")]
    Malformed(String),
}

impl BinaryMessage for Query {
    fn encode(&self, _: Millis) -> Bytes {
        encode_query(self)
    }

    fn decode(bytes: &[u8], _: Millis) -> Result<Self, String> {
        decode_query(bytes).map_err(|error| format!("the query {error}"))
    }
}

impl BinaryMessage for Finding {
    fn encode(&self, now: Millis) -> Bytes {
        encode_finding(self, now)
    }

    fn decode(bytes: &[u8], at: Millis) -> Result<Self, String> {
        decode_finding(bytes, at).map_err(|error| format!("its response {error}"))
    }
}

impl BinaryMessage for Vec<StoredOutcome> {
    fn encode(&self, now: Millis) -> Bytes {
        encode_outcomes(self.iter(), now, wall())
    }

    fn decode(bytes: &[u8], at: Millis) -> Result<Self, String> {
        decode_outcomes(bytes, at, wall()).map_err(|error| format!("the outcomes {error}"))
    }
}

/// Any sealed response confirms.
impl BinaryMessage for Adopted {
    fn encode(&self, _: Millis) -> Bytes {
        Bytes::from_static(b"\x01")
    }

    fn decode(_: &[u8], _: Millis) -> Result<Self, String> {
        Ok(Self)
    }
}

fn write(form: impl Encode) -> Bytes {
    let mut bytes = vec![VERSION];
    let form = bincode::encode_to_vec(form, bincode::config::standard());
    bytes.extend(form.expect("writing to memory has no limit, and all forms can be written"));
    Bytes::from(bytes)
}

fn read<'a, F: BorrowDecode<'a, ()>>(bytes: &'a [u8]) -> Result<F, MessageError> {
    let Some((&VERSION, form)) = bytes.split_first() else {
        return Err(MessageError::Version(bytes.first().copied()));
    };
    let config = bincode::config::standard().with_limit::<DECODED_MAX>();
    let read = bincode::borrow_decode_from_slice(form, config);
    read.map(|(form, _)| form).map_err(|error| MessageError::Malformed(error.to_string()))
}

#[derive(BorrowDecode, Encode)]
struct QueryForm {
    key: [u8; 32],
    fingerprint: [u8; 32],
    duration_ms: i64,
    takes_claim: bool,
}

fn encode_query(query: &Query) -> Bytes {
    write(QueryForm {
        key: *query.key.bytes(),
        fingerprint: *query.fingerprint.bytes(),
        duration_ms: query.duration.0,
        takes_claim: query.takes_claim,
    })
}

fn decode_query(bytes: &[u8]) -> Result<Query, MessageError> {
    let form: QueryForm = read(bytes)?;
    Ok(Query {
        key: IdempotencyKey::from_bytes(form.key),
        fingerprint: Fingerprint::from_bytes(form.fingerprint),
        duration: Millis(form.duration_ms),
        takes_claim: form.takes_claim,
    })
}

#[derive(BorrowDecode, Encode)]
enum OutcomeForm<'a> {
    Replied { partition: u16, key: i64, value_type: u8, intent: u8, value: &'a [u8] },
    Unknown(&'a str),
    Unused { life_ms: i64 },
}

impl<'a> OutcomeForm<'a> {
    fn of(outcome: &'a Outcome, now: Millis) -> Self {
        match outcome {
            Outcome::Replied(reply) => Self::Replied {
                partition: reply.partition.0,
                key: reply.key.0,
                value_type: reply.value_type.to_wire(),
                intent: reply.intent,
                value: &reply.value,
            },
            Outcome::Unknown(cause) => Self::Unknown(cause),
            Outcome::Unused(claim) => Self::Unused { life_ms: (claim.expires - now).0 },
        }
    }

    /// It is copied, because it may be stored for longer than its message.
    fn outcome(self, sent_at: Millis) -> Outcome {
        match self {
            Self::Replied { partition, key, value_type, intent, value } => {
                Outcome::Replied(Reply {
                    partition: PartitionId(partition),
                    key: Key(key),
                    value_type: ValueType::from_wire(value_type),
                    intent,
                    value: Bytes::copy_from_slice(value),
                })
            }
            Self::Unknown(cause) => Outcome::Unknown(cause.to_owned()),
            Self::Unused { life_ms } => {
                Outcome::Unused(Claim { expires: sent_at + Millis(life_ms) })
            }
        }
    }
}

#[derive(BorrowDecode, Encode)]
enum FindingForm<'a> {
    Absent,
    Expiring,
    Silent,
    Reused,
    Running,
    Ended(OutcomeForm<'a>),
}

fn encode_finding(finding: &Finding, now: Millis) -> Bytes {
    write(match finding {
        Finding::Absent => FindingForm::Absent,
        Finding::Expiring => FindingForm::Expiring,
        Finding::Silent => FindingForm::Silent,
        Finding::Reused => FindingForm::Reused,
        Finding::Running => FindingForm::Running,
        Finding::Ended(outcome) => FindingForm::Ended(OutcomeForm::of(outcome, now)),
    })
}

/// `sent_at` must not be later than the moment at which the finding was encoded.
fn decode_finding(bytes: &[u8], sent_at: Millis) -> Result<Finding, MessageError> {
    Ok(match read(bytes)? {
        FindingForm::Absent => Finding::Absent,
        FindingForm::Expiring => Finding::Expiring,
        FindingForm::Silent => Finding::Silent,
        FindingForm::Reused => Finding::Reused,
        FindingForm::Running => Finding::Running,
        FindingForm::Ended(form) => Finding::Ended(form.outcome(sent_at)),
    })
}

#[derive(BorrowDecode, Encode)]
struct BatchForm<'a> {
    /// The sender's wall clock, by which a receiver notices that it was frozen meanwhile.
    wall_ms: i64,
    outcomes: Vec<StoredForm<'a>>,
}

#[derive(BorrowDecode, Encode)]
struct StoredForm<'a> {
    key: [u8; 32],
    fingerprint: [u8; 32],
    ttl_ms: i64,
    outcome: OutcomeForm<'a>,
}

/// Encodes outcomes for the gateway that adopts them.
fn encode_outcomes<'a>(
    outcomes: impl Iterator<Item = &'a StoredOutcome>,
    now: Millis,
    wall: Millis,
) -> Bytes {
    let forms = outcomes.map(|stored| StoredForm {
        key: *stored.key.bytes(),
        fingerprint: *stored.fingerprint.bytes(),
        ttl_ms: (stored.until - now).0,
        outcome: OutcomeForm::of(&stored.outcome, now),
    });
    write(BatchForm { wall_ms: wall.0, outcomes: forms.collect() })
}

fn decode_outcomes(
    bytes: &[u8],
    now: Millis,
    wall: Millis,
) -> Result<Vec<StoredOutcome>, MessageError> {
    let batch: BatchForm<'_> = read(bytes)?;
    let sent_at = now - (wall - Millis(batch.wall_ms)).max(Millis(0));
    let outcomes = batch.outcomes.into_iter().map(|form| StoredOutcome {
        key: IdempotencyKey::from_bytes(form.key),
        fingerprint: Fingerprint::from_bytes(form.fingerprint),
        until: sent_at + Millis(form.ttl_ms),
        outcome: form.outcome.outcome(sent_at),
    });
    Ok(outcomes.collect())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const KEY: [u8; 32] = [6; 32];
    const FINGERPRINT: [u8; 32] = [7; 32];

    fn outcomes(expires: i64) -> [Outcome; 3] {
        let reply = Reply {
            partition: PartitionId(3),
            key: Key(9),
            value_type: ValueType::ProcessInstanceResult,
            intent: 1,
            value: Bytes::from_static(b"\x80"),
        };
        let claim = Claim { expires: Millis(expires) };
        [Outcome::Replied(reply), Outcome::Unknown("why".to_owned()), Outcome::Unused(claim)]
    }

    fn stored(expires: i64) -> Vec<StoredOutcome> {
        let key = IdempotencyKey::from_bytes(KEY);
        let fingerprint = Fingerprint::from_bytes(FINGERPRINT);
        let until = Millis(expires + 1);
        outcomes(expires).map(|outcome| StoredOutcome { key, fingerprint, until, outcome }).into()
    }

    /// Gateways of other releases read these bytes. They follow bincode's specification: a signed
    /// number is doubled, and 251 introduces a number of two bytes.
    #[test]
    fn the_bytes_of_each_message_are_fixed() {
        use Finding::{Absent, Ended, Expiring, Reused, Running, Silent};
        let now = Millis(1_000);
        let query = Query {
            key: IdempotencyKey::from_bytes(KEY),
            fingerprint: Fingerprint::from_bytes(FINGERPRINT),
            duration: Millis(100),
            takes_claim: true,
        };
        assert_eq!(query.encode(now), [&[1][..], &KEY, &FINGERPRINT, &[200, 1]].concat());

        let [replied, unknown, unused] = outcomes(1_500);
        let findings: [(Finding, &[u8]); 8] = [
            (Absent, &[1, 0]),
            (Expiring, &[1, 1]),
            (Silent, &[1, 2]),
            (Reused, &[1, 3]),
            (Running, &[1, 4]),
            (Ended(replied), &[1, 5, 0, 3, 18, 21, 1, 1, 0x80]),
            (Ended(unknown), &[1, 5, 1, 3, b'w', b'h', b'y']),
            (Ended(unused), &[1, 5, 2, 251, 0xe8, 0x03]),
        ];
        for (finding, bytes) in findings {
            assert_eq!(finding.encode(now), bytes, "{finding:?}");
        }

        let batch = encode_outcomes(stored(1_010)[2..].iter(), now, Millis(50));
        assert_eq!(batch, [&[1, 100, 1][..], &KEY, &FINGERPRINT, &[22, 2, 20]].concat());
        assert_eq!(Adopted.encode(now), vec![1]);
    }

    #[test]
    fn a_query_round_trips() {
        let query = Query {
            key: IdempotencyKey::from_bytes(KEY),
            fingerprint: Fingerprint::from_bytes(FINGERPRINT),
            duration: Millis(1_500),
            takes_claim: true,
        };
        assert_eq!(decode_query(&encode_query(&query)), Ok(query));
    }

    #[test]
    fn a_finding_arrives_in_the_time_of_its_receiver() {
        use Finding::{Absent, Ended, Expiring, Reused, Running, Silent};
        let plain = [Absent, Expiring, Silent, Reused, Running].map(|it| (it.clone(), it));
        let ended = outcomes(1_500).map(Ended).into_iter().zip(outcomes(7_500).map(Ended));
        for (sent, received) in plain.into_iter().chain(ended) {
            let bytes = encode_finding(&sent, Millis(1_000));
            assert_eq!(decode_finding(&bytes, Millis(7_000)), Ok(received));
        }
    }

    #[test]
    fn a_batch_ages_while_its_receiver_is_frozen_and_never_gets_younger() {
        let bytes = encode_outcomes(stored(1_500).iter(), Millis(1_000), Millis(50_000));
        for (wall, expires) in [(50_000, 7_500), (50_400, 7_100), (20_000, 7_500)] {
            assert_eq!(decode_outcomes(&bytes, Millis(7_000), Millis(wall)), Ok(stored(expires)));
        }
    }

    #[test]
    fn a_cut_or_endless_batch_is_refused() {
        let decode = |bytes: &[u8]| decode_outcomes(bytes, Millis(0), Millis(0));
        let bytes = encode_outcomes(stored(1_500).iter(), Millis(0), Millis(0));
        for length in 0..bytes.len() {
            assert!(decode(&bytes[..length]).is_err(), "{length}");
        }
        assert!(decode(&[VERSION, 0, 253, 255, 255, 255, 255, 255, 255, 255, 0]).is_err());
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
            let query = decode_query(&bytes);
            let finding = decode_finding(&bytes, Millis(0));
            if bytes.first() != Some(&VERSION) {
                prop_assert!(query.is_err() && finding.is_err());
            }
        }
    }
}
