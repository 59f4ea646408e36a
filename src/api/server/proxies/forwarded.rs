//! Finds the client in `x-forwarded-for` or `forwarded` (RFC 7239).
//!
//! Each proxy appends the address of its peer. Reading from the end, trusted proxies are skipped;
//! the first other address was seen by a trusted proxy and is the client. Earlier entries may be
//! forged.

use std::net::{IpAddr, SocketAddr};

use beegate_config::ForwardedHeader;

/// The maximum number of proxies in a chain.
const PROXIES_MAX: usize = 32;

/// The client according to the header's lines, in order; `None` if they contain no address.
pub(super) fn client(
    lines: &[&[u8]],
    header: ForwardedHeader,
    trusts: impl Fn(IpAddr) -> bool,
) -> Option<IpAddr> {
    let mut found = None;
    for element in elements(lines) {
        let node = match header {
            ForwardedHeader::XForwardedFor => Some(element),
            ForwardedHeader::Forwarded => parameter(element, b"for"),
        };
        // A node without an address (`unknown`, `_secret`) cannot be skipped.
        let Some(address) = node.and_then(address) else { break };
        found = Some(address);
        if !trusts(address) {
            break;
        }
    }
    found
}

/// The `proto` in the lines of `forwarded`, from the outermost trusted proxy that states one.
pub(super) fn scheme<'a>(lines: &[&'a [u8]], trusts: impl Fn(IpAddr) -> bool) -> Option<&'a str> {
    let mut found = None;
    for element in elements(lines) {
        found = parameter(element, b"proto").or(found);
        if !parameter(element, b"for").and_then(address).is_some_and(&trusts) {
            break;
        }
    }
    Some(std::str::from_utf8(found?).ok()?.trim().trim_matches('"'))
}

/// What each proxy has added, beginning with the nearest.
fn elements<'a>(lines: &[&'a [u8]]) -> impl Iterator<Item = &'a [u8]> {
    let lines = lines.iter().copied().rev();
    lines.flat_map(|line| line.rsplit(|byte| *byte == b',')).take(PROXIES_MAX)
}

/// The value of a parameter in a `forwarded` element. A quoted comma or semicolon could only be
/// part of an obfuscated name, which is not an address anyway.
fn parameter<'a>(element: &'a [u8], wanted: &[u8]) -> Option<&'a [u8]> {
    element.split(|byte| *byte == b';').find_map(|pair| {
        let (name, value) = pair.split_at_checked(pair.iter().position(|byte| *byte == b'=')?)?;
        name.trim_ascii().eq_ignore_ascii_case(wanted).then(|| value.get(1..)).flatten()
    })
}

/// Parses an address, with or without port, quotes and brackets.
fn address(text: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(text).ok()?.trim();
    let text = text.strip_circumfix('"', '"').unwrap_or(text);
    let bare = text.strip_circumfix('[', ']').unwrap_or(text);
    let address = bare.parse::<IpAddr>().ok();
    address.or_else(|| Some(text.parse::<SocketAddr>().ok()?.ip())).map(|ip| ip.to_canonical())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn trusts(address: IpAddr) -> bool {
        address.to_string().starts_with("10.")
    }

    fn simple(lines: &[&str]) -> Option<String> {
        let lines: Vec<&[u8]> = lines.iter().map(|line| line.as_bytes()).collect();
        client(&lines, ForwardedHeader::XForwardedFor, trusts).map(|found| found.to_string())
    }

    fn standard(line: &str) -> Option<String> {
        let found = client(&[line.as_bytes()], ForwardedHeader::Forwarded, trusts);
        found.map(|found| found.to_string())
    }

    #[test]
    fn x_forwarded_for_is_read_from_its_end() {
        let is = |lines: &[&str], wanted: &str| {
            assert_eq!(simple(lines).unwrap_or_default(), wanted, "{lines:?}");
        };
        is(&["192.0.2.1"], "192.0.2.1");
        is(&["203.0.113.9, 192.0.2.1"], "192.0.2.1");
        is(&["203.0.113.9, 192.0.2.1, 10.0.0.1,10.0.0.2"], "192.0.2.1");
        is(&["203.0.113.9", "192.0.2.1", "10.0.0.1"], "192.0.2.1");
        is(&["10.0.0.9, 10.0.0.1"], "10.0.0.9");
        is(&["2001:db8::1"], "2001:db8::1");
        is(&["[2001:db8::1]:4711"], "2001:db8::1");
        is(&["192.0.2.1:4711"], "192.0.2.1");
        is(&["::ffff:192.0.2.1"], "192.0.2.1");
        is(&["192.0.2.1, unknown, 10.0.0.1"], "10.0.0.1");
        for none in ["", " ", ",", "unknown", "192.0.2", "300.0.0.1", "192.0.2.1 x"] {
            is(&[none], "");
        }
    }

    #[test]
    fn forwarded_follows_rfc_7239() {
        let is = |line: &str, wanted: &str| {
            assert_eq!(standard(line).unwrap_or_default(), wanted, "{line}");
        };
        is("for=192.0.2.43", "192.0.2.43");
        is("For=\"[2001:db8:cafe::17]:4711\"", "2001:db8:cafe::17");
        is("for=192.0.2.60;proto=http;by=203.0.113.43", "192.0.2.60");
        is("proto=https; FOR = 192.0.2.60", "192.0.2.60");
        is("for=192.0.2.43, for=198.51.100.17, for=10.0.0.1", "198.51.100.17");
        is("for=192.0.2.43, for=_secret, for=10.0.0.1", "10.0.0.1");
        is("192.0.2.43", "");
        is("by=192.0.2.43", "");
        is("for=", "");
    }

    proptest! {
        #[test]
        fn arbitrary_input_does_not_panic(
            lines in prop::collection::vec("[0-9a-f.:,\"\\[\\]; =for]{0,60}", 0..4),
        ) {
            let bytes: Vec<&[u8]> = lines.iter().map(|line| line.as_bytes()).collect();
            for header in [ForwardedHeader::XForwardedFor, ForwardedHeader::Forwarded] {
                let found = client(&bytes, header, trusts);
                prop_assert!(found.is_none() || lines.iter().any(|line| !line.is_empty()));
            }
        }

        #[test]
        fn forged_entries_are_ignored(forged in "\\PC{0,60}", real: [u8; 4]) {
            prop_assume!(real[0] != 10);
            let real = IpAddr::from(real);
            let line = format!("{forged}, {real}, 10.0.0.3");
            let found = client(&[line.as_bytes()], ForwardedHeader::XForwardedFor, trusts);
            prop_assert_eq!(found, Some(real));
        }
    }
}
