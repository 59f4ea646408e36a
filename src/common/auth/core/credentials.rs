//! Parses the `authorization` header: Basic (RFC 7617) and Bearer (RFC 6750).

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

use super::refusal::Refusal;

/// Maximum length of a Basic header, in bytes.
const VALUE_MAX: usize = 2048;

/// Padding is optional.
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A user name and password. It has no `Debug`, so that it cannot be logged by accident.
#[derive(PartialEq, Eq)]
pub struct Credentials {
    /// The user name.
    pub user: String,
    /// The password.
    pub password: Vec<u8>,
}

const BASIC: &[u8] = b"basic ";

/// The token of a header with the scheme Bearer.
pub fn bearer_token(value: &[u8]) -> Option<&[u8]> {
    strip_scheme(value, b"bearer ")
}

fn strip_scheme<'v>(value: &'v [u8], scheme: &[u8]) -> Option<&'v [u8]> {
    let (prefix, rest) = value.split_at_checked(scheme.len())?;
    prefix.eq_ignore_ascii_case(scheme).then(|| rest.trim_ascii())
}

impl Credentials {
    /// Whether a header has the scheme Basic.
    pub fn is_basic(value: &[u8]) -> bool {
        strip_scheme(value, BASIC).is_some()
    }

    /// Parses an `authorization` header.
    ///
    /// # Errors
    /// [`Refusal::NoCredentials`] for another scheme, [`Refusal::Malformed`].
    pub fn parse(value: &[u8]) -> Result<Self, Refusal> {
        if value.len() > VALUE_MAX {
            return Err(Refusal::Malformed("too long"));
        }
        let encoded = strip_scheme(value, BASIC).ok_or(Refusal::NoCredentials)?;
        let pair = LENIENT.decode(encoded).map_err(|_| Refusal::Malformed("not base64"))?;
        let colon = pair.iter().position(|byte| *byte == b':');
        let (user, password) =
            pair.split_at(colon.ok_or(Refusal::Malformed("no colon after the user"))?);
        let user = String::from_utf8(user.to_vec()).map_err(|_| Refusal::Malformed("not UTF-8"))?;
        Ok(Self { user, password: password.get(1..).unwrap_or_default().to_vec() })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;

    use super::*;

    fn parsed(value: &[u8]) -> Result<(String, Vec<u8>), Refusal> {
        Credentials::parse(value).map(|it| (it.user, it.password))
    }

    #[test]
    fn user_and_password_are_parsed() {
        // The example of RFC 7617.
        let aladdin = ("Aladdin".to_owned(), b"open sesame".to_vec());
        for value in [
            "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==",
            "basic  QWxhZGRpbjpvcGVuIHNlc2FtZQ",
            "BASIC QWxhZGRpbjpvcGVuIHNlc2FtZQ== ",
        ] {
            assert_eq!(parsed(value.as_bytes()), Ok(aladdin.clone()), "{value}");
        }
        let colons = LENIENT.encode("a:b:c:");
        let expected = Ok(("a".to_owned(), b"b:c:".to_vec()));
        assert_eq!(parsed(format!("Basic {colons}").as_bytes()), expected);
        let empty = LENIENT.encode("a:");
        assert_eq!(parsed(format!("Basic {empty}").as_bytes()), Ok(("a".to_owned(), Vec::new())));
    }

    #[test]
    fn other_schemes_and_malformed_values_are_refused() {
        for other in ["", "Basic", "Bearer abc", "QWxhZGRpbjpvcGVuIHNlc2FtZQ=="] {
            assert_eq!(parsed(other.as_bytes()), Err(Refusal::NoCredentials), "{other}");
        }
        let nameless = LENIENT.encode("nothing");
        let binary = LENIENT.encode(b"\xff\xfe:x");
        let long = LENIENT.encode(format!("a:{}", "b".repeat(3000)));
        for bad in ["!", &nameless, &binary, &long, ""] {
            let refused = parsed(format!("Basic {bad}").as_bytes());
            assert_matches!(refused, Err(Refusal::Malformed(_)), "{bad:.20}");
        }
    }

    proptest! {
        #[test]
        fn credentials_round_trip(user in "[^:]{0,40}", password in ".{0,40}") {
            let value = format!("Basic {}", LENIENT.encode(format!("{user}:{password}")));
            prop_assert_eq!(parsed(value.as_bytes()), Ok((user, password.into_bytes())));
        }

        #[test]
        fn parsing_never_panics(value in proptest::collection::vec(any::<u8>(), 0..64)) {
            drop(parsed(&value));
            drop(parsed(&[b"Basic ", &value[..]].concat()));
        }
    }

    #[test]
    fn a_header_may_have_2_kib() {
        let header = |bytes| format!("{:bytes$}", "Basic YTpi");
        assert!(parsed(header(2048).as_bytes()).is_ok());
        assert_eq!(parsed(header(2049).as_bytes()).err(), Some(Refusal::Malformed("too long")));
    }
}
