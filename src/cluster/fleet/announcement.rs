//! The announcement that a gateway publishes as a gossip member property.
//!
//! The value is base64 of a version byte followed, in version 1, by the fields of [`Announcement`]
//! in bincode 2's standard encoding. The number of REST connections follows in four little-endian
//! bytes, then a byte that is 1 if the gateway shares idempotency keys, and then the digest of its
//! access rules in eight little-endian bytes. These are left out as far as they are 0.
//! In a fleet with a secret the [seal](super::seal) comes last. Readers ignore
//! appended fields that they do not know, and tell them from seals by being shorter than one.
//!
//! Any gossip member can set the property, so it is read in two steps. [`Envelope::open`] checks
//! its size and version without bincode, and [`Envelope::decode`] runs bincode only after the MAC
//! check.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use serde::Serialize;

use super::seal::{SEAL, SealError, Secret};
use beegate_model::Millis;

/// Name of the property. Only beegate uses it; brokers pass it on.
pub const PROPERTY: &str = "beegateFleet";
/// The only format version.
const VERSION: u8 = 1;
/// The version of the protocol by which gateways share idempotency keys. Others count as none.
const KEYS_VERSION: u8 = 2;
/// Maximum size of a value, including the version byte.
const BYTES_MAX: usize = 1024;
/// [`BYTES_MAX`] after base64 encoding.
const BASE64_MAX: usize = BYTES_MAX.div_ceil(3) * 4;
/// Maximum length of `host:port`.
const LISTENER_MAX: usize = 253 + 6;

/// Maximum lengths of an announcement's strings, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Limit;

impl Limit {
    /// The fleet id.
    pub const CLUSTER_ID: usize = 128;
    /// A member id.
    pub const MEMBER_ID: usize = 128;
    /// A rack id.
    pub const RACK: usize = 64;
    /// A version.
    pub const VERSION: usize = 32;
}

/// A gateway's load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Load {
    /// Open gRPC client connections.
    pub connections: u32,
    /// Open job streams.
    pub streams: u32,
    /// Open ActivateJobs calls.
    pub polls: u32,
    /// Commands in flight.
    pub in_flight: u32,
    /// Open REST client connections.
    pub rest_connections: u32,
}

/// Only the fields that every release has.
impl Encode for Load {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        (self.connections, self.streams, self.polls, self.in_flight).encode(encoder)
    }
}

impl<Context> Decode<Context> for Load {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (connections, streams, polls, in_flight) = Decode::decode(decoder)?;
        Ok(Self { connections, streams, polls, in_flight, rest_connections: 0 })
    }
}

/// A gateway's description of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announcement {
    /// Its fleet.
    pub cluster_id: String,
    /// Its name in the fleet.
    pub member_id: String,
    /// Its rack; empty if none is configured.
    pub rack: String,
    /// `host:port` for gRPC clients.
    pub grpc: String,
    /// `host:port` for REST clients; empty if REST is disabled.
    pub rest: String,
    /// Its beegate version.
    pub version: String,
    /// When its process started, by its own clock, in milliseconds since the epoch.
    pub started: i64,
    /// Incremented with each announcement, so that receivers recognise a new one.
    pub sequence: u32,
    /// Whether it is shutting down or not ready.
    pub draining: bool,
    /// Its load.
    pub load: Load,
    /// Whether it honours idempotency keys and shares them; false if its release does not say.
    pub shares_keys: bool,
    /// The digest of its access rules; 0 if it has none.
    pub access_rules: u64,
}

/// Only the fields that every release has.
impl Encode for Announcement {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        (&self.cluster_id, &self.member_id, &self.rack, &self.grpc, &self.rest).encode(encoder)?;
        (&self.version, self.started, self.sequence, self.draining, self.load).encode(encoder)
    }
}

impl<Context> Decode<Context> for Announcement {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (cluster_id, member_id, rack, grpc, rest) = Decode::decode(decoder)?;
        let (version, started, sequence, draining, load) = Decode::decode(decoder)?;
        Ok(Self {
            cluster_id,
            member_id,
            rack,
            grpc,
            rest,
            version,
            started,
            sequence,
            draining,
            load,
            shares_keys: false,
            access_rules: 0,
        })
    }
}

