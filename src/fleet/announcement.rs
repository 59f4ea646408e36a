//! What a gateway tells of itself in one property of its gossip member.
//!
//! Text: base64 of a version byte and, for version 1, the fields of [`Announcement`] in bincode 2's
//! standard form. Fields may be added at the end: what follows those known here is not read. Last comes the
//! [seal](super::seal) of a fleet with a secret.
//!
//! Invariant: a value from outside costs at most [`BYTES_MAX`] bytes, whatever it says.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bincode::{Decode, Encode};
use serde::Serialize;

use super::seal::Secret;
use beegate_model::Millis;

/// Name of the property. Nobody but beegate uses it; brokers pass it on.
pub const PROPERTY: &str = "beegateFleet";
/// The form written, and the only one read.
const VERSION: u8 = 1;
/// Most bytes of a value, version included.
const BYTES_MAX: usize = 1024;
/// The same as base64.
const TEXT_MAX: usize = BYTES_MAX.div_ceil(3) * 4;
/// Longest host name with a port.
const LISTENER_MAX: usize = 253 + 6;

/// How long texts of an announcement may be, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Limit;

impl Limit {
    /// Of the fleet's id.
    pub const CLUSTER_ID: usize = 128;
    /// Of a member's id.
    pub const MEMBER_ID: usize = 128;
    /// Of a rack's id.
    pub const RACK: usize = 64;
    /// Of a version.
    pub const VERSION: usize = 32;
}

/// How much a gateway has to do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize)]
pub struct Load {
    /// Open gRPC connections of clients.
    pub connections: u32,
    /// Open job streams.
    pub streams: u32,
    /// ActivateJobs calls that are not answered yet.
    pub polls: u32,
    /// Commands being worked on.
    pub in_flight: u32,
}

/// A gateway, as it tells of itself. The order of the fields is that of the encoding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Announcement {
    /// Its fleet.
    pub cluster_id: String,
    /// Its name in the fleet.
    pub member_id: String,
    /// Where it runs; empty when it was not told.
    pub rack: String,
    /// `host:port` for gRPC clients.
    pub grpc: String,
    /// `host:port` for REST clients; empty where it serves none.
    pub rest: String,
    /// Its program's version.
    pub version: String,
    /// When its process started, by its own clock, in milliseconds since the epoch.
    pub started: i64,
    /// Grows with each announcement of the process, so that a receiver sees that it is a new one.
    pub sequence: u32,
    /// Whether it is about to end.
    pub draining: bool,
    /// How much it has to do.
    pub load: Load,
}

/// Why a value is not used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AnnouncementError {
    /// It is longer than any announcement.
    #[error("{0} characters are too many")]
    TooLong(usize),
    /// It is not base64, or nothing.
    #[error("is not base64")]
    NotBase64,
    /// Its form is not known here.
    #[error("version {0} is not known")]
    Version(u8),
    /// It is not what its version says.
    #[error("cannot be read: {0}")]
    Malformed(String),
    /// A text in it is none that a gateway may have.
    #[error("has no usable {0}")]
    Text(&'static str),
}

impl Announcement {
    /// The value of the property.
    ///
    /// # Errors
    /// [`AnnouncementError::Text`] or [`AnnouncementError::TooLong`]; what is written can be read.
    pub fn to_property(&self) -> Result<String, AnnouncementError> {
        self.to_sealed_property(&Secret::none(), "", Millis(0))
    }

    /// The same, sealed now by the gateway at `place`.
    ///
    /// # Errors
    /// As [`Self::to_property`].
    pub fn to_sealed_property(
        &self,
        secret: &Secret,
        place: &str,
        now: Millis,
    ) -> Result<String, AnnouncementError> {
        self.check()?;
        let mut bytes = vec![VERSION];
        let body = bincode::encode_to_vec(self, bincode::config::standard());
        bytes.extend(body.map_err(|error| AnnouncementError::Malformed(error.to_string()))?);
        secret.seal(place.as_bytes(), &mut bytes, now);
        match bytes.len() {
            len if len > BYTES_MAX => Err(AnnouncementError::TooLong(len)),
            _ => Ok(STANDARD.encode(bytes)),
        }
    }

    /// Reads the value of the property, which anybody may have written.
    ///
    /// # Errors
    /// Any [`AnnouncementError`].
    pub fn from_property(text: &str) -> Result<Self, AnnouncementError> {
        Self::read(text).map(|(announcement, _)| announcement)
    }

    /// Reads it together with the bytes that its seal is over, and the seal.
    pub(super) fn read(text: &str) -> Result<(Self, Vec<u8>), AnnouncementError> {
        if text.len() > TEXT_MAX {
            return Err(AnnouncementError::TooLong(text.len()));
        }
        let bytes = STANDARD.decode(text).map_err(|_| AnnouncementError::NotBase64)?;
        let (version, body) = bytes.split_first().ok_or(AnnouncementError::NotBase64)?;
        if *version != VERSION {
            return Err(AnnouncementError::Version(*version));
        }
        // No length in it can make bincode reserve more than the limit.
        let config = bincode::config::standard().with_limit::<BYTES_MAX>();
        let (announcement, _added_later): (Self, usize) = bincode::decode_from_slice(body, config)
            .map_err(|error| AnnouncementError::Malformed(error.to_string()))?;
        announcement.check()?;
        Ok((announcement, bytes))
    }

