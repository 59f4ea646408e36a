//! The set of trusted proxies.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use http::HeaderMap;
use ipnet::IpNet;

use super::forwarded;
use beegate_config::{Config, ForwardedHeader, ProxyProtocol};

/// The maximum number of header lines that are read. No real chain of proxies has more.
const LINES_MAX: usize = 16;

/// The trusted proxies. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Proxies {
    trusted: Arc<[IpNet]>,
    header: ForwardedHeader,
    pub(super) mode: ProxyProtocol,
}

impl Proxies {
    /// For a listener with this PROXY protocol mode.
    pub fn new(config: &Config, mode: ProxyProtocol) -> Self {
        let trusted = config.proxies.trusted.iter().map(|network| network.0).collect();
        Self { trusted, header: config.proxies.header, mode }
    }

    /// Whether the address is a trusted proxy.
    pub(crate) fn trusts(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.trusted.iter().any(|network| network.contains(&address))
    }

    /// The client of a request from `peer`, if `peer` is a trusted proxy that names one.
    pub(crate) fn client(&self, peer: Option<SocketAddr>, headers: &HeaderMap) -> Option<IpAddr> {
        self.client_of(peer, |name| {
            headers.get_all(name).iter().map(http::HeaderValue::as_bytes).collect()
        })
    }

    /// Like `client`, with a function that looks up header lines by name.
    pub fn client_of<'a>(
        &self,
        peer: Option<SocketAddr>,
        lines: impl FnOnce(&'static str) -> Vec<&'a [u8]>,
    ) -> Option<IpAddr> {
        // Skip the header lookup unless it can matter.
        if self.trusted.is_empty() || !peer.is_some_and(|peer| self.trusts(peer.ip())) {
            return None;
        }
        let lines = lines(self.header.name());
        let latest = lines.get(lines.len().saturating_sub(LINES_MAX)..).unwrap_or_default();
        forwarded::client(latest, self.header, |address| self.trusts(address))
    }

    /// The scheme that the client has used, if `peer` is a trusted proxy that states it in
    /// `forwarded`, and `proxies.header` selects that header.
    pub(crate) fn scheme_of<'a>(
        &self,
        peer: Option<SocketAddr>,
        lines: impl FnOnce(&'static str) -> Vec<&'a [u8]>,
    ) -> Option<&'a str> {
        if self.header != ForwardedHeader::Forwarded || !self.trusts(peer?.ip()) {
            return None;
        }
        forwarded::scheme(&lines(self.header.name()), |address| self.trusts(address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(trusted: &[&str], peer: &str, lines: &[&str]) -> Option<String> {
        let mut config = Config::defaults();
        config.proxies.trusted = trusted.iter().map(|text| text.parse().unwrap()).collect();
        let proxies = Proxies::new(&config, ProxyProtocol::Off);
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append("x-forwarded-for", line.parse().expect("a value"));
        }
        let found = proxies.client(Some(peer.parse().expect("an address")), &headers);
        found.map(|address| address.to_string())
    }

    #[test]
    fn only_trusted_proxies_can_name_a_client() {
        let lines = &["198.51.100.7"];
        assert_eq!(client(&[], "10.0.0.1:1", lines), None);
        assert_eq!(client(&["10.0.0.0/8"], "192.0.2.1:1", lines), None);
        assert_eq!(client(&["10.0.0.0/8"], "10.0.0.1:1", lines).as_deref(), Some("198.51.100.7"));
        assert_eq!(client(&["10.0.0.0/8"], "10.0.0.1:1", &[]), None);
        // A listener on `::` sees IPv4 peers as IPv4-mapped addresses.
        let mapped = client(&["10.0.0.0/8"], "[::ffff:10.0.0.1]:1", lines);
        assert_eq!(mapped.as_deref(), Some("198.51.100.7"));
    }

    #[test]
    fn the_last_untrusted_address_is_the_client() {
        let lines = &["192.0.2.66, 198.51.100.7", "10.1.1.1"];
        let found = client(&["10.0.0.0/8"], "10.0.0.1:1", lines);
        assert_eq!(found.as_deref(), Some("198.51.100.7"), "earlier entries may be forged");
    }
}