/// Why a property value is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AnnouncementError {
    /// It exceeds the size limit.
    #[error("{0} characters are too many")]
    TooLong(usize),
    /// It is empty or not base64.
    #[error("is not base64")]
    NotBase64,
    /// Its format version is unsupported.
    #[error("version {0} is not supported")]
    Version(u8),
    /// It does not match its format.
    #[error("cannot be read: {0}")]
    Malformed(String),
    /// The named field is invalid.
    #[error("has an invalid {0}")]
    Field(&'static str),
}

impl Announcement {
    /// Encodes the property value without a seal.
    ///
    /// # Errors
    /// [`AnnouncementError::Field`] or [`AnnouncementError::TooLong`] if receivers would reject it.
    pub fn to_property(&self) -> Result<String, AnnouncementError> {
        self.to_sealed_property(&Secret::none(), "", Millis(0))
    }

    /// Encodes the property value, sealed for the given [`seal_context`](crate::seal_context).
    ///
    /// # Errors
    /// As [`Self::to_property`].
    pub fn to_sealed_property(
        &self,
        secret: &Secret,
        context: &str,
        now: Millis,
    ) -> Result<String, AnnouncementError> {
        self.check()?;
        let mut bytes = vec![VERSION];
        let body = bincode::encode_to_vec(self, bincode::config::standard());
        bytes.extend(body.map_err(|error| AnnouncementError::Malformed(error.to_string()))?);
        let has_rules = self.access_rules != 0;
        if self.load.rest_connections > 0 || self.shares_keys || has_rules {
            bytes.extend(self.load.rest_connections.to_le_bytes());
        }
        if self.shares_keys || has_rules {
            bytes.push(if self.shares_keys { KEYS_VERSION } else { 0 });
        }
        if has_rules {
            bytes.extend(self.access_rules.to_le_bytes());
        }
        secret.seal(context.as_bytes(), &mut bytes, now);
        match bytes.len() {
            len if len > BYTES_MAX => Err(AnnouncementError::TooLong(len)),
            _ => Ok(STANDARD.encode(bytes)),
        }
    }

    fn check(&self) -> Result<(), AnnouncementError> {
        let needed = |value: &str, max| !value.is_empty() && is_plain(value, max);
        let checks = [
            ("cluster id", needed(&self.cluster_id, Limit::CLUSTER_ID)),
            ("member id", needed(&self.member_id, Limit::MEMBER_ID)),
            ("rack", is_plain(&self.rack, Limit::RACK)),
            ("version", is_plain(&self.version, Limit::VERSION)),
            ("gRPC listener", is_listener(&self.grpc)),
            ("REST listener", self.rest.is_empty() || is_listener(&self.rest)),
        ];
        match checks.iter().find(|(_, fine)| !fine) {
            Some((field, _)) => Err(AnnouncementError::Field(field)),
            None => Ok(()),
        }
    }
}

/// A received property value that is not authenticated or decoded yet.
#[derive(Debug)]
pub(crate) struct Envelope {
    bytes: Vec<u8>,
    /// The fleet that the sender claims to belong to.
    pub(crate) cluster_id: String,
    /// The member id that it claims, to list it by if authentication fails.
    pub(crate) member_id: String,
    /// The gRPC address that it claims, for the same purpose.
    pub(crate) grpc: String,
}

/// Why an [`Envelope`] yields no announcement.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    Unauthenticated(SealError),
    Invalid(AnnouncementError),
}

impl Envelope {
    /// Checks size and version, and reads the strings that identify the sender.
    pub(crate) fn open(value: &str) -> Result<Self, AnnouncementError> {
        if value.len() > BASE64_MAX {
            return Err(AnnouncementError::TooLong(value.len()));
        }
        let bytes = STANDARD.decode(value).map_err(|_| AnnouncementError::NotBase64)?;
        let (version, mut rest) = bytes.split_first().ok_or(AnnouncementError::NotBase64)?;
        if *version != VERSION {
            return Err(AnnouncementError::Version(*version));
        }
        let mut next = |field, max| {
            let string = take_string(&mut rest).filter(|string| is_plain(string, max));
            string.map(str::to_owned).ok_or(AnnouncementError::Field(field))
        };
        let cluster_id = next("cluster id", Limit::CLUSTER_ID)?;
        let member_id = next("member id", Limit::MEMBER_ID)?;
        next("rack", Limit::RACK)?;
        let grpc = next("gRPC listener", LISTENER_MAX)?;
        Ok(Self { bytes, cluster_id, member_id, grpc })
    }