    fn check(&self) -> Result<(), AnnouncementError> {
        let needed = |text: &str, max| !text.is_empty() && is_plain(text, max);
        let checks = [
            ("cluster id", needed(&self.cluster_id, Limit::CLUSTER_ID)),
            ("member id", needed(&self.member_id, Limit::MEMBER_ID)),
            ("rack", is_plain(&self.rack, Limit::RACK)),
            ("version", is_plain(&self.version, Limit::VERSION)),
            ("gRPC listener", is_listener(&self.grpc)),
            ("REST listener", self.rest.is_empty() || is_listener(&self.rest)),
        ];
        match checks.iter().find(|(_, fine)| !fine) {
            Some((field, _)) => Err(AnnouncementError::Text(field)),
            None => Ok(()),
        }
    }
}

/// Whether a text may stand in logs, tables and answers as it is.
fn is_plain(text: &str, max: usize) -> bool {
    text.len() <= max && !text.chars().any(|c| c.is_control() || c.is_whitespace())
}

/// Whether a text is `host:port`, with IPv6 hosts in brackets, that a client can connect to.
#[must_use]
pub fn is_listener(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let port = port.bytes().all(|b| b.is_ascii_digit()) && port.parse::<u16>().is_ok_and(|p| p > 0);
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let host = match bracketed {
        Some(inside) => inside.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && !host.contains([':', '[', ']', '/', '@', ',']),
    };
    host && port && is_plain(text, LISTENER_MAX)
}

#[cfg(test)]
mod tests {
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
            load: Load { connections: 300, streams: 7, polls: 20, in_flight: 1 },
        }
    }

    #[test]
    fn the_form_is_stated() {
        let text = announcement().to_property().expect("plain");
        assert_eq!(
            text,
            "AQZvcmRlcnMJZ2F0ZXdheS0xBnpvbmUtYQ4xMC4wLjAuNzoyNjUwMA0xMC4wLjAuNzo4MDgwBTAuMS4w/QDQyp8X\
             AwAAAwD7LAEHFAE="
        );
        assert_eq!(Announcement::from_property(&text), Ok(announcement()));
    }

    #[test]
    fn fields_that_were_added_later_are_passed_over() {
        let text = announcement().to_property().expect("plain");
        let mut bytes = STANDARD.decode(text).expect("base64");
        bytes.extend([9; 40]);
        let read = Announcement::from_property(&STANDARD.encode(bytes));
        assert_eq!(read, Ok(announcement()));
    }

    #[test]
    fn what_is_not_ours_is_refused_with_the_reason() {
        use AnnouncementError as E;
        let refused = |bytes: &[u8]| Announcement::from_property(&STANDARD.encode(bytes));
        assert_eq!(Announcement::from_property(""), Err(E::NotBase64));
        assert_eq!(Announcement::from_property("a b"), Err(E::NotBase64));
        assert_eq!(refused(&[2, 1, 1]), Err(E::Version(2)));
        assert!(matches!(refused(&[1]), Err(E::Malformed(_))));
        // A text that announces four gigabytes.
        assert!(matches!(refused(&[1, 252, 255, 255, 255, 255]), Err(E::Malformed(_))));
        let long = "A".repeat(TEXT_MAX + 1);
        assert_eq!(Announcement::from_property(&long), Err(E::TooLong(TEXT_MAX + 1)));
        let with = |change: fn(&mut Announcement)| {
            let mut one = announcement();
            change(&mut one);
            one.to_property()
        };
        assert_eq!(with(|a| a.member_id.clear()), Err(E::Text("member id")));
        assert_eq!(with(|a| a.rack = "a\nb".to_owned()), Err(E::Text("rack")));
        assert_eq!(with(|a| a.grpc = "nowhere".to_owned()), Err(E::Text("gRPC listener")));
        assert_eq!(with(|a| a.version = "9".repeat(33)), Err(E::Text("version")));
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
            load: Load {
                connections: u32::MAX,
                streams: u32::MAX,
                polls: u32::MAX,
                in_flight: u32::MAX,
            },
        };
        let secret = Secret::new("0123456789abcdef", false);
        let text = longest.to_sealed_property(&secret, "g@host:1", Millis(1)).expect("fits");
        assert_eq!(Announcement::from_property(&text), Ok(longest));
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
        fn no_bytes_can_do_harm(bytes in proptest::collection::vec(any::<u8>(), 0..1200)) {
            if let Ok(read) = Announcement::from_property(&STANDARD.encode(&bytes)) {
                prop_assert!(read.to_property().is_ok());
            }
            let mut ours = vec![VERSION];
            ours.extend(&bytes);
            if let Ok(read) = Announcement::from_property(&STANDARD.encode(&ours)) {
                prop_assert!(read.to_property().is_ok());
            }
        }

        #[test]
        fn no_text_can_do_harm(text in "\\PC{0,1500}") {
            prop_assert!(Announcement::from_property(&text).is_err() || text.is_ascii());
        }

        #[test]
        fn a_broken_announcement_is_read_or_refused(
            flips in proptest::collection::vec((0_usize..200, any::<u8>()), 1..6),
            cut in 0_usize..200,
        ) {
            let text = announcement().to_property().expect("plain");
            let mut bytes = STANDARD.decode(text).expect("base64");
            for (at, value) in flips {
                let at = at % bytes.len();
                bytes[at] ^= value;
            }
            bytes.truncate(cut.max(1));
            if let Ok(read) = Announcement::from_property(&STANDARD.encode(&bytes)) {
                prop_assert!(read.to_property().is_ok());
            }
        }

        #[test]
        fn what_is_written_is_read(
            cluster in "[!-~]{1,128}",
            member in "[!-~]{1,128}",
            rack in "[!-~]{0,64}",
            port in 1_u16..,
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
                load: Load { connections, streams, polls, in_flight },
            };
            let text = one.to_property().expect("plain");
            prop_assert_eq!(Announcement::from_property(&text), Ok(one));
        }
    }
}
