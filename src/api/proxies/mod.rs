//! Proxies in front of the frontends: whom to believe when they say who the client is.
//!
//! A connection may begin with a header of the PROXY protocol ([`header`], read by [`opening`]), and a
//! request may carry addresses that proxies added ([`forwarded`]). Both count only from the
//! networks in `proxies.trusted`; [`header`] and [`forwarded`] are pure.

mod forwarded;
mod header;
mod opening;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use http::HeaderMap;
use ipnet::IpNet;

pub(crate) use opening::{Early, Opening, Refused, more, open};

use beegate_config::{Config, ForwardedHeader, ProxyProtocol};

/// Most lines of the header that are looked at: no chain of proxies has more.
const LINES_MAX: usize = 16;

/// The proxies that are believed. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Proxies {
    trusted: Arc<[IpNet]>,
    header: ForwardedHeader,
    mode: ProxyProtocol,
}

impl Proxies {
    /// For a listener with this mode of the PROXY protocol. Networks that cannot be read were refused
    /// with the configuration.
    pub(crate) fn new(config: &Config, mode: ProxyProtocol) -> Self {
        let trusted = config.proxies.networks().unwrap_or_default().into();
        Self { trusted, header: config.proxies.header, mode }
    }

    /// Whether this is a proxy that is believed.
    pub(crate) fn trusts(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.trusted.iter().any(|network| network.contains(&address))
    }

    /// The client that a request over a connection from `peer` is made for, if a trusted proxy says so.
    pub(crate) fn client(&self, peer: Option<SocketAddr>, headers: &HeaderMap) -> Option<IpAddr> {
        self.client_of(peer, |name| {
            headers.get_all(name).iter().map(http::HeaderValue::as_bytes).collect()
        })
    }

    /// The same with headers that a function finds by their name.
    pub(crate) fn client_of<'a>(
        &self,
        peer: Option<SocketAddr>,
        lines: impl FnOnce(&'static str) -> Vec<&'a [u8]>,
    ) -> Option<IpAddr> {
        // Nobody is asked for headers in vain.
        if self.trusted.is_empty() || !peer.is_some_and(|peer| self.trusts(peer.ip())) {
            return None;
        }
        let lines = lines(self.header.name());
        let latest = lines.get(lines.len().saturating_sub(LINES_MAX)..).unwrap_or_default();
        forwarded::client(latest, self.header, |address| self.trusts(address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(trusted: &[&str], peer: &str, lines: &[&str]) -> Option<String> {
        let mut config = Config::defaults();
        config.proxies.trusted = trusted.iter().map(|&text| text.to_owned()).collect();
        let proxies = Proxies::new(&config, ProxyProtocol::Off);
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append("x-forwarded-for", line.parse().expect("a value"));
        }
        let found = proxies.client(Some(peer.parse().expect("an address")), &headers);
        found.map(|address| address.to_string())
    }

    #[test]
    fn only_trusted_proxies_are_believed() {
        let said = &["198.51.100.7"];
        assert_eq!(client(&[], "10.0.0.1:1", said), None);
        assert_eq!(client(&["10.0.0.0/8"], "192.0.2.1:1", said), None);
        assert_eq!(client(&["10.0.0.0/8"], "10.0.0.1:1", said).as_deref(), Some("198.51.100.7"));
        assert_eq!(client(&["10.0.0.0/8"], "10.0.0.1:1", &[]), None);
        // A listener on `::` has IPv4 peers in IPv6's clothes.
        let mapped = client(&["10.0.0.0/8"], "[::ffff:10.0.0.1]:1", said);
        assert_eq!(mapped.as_deref(), Some("198.51.100.7"));
    }

    #[test]
    fn the_last_address_that_is_no_proxy_counts() {
        let said = &["192.0.2.66, 198.51.100.7", "10.1.1.1"];
        let found = client(&["10.0.0.0/8"], "10.0.0.1:1", said);
        assert_eq!(found.as_deref(), Some("198.51.100.7"), "what the client wrote is before it");
    }
}