    /// Verifies the MAC, then decodes the announcement. The flag says whether the MAC is valid; it
    /// can be false only if `secret` admits unauthenticated peers.
    pub(crate) fn decode(
        &self,
        secret: &Secret,
        context: &str,
        now: Millis,
    ) -> Result<(Announcement, bool), Rejection> {
        let authenticated = match secret.verify(context.as_bytes(), &self.bytes, now) {
            Ok(()) => true,
            Err(_) if secret.admits_unauthenticated() => false,
            Err(error) => return Err(Rejection::Unauthenticated(error)),
        };
        // The limit bounds what a declared length can make bincode allocate.
        let config = bincode::config::standard().with_limit::<BYTES_MAX>();
        let body = self.bytes.get(1..).unwrap_or_default();
        let (mut announcement, length): (Announcement, usize) =
            bincode::decode_from_slice(body, config).map_err(|error| {
                Rejection::Invalid(AnnouncementError::Malformed(error.to_string()))
            })?;
        let appended = body.get(length..).unwrap_or_default();
        let before_seals = &appended[..appended.len() % SEAL];
        if let Some((count, rest)) = before_seals.split_first_chunk() {
            announcement.load.rest_connections = u32::from_le_bytes(*count);
            announcement.shares_keys = rest.first() == Some(&KEYS_VERSION);
            let digest = rest.get(1..).and_then(<[u8]>::first_chunk);
            announcement.access_rules = digest.copied().map_or(0, u64::from_le_bytes);
        }
        announcement.check().map_err(Rejection::Invalid)?;
        Ok((announcement, authenticated))
    }
}

/// Splits off a string whose length prefix is one byte below 251, or 251 and a little-endian `u16`.
fn take_string<'a>(bytes: &mut &'a [u8]) -> Option<&'a str> {
    let (length, rest) = match *bytes {
        [length @ ..251, rest @ ..] => (u16::from(*length), rest),
        [251, low, high, rest @ ..] => (u16::from_le_bytes([*low, *high]), rest),
        _ => return None,
    };
    let (string, rest) = rest.split_at_checked(length.into())?;
    *bytes = rest;
    std::str::from_utf8(string).ok()
}

/// Whether a string is safe to include in logs, tables and responses without escaping.
fn is_plain(value: &str, max: usize) -> bool {
    value.len() <= max && !value.chars().any(|c| c.is_control() || c.is_whitespace())
}

