//! Parser for the PROXY protocol header, versions 1 and 2 (sans-IO).
//!
//! A TCP proxy sends it before any client data, to identify the client (haproxy.org,
//! `proxy-protocol.txt`). Version 1 is a line of text and version 2 is binary. The TLVs after the
//! addresses in version 2 are skipped.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The start of a version 2 header.
const SIGNATURE: [u8; 12] = *b"\r\n\r\n\0\r\nQUIT\n";
/// The start of a version 1 header.
const PREFIX: &[u8] = b"PROXY ";
/// The longest version 1 line, including CRLF.
const LINE_MAX: usize = 107;
/// Bytes of version 2 before the addresses.
pub(super) const FIXED: usize = 16;
/// The longest accepted version 2 header: the addresses and the usual TLVs.
pub(super) const LENGTH_MAX: usize = 2048;

/// The result of parsing the first bytes of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Read {
    /// More bytes are needed.
    Incomplete,
    /// No header.
    Absent,
    /// A header that breaks the protocol, or is too long.
    Invalid,
    /// A complete header.
    Complete {
        /// Its length in bytes.
        length: usize,
        /// The client; `None` for the proxy's own connections and unknown clients.
        client: Option<SocketAddr>,
    },
}

/// Whether a connection's first bytes are those of a header.
pub(crate) fn is_header(bytes: &[u8]) -> bool {
    bytes.starts_with(&SIGNATURE) || bytes.starts_with(PREFIX)
}

/// Reads a header from the first bytes of a connection.
pub(super) fn read(bytes: &[u8]) -> Read {
    let begins = |with: &[u8]| bytes.iter().zip(with).all(|(a, b)| a == b);
    if begins(&SIGNATURE) {
        if bytes.len() < FIXED { Read::Incomplete } else { binary(bytes) }
    } else if begins(PREFIX) {
        if bytes.len() < PREFIX.len() { Read::Incomplete } else { line(bytes) }
    } else {
        Read::Absent
    }
}

fn line(bytes: &[u8]) -> Read {
    let within = bytes.get(..LINE_MAX).unwrap_or(bytes);
    let Some(end) = within.windows(2).position(|pair| pair == b"\r\n") else {
        return if bytes.len() < LINE_MAX { Read::Incomplete } else { Read::Invalid };
    };
    let client =
        within.get(PREFIX.len()..end).and_then(|line| named(std::str::from_utf8(line).ok()?));
    client.map_or(Read::Invalid, |client| Read::Complete { length: end + 2, client })
}

/// The client in a version 1 line. The outer `None` means that the line is invalid.
fn named(line: &str) -> Option<Option<SocketAddr>> {
    let mut words = line.split(' ');
    let of_family: fn(&IpAddr) -> bool = match words.next()? {
        // The rest of the line is ignored.
        "UNKNOWN" => return Some(None),
        "TCP4" => IpAddr::is_ipv4,
        "TCP6" => IpAddr::is_ipv6,
        _ => return None,
    };
    let mut address = || words.next()?.parse::<IpAddr>().ok().filter(of_family);
    let source = address()?;
    let _destination = address()?;
    let mut port = || words.next()?.parse::<u16>().ok();
    let source_port = port()?;
    let _destination_port = port()?;
    words.next().is_none().then_some(Some(SocketAddr::new(source.to_canonical(), source_port)))
}

fn binary(bytes: &[u8]) -> Read {
    let Some(&[version_and_command, family, high, low]) = bytes.get(SIGNATURE.len()..FIXED) else {
        return Read::Incomplete;
    };
    let length = FIXED + usize::from(u16::from_be_bytes([high, low]));
    if version_and_command >> 4 != 2 || length > LENGTH_MAX {
        return Read::Invalid;
    }
    let Some(addresses) = bytes.get(FIXED..length) else { return Read::Incomplete };
    let client = match (version_and_command & 0xf, family) {
        // LOCAL: a health check by the proxy.
        (0, _) => Some(None),
        (1, 0x11) => ipv4(addresses).map(Some),
        (1, 0x21) => ipv6(addresses).map(Some),
        // Addresses of other families are of no use here.
        (1, _) => Some(None),
        _ => None,
    };
    client.map_or(Read::Invalid, |client| Read::Complete { length, client })
}

/// The layout is source, destination, source port, destination port.
fn ipv4(addresses: &[u8]) -> Option<SocketAddr> {
    let source: [u8; 4] = addresses.get(..4)?.try_into().ok()?;
    let ports: [u8; 4] = addresses.get(8..12)?.try_into().ok()?;
    let port = u16::from_be_bytes([ports[0], ports[1]]);
    Some(SocketAddr::new(Ipv4Addr::from(source).into(), port))
}

