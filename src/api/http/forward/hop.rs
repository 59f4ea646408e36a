//! Hop-by-hop headers, which a proxy must not forward.

/// The hop-by-hop headers of RFC 9110, 7.6.1, and those that the sender of the next hop sets itself.
const ALWAYS: [&str; 13] = [
    "connection",
    "content-length",
    "expect",
    "host",
    "http2-settings",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// The hop-by-hop headers of one message.
pub(super) struct HopByHop(Vec<String>);

impl HopByHop {
    /// `connection` holds the message's `Connection` headers, which can name further ones.
    pub(super) fn new<'v>(connection: impl Iterator<Item = &'v [u8]>) -> Self {
        let names = connection
            .filter_map(|value| std::str::from_utf8(value).ok())
            .flat_map(|value| value.split(','))
            .map(|name| name.trim().to_ascii_lowercase());
        Self(names.collect())
    }

    /// `name` must be in lower case.
    pub(super) fn contains(&self, name: &str) -> bool {
        ALWAYS.contains(&name) || self.0.iter().any(|named| named == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_connection_header_names_further_hop_by_hop_headers() {
        let hop = HopByHop::new([&b"close, X-Mine"[..], b"\xff"].into_iter());
        assert!(hop.contains("x-mine") && hop.contains("te"));
        assert!(!hop.contains("authorization") && !hop.contains("cookie"));
    }
}