/// Whether a string is a `host:port` that a client can connect to, with IPv6 hosts in brackets.
pub fn is_listener(value: &str) -> bool {
    let Some((host, port)) = value.rsplit_once(':') else { return false };
    let port = port.bytes().all(|b| b.is_ascii_digit()) && port.parse::<u16>().is_ok_and(|p| p > 0);
    let bracketed = host.strip_circumfix('[', ']');
    let host = match bracketed {
        Some(inside) => inside.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && !host.contains([':', '[', ']', '/', '@', ',']),
    };
    host && port && is_plain(value, LISTENER_MAX)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;

    use super::*;

    fn announcement() -> Announcement {
        Announcement {
            cluster_id: "orders".to_owned(),
            member_id: "gateway-1".to_owned(),
            rack: "zone-a".to_owned(),
            grpc: "10.0.0.7:26500".to_owned(),
            rest: "10.0.0.7:8080".to_owned(),
            version: "0.1.0".to_owned(),
            started: 1_700_000_000_000,
            sequence: 3,
            draining: false,
            load: Load {
                connections: 300,
                streams: 7,
                polls: 20,
                in_flight: 1,
                rest_connections: 0,
            },
            shares_keys: false,
            access_rules: 0,
        }
    }

    fn from_property(value: &str) -> Result<Announcement, AnnouncementError> {
        match Envelope::open(value)?.decode(&Secret::none(), "", Millis(0)) {
            Ok((announcement, _)) => Ok(announcement),
            Err(Rejection::Invalid(error)) => Err(error),
            Err(other) => panic!("a fleet without a secret admits every peer: {other:?}"),
        }
    }

    #[test]
    fn the_mac_is_checked_before_bincode_runs() {
        let secret = Secret::new("0123456789abcdef", false);
        let value = announcement().to_property().expect("plain");
        let mut bytes = STANDARD.decode(value).expect("base64");
        // Valid up to the gRPC address, then bytes that bincode rejects.
        bytes.truncate(40);
        bytes.push(0xff);
        let decode = |bytes: &[u8]| {
            let envelope = Envelope::open(&STANDARD.encode(bytes)).expect("a valid header");
            assert_eq!((&*envelope.member_id, &*envelope.grpc), ("gateway-1", "10.0.0.7:26500"));
            envelope.decode(&secret, "g@host:1", Millis(1))
        };
        assert_eq!(decode(&bytes), Err(Rejection::Unauthenticated(SealError::Mac)));
        secret.seal(b"g@host:1", &mut bytes, Millis(1));
        assert_matches!(decode(&bytes), Err(Rejection::Invalid(AnnouncementError::Malformed(_))));
    }

    /// Gateways of different releases share a fleet during a rolling upgrade.
    #[test]
    fn the_sealed_wire_format_is_stable() {
        let value = "AQZvcmRlcnMJZ2F0ZXdheS0xBnpvbmUtYQ4xMC4wLjAuNzoyNjUwMA0xMC4wLjAuNzo4MDgwBTAuMS\
                     4w/QDQyp8XAwAAAwD7LAEHFAEAaOXPiwEAAGC91g6rTT5c8BCBlbloMG7xO2kYqqwjHsfp5ULwY8kE";
        let secret = Secret::new("0123456789abcdef", false);
        let now = Millis(1_700_000_000_000);
        let sealed = announcement().to_sealed_property(&secret, "g@host:1", now);
        assert_eq!(sealed.as_deref(), Ok(value));
        let decoded = Envelope::open(value).expect("valid").decode(&secret, "g@host:1", now);
        assert_eq!(decoded, Ok((announcement(), true)));
    }

    #[test]
    fn the_wire_format_is_stable() {
        let value = announcement().to_property().expect("plain");
        assert_eq!(
            value,
            "AQZvcmRlcnMJZ2F0ZXdheS0xBnpvbmUtYQ4xMC4wLjAuNzoyNjUwMA0xMC4wLjAuNzo4MDgwBTAuMS4w/QDQyp8X\
             AwAAAwD7LAEHFAE="
        );
        assert_eq!(from_property(&value), Ok(announcement()));
    }

    #[test]
    fn newer_fields_are_appended_and_no_seal_is_taken_for_them() {
        let released =
            STANDARD.decode(announcement().to_property().expect("plain")).expect("base64");
        let one = Secret::new("0123456789abcdef", false);
        for secret in [Secret::none(), one.clone(), one.replacing("fedcba9876543210")] {
            for (count, shares_keys, access_rules) in [
                (0, false, 0),
                (7, false, 0),
                (0, true, 0),
                (7, true, 0),
                (0, false, 1),
                (7, true, u64::MAX),
            ] {
                let mut sent = Announcement { shares_keys, access_rules, ..announcement() };
                sent.load.rest_connections = count;
                let value = sent.to_sealed_property(&secret, "g", Millis(1)).expect("fits");
                assert!(STANDARD.decode(&value).expect("base64").starts_with(&released));
                assert_eq!(from_property(&value), Ok(sent));
            }
        }
    }

    #[test]
    fn keys_are_not_shared_with_the_protocol_of_0_2_0() {
        let value = Announcement { shares_keys: true, ..announcement() }.to_property();
        let mut bytes = STANDARD.decode(value.expect("plain")).expect("base64");
        // That release writes 1, and takes nothing else for true.
        assert_ne!(bytes.pop(), Some(1));
        bytes.push(1);
        assert_eq!(from_property(&STANDARD.encode(bytes)), Ok(announcement()));
    }

    #[test]
    fn trailing_fields_are_ignored() {
        let value = announcement().to_property().expect("plain");
        let mut bytes = STANDARD.decode(value).expect("base64");
        bytes.extend([9; 40]);
        let read = from_property(&STANDARD.encode(bytes));
        assert_eq!(read, Ok(announcement()));
    }

    #[test]
    fn invalid_values_are_rejected_with_the_reason() {
        use AnnouncementError as E;
        let refused = |bytes: &[u8]| from_property(&STANDARD.encode(bytes));
        assert_eq!(from_property(""), Err(E::NotBase64));
        assert_eq!(from_property("a b"), Err(E::NotBase64));
        assert_eq!(refused(&[2, 1, 1]), Err(E::Version(2)));
        assert_eq!(refused(&[1]), Err(E::Field("cluster id")));
        // A string with a declared length of 4 GiB.
        assert_matches!(refused(&[1, 0, 0, 0, 0, 252, 255, 255, 255, 255]), Err(E::Malformed(_)));
        let long = "A".repeat(BASE64_MAX + 1);
        assert_eq!(from_property(&long), Err(E::TooLong(BASE64_MAX + 1)));
        let with = |change: fn(&mut Announcement)| {
            let mut one = announcement();
            change(&mut one);
            one.to_property()
        };
        assert_eq!(with(|a| a.member_id.clear()), Err(E::Field("member id")));
        assert_eq!(with(|a| a.rack = "a\nb".to_owned()), Err(E::Field("rack")));
        assert_eq!(with(|a| a.grpc = "nowhere".to_owned()), Err(E::Field("gRPC listener")));
        assert_eq!(with(|a| a.version = "9".repeat(33)), Err(E::Field("version")));
    }

    #[test]
    fn the_longest_announcement_fits() {
        let longest = Announcement {
            cluster_id: "c".repeat(Limit::CLUSTER_ID),
            member_id: "m".repeat(Limit::MEMBER_ID),
            rack: "r".repeat(Limit::RACK),
            grpc: format!("{}:65535", "g".repeat(253)),
            rest: format!("{}:65535", "h".repeat(253)),
            version: "v".repeat(Limit::VERSION),
            started: i64::MIN,
            sequence: u32::MAX,
            draining: true,
            access_rules: u64::MAX,
            load: Load {
                connections: u32::MAX,
                streams: u32::MAX,
                polls: u32::MAX,
                in_flight: u32::MAX,
                rest_connections: u32::MAX,
            },
            shares_keys: true,
        };
        let secret = Secret::new("0123456789abcdef", false);
        let value = longest.to_sealed_property(&secret, "g@host:1", Millis(1)).expect("fits");
        assert_eq!(from_property(&value), Ok(longest));
    }

    #[test]
    fn listeners_have_a_host_and_a_port() {
        for good in ["a:1", "gateway-0.zeebe:26500", "10.0.0.1:65535", "[::1]:80"] {
            assert!(is_listener(good), "{good}");
        }
        for bad in
            ["", "a", "a:", ":1", "a:0", "a:65536", "a:+1", "::1:80", "[x]:1", "a b:1", "a/b:1"]
        {
            assert!(!is_listener(bad), "{bad}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_are_handled(bytes in proptest::collection::vec(any::<u8>(), 0..1200)) {
            if let Ok(read) = from_property(&STANDARD.encode(&bytes)) {
                prop_assert!(read.to_property().is_ok());
            }
            let mut ours = vec![VERSION];
            ours.extend(&bytes);
            if let Ok(read) = from_property(&STANDARD.encode(&ours)) {
                prop_assert!(read.to_property().is_ok());
            }
        }

        #[test]
        fn arbitrary_strings_are_handled(value in "\\PC{0,1500}") {
            prop_assert!(from_property(&value).is_err() || value.is_ascii());
        }

        #[test]
        fn a_corrupted_announcement_is_decoded_or_rejected(
            flips in proptest::collection::vec((0_usize..200, any::<u8>()), 1..6),
            cut in 0_usize..200,
        ) {
            let value = announcement().to_property().expect("plain");
            let mut bytes = STANDARD.decode(value).expect("base64");
            for (at, value) in flips {
                let at = at % bytes.len();
                bytes[at] ^= value;
            }
            bytes.truncate(cut.max(1));
            if let Ok(read) = from_property(&STANDARD.encode(&bytes)) {
                prop_assert!(read.to_property().is_ok());
            }
        }

        #[test]
        fn announcements_round_trip(
            cluster in "[!-~]{1,128}",
            member in "[!-~]{1,128}",
            rack in "[!-~]{0,64}",
            port in 1_u16..,
            rest_connections: u32,
            shares_keys: bool,
            access_rules: u64,
            numbers: (i64, u32, bool, u32, u32, u32, u32),
        ) {
            let (started, sequence, draining, connections, streams, polls, in_flight) = numbers;
            let one = Announcement {
                cluster_id: cluster,
                member_id: member,
                rack,
                grpc: format!("gateway:{port}"),
                rest: String::new(),
                version: "1".to_owned(),
                started,
                sequence,
                draining,
                load: Load { connections, streams, polls, in_flight, rest_connections },
                shares_keys,
                access_rules,
            };
            let value = one.to_property().expect("plain");
            prop_assert_eq!(from_property(&value), Ok(one));
        }
    }
}