fn ipv6(addresses: &[u8]) -> Option<SocketAddr> {
    let source: [u8; 16] = addresses.get(..16)?.try_into().ok()?;
    let ports: [u8; 4] = addresses.get(32..36)?.try_into().ok()?;
    let port = u16::from_be_bytes([ports[0], ports[1]]);
    Some(SocketAddr::new(IpAddr::from(Ipv6Addr::from(source)).to_canonical(), port))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn version_2(command: u8, family: u8, content: &[u8]) -> Vec<u8> {
        let length = u16::try_from(content.len()).expect("short").to_be_bytes();
        [&SIGNATURE[..], &[0x20 | command, family], &length, content].concat()
    }

    fn of(client: SocketAddr) -> Vec<u8> {
        match client.ip() {
            IpAddr::V4(ip) => {
                let ports = client.port().to_be_bytes();
                version_2(1, 0x11, &[&ip.octets()[..], &[10, 0, 0, 1], &ports, &[0, 1]].concat())
            }
            IpAddr::V6(ip) => {
                let ports = client.port().to_be_bytes();
                version_2(1, 0x21, &[&ip.octets()[..], &[1; 16], &ports, &[0, 1]].concat())
            }
        }
    }

    fn complete(length: usize, client: &str) -> Read {
        Read::Complete { length, client: client.parse().ok() }
    }

    #[test]
    fn version_1_is_a_line() {
        let is = |line: &str, wanted: Read| assert_eq!(read(line.as_bytes()), wanted, "{line:?}");
        let line = "PROXY TCP4 192.0.2.7 10.0.0.1 56324 443\r\n";
        is(line, complete(line.len(), "192.0.2.7:56324"));
        is(&format!("{line}GET / HTTP/1.1\r\n"), complete(line.len(), "192.0.2.7:56324"));
        let line = "PROXY TCP6 2001:db8::7 ::1 1 2\r\n";
        is(line, complete(line.len(), "[2001:db8::7]:1"));
        is("PROXY UNKNOWN\r\n", complete(15, ""));
        is("PROXY UNKNOWN ffff:f...f:ffff ffff:f...f:ffff 65535 65535\r\n", complete(59, ""));
        is(&format!("PROXY UNKNOWN {}\r\n", "x".repeat(91)), complete(107, ""));
        is(&format!("PROXY UNKNOWN {}\r\n", "x".repeat(92)), Read::Invalid);
        for invalid in [
            "PROXY \r\n",
            "PROXY TCP4\r\n",
            "PROXY TCP4 2001:db8::7 ::1 1 2\r\n",
            "PROXY TCP6 192.0.2.7 10.0.0.1 1 2\r\n",
            "PROXY TCP4 192.0.2.7 10.0.0.1 1 65536\r\n",
            "PROXY TCP4 192.0.2.7 10.0.0.1 1 2 3\r\n",
            "PROXY TCP4  192.0.2.7 10.0.0.1 1 2\r\n",
            "PROXY UDP4 192.0.2.7 10.0.0.1 1 2\r\n",
        ] {
            is(invalid, Read::Invalid);
        }
        for absent in ["PRI * HTTP/2.0", "POST / HTTP/1.1", "PROXI", "\r\n\r\n\r", "\x16\x03"] {
            is(absent, Read::Absent);
        }
        for incomplete in ["", "P", "PROXY", "PROXY TCP4 1.1.1.1", "\r\n\r\n", "\r\n\r\n\0\r\nQ"] {
            is(incomplete, Read::Incomplete);
        }
    }

    #[test]
    fn version_2_is_binary() {
        let client = "192.0.2.7:56324";
        let header = of(client.parse().expect("an address"));
        assert_eq!(read(&header), complete(28, client));
        // HAProxy sends health checks, and some proxies append TLS details.
        assert_eq!(read(&version_2(0, 0, b"")), complete(16, ""));
        assert_eq!(read(&version_2(1, 0, b"\x01\x02")), complete(18, ""));
        assert_eq!(read(&version_2(1, 0x31, &[0; 216])), complete(232, ""));
        let with_tlv = [&[192, 0, 2, 7, 10, 0, 0, 1, 0, 9, 0, 1][..], &[4, 0, 1, 0]].concat();
        assert_eq!(read(&version_2(1, 0x11, &with_tlv)), complete(32, "192.0.2.7:9"));
        assert_eq!(read(&version_2(1, 0x11, &[0; 11])), Read::Invalid, "too short for addresses");
        assert_eq!(read(&version_2(2, 0x11, &[0; 12])), Read::Invalid, "no such command");
        assert_eq!(read(&version_2(1, 0x11, &[0; LENGTH_MAX])), Read::Invalid, "too long");
        let mut other = version_2(1, 0x11, &[0; 12]);
        other[12] = 0x31;
        assert_eq!(read(&other), Read::Invalid, "no such version");
    }

    fn any_address() -> impl Strategy<Value = SocketAddr> {
        let ip = prop_oneof![
            any::<[u8; 4]>().prop_map(IpAddr::from),
            any::<[u8; 16]>().prop_map(|bytes| IpAddr::from(bytes).to_canonical()),
        ];
        (ip, any::<u16>()).prop_map(|(ip, port)| SocketAddr::new(ip, port))
    }

    proptest! {
        #[test]
        fn headers_round_trip(client in any_address(), rest: Vec<u8>, text: bool) {
            let header = if text {
                let (family, other) =
                    if client.is_ipv4() { ("TCP4", "10.0.0.1") } else { ("TCP6", "::1") };
                format!("PROXY {family} {} {other} {} 1\r\n", client.ip(), client.port()).into()
            } else {
                of(client)
            };
            let bytes = [&header[..], &rest].concat();
            let wanted = Read::Complete { length: header.len(), client: Some(client) };
            prop_assert_eq!(read(&bytes), wanted);
            for cut in 0..header.len() {
                prop_assert_eq!(read(&bytes[..cut]), Read::Incomplete);
            }
        }

        #[test]
        fn arbitrary_input_does_not_panic(
            begin in prop_oneof![Just(PREFIX.to_vec()), Just(SIGNATURE.to_vec()), Just(vec![])],
            rest: Vec<u8>,
        ) {
            let bytes = [begin, rest].concat();
            if let Read::Complete { length, .. } = read(&bytes) {
                prop_assert!(length <= bytes.len());
            }
        }
    }
}
