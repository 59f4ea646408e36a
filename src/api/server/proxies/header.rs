//! Reads the PROXY protocol header, versions 1 and 2 (sans-IO).
//!
//! A TCP proxy sends it before any client data, to identify the client (haproxy.org,
//! `proxy-protocol.txt`). Version 1 is a line of text and version 2 is binary. The TLVs after the
//! addresses in version 2 are skipped.

use std::net::SocketAddr;

use proxy_header::{Error, ParseConfig, ProxyHeader};

/// The start of a version 2 header.
const SIGNATURE: [u8; 12] = *b"\r\n\r\n\0\r\nQUIT\n";
/// The start of a version 1 header.
const PREFIX: &[u8] = b"PROXY ";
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

/// Reads a header from the first bytes of a connection, which are at most [`LENGTH_MAX`].
pub(super) fn read(bytes: &[u8]) -> Read {
    let begins = |with: &[u8]| bytes.iter().zip(with).all(|(a, b)| a == b);
    if !begins(&SIGNATURE) && !begins(PREFIX) {
        return Read::Absent;
    }
    // The family of a health check (LOCAL) must be ignored, but the library demands its addresses.
    if let Some(&[0x20, _, high, low]) =
        bytes.strip_prefix(&SIGNATURE[..]).and_then(|it| it.get(..4))
    {
        let length = FIXED + usize::from(u16::from_be_bytes([high, low]));
        if bytes.len() >= length {
            return Read::Complete { length, client: None };
        }
    }
    match ProxyHeader::parse(bytes, ParseConfig::default()) {
        Ok((header, length)) => {
            let source = header.proxied_address().map(|address| address.source);
            let client = source.map(|it| SocketAddr::new(it.ip().to_canonical(), it.port()));
            Read::Complete { length, client }
        }
        Err(Error::BufferTooShort) => {
            // The library also waits for the missing words of a line that has ended.
            let has_ended = bytes.starts_with(PREFIX) && bytes.contains(&b'\n');
            if has_ended || bytes.len() >= LENGTH_MAX { Read::Invalid } else { Read::Incomplete }
        }
        Err(_) => Read::Invalid,
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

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
        is(&format!("PROXY UNKNOWN {}", "x".repeat(93)), Read::Invalid);
        let mapped = "PROXY TCP6 ::ffff:192.0.2.7 ::1 1 2\r\n";
        is(mapped, complete(mapped.len(), "192.0.2.7:1"));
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
        assert_eq!(read(&version_2(0, 0x11, &[1; 12])), complete(28, ""));
        assert_eq!(read(&version_2(0, 0x11, &[])), complete(16, ""));
        let short = [&version_2(1, 0x11, &[0; 11])[..], b"GET"].concat();
        assert_eq!(read(&short), Read::Invalid, "too short for addresses");
        assert_eq!(read(&version_2(2, 0x11, &[0; 12])), Read::Invalid, "no such command");
        let longest = version_2(1, 0, &[0; LENGTH_MAX - FIXED]);
        assert_eq!(read(&longest), complete(LENGTH_MAX, ""));
        let longer = version_2(1, 0, &[0; LENGTH_MAX - FIXED + 1]);
        assert_eq!(read(&longer[..LENGTH_MAX]), Read::Invalid, "too long");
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
