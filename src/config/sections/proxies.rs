//! `[proxies]`: trusted proxies, which may report the client's address.

use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::entry::Entry;

/// Whether connections start with a PROXY protocol header that has the client's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProxyProtocol {
    /// Never.
    Off,
    /// Always; other connections are closed.
    Required,
    /// Optionally, from trusted proxies.
    Accept,
}

/// `[proxies]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Proxies {
    pub trusted: Vec<Entry<Network>>,
    pub header: ForwardedHeader,
}

/// The request header in which proxies report the client's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ForwardedHeader {
    /// The de facto standard.
    XForwardedFor,
    /// RFC 7239.
    Forwarded,
}

impl ForwardedHeader {
    /// The header's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::XForwardedFor => "x-forwarded-for",
            Self::Forwarded => "forwarded",
        }
    }
}

/// A network, or a single address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(pub IpNet);

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
        let invalid = "it is neither an address nor a network like 10.0.0.0/8";
        network.map(Self).map_err(|_| invalid.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, Layers, ProxyProtocol};

    #[test]
    fn only_networks_and_addresses_are_accepted() {
        let load = |list: &str| {
            let file = Some(("a.toml".to_owned(), format!("proxies.trusted = [{list}]")));
            Layers { file, ..Layers::default() }.load()
        };
        let loaded = load("'10.0.0.0/8', ' 192.0.2.1', '::1', 'fd00::/8'").expect("valid");
        assert_eq!(
            Vec::from_iter(loaded.config.proxies.trusted.iter().map(|entry| entry.0.to_string())),
            ["10.0.0.0/8", "192.0.2.1/32", "::1/128", "fd00::/8"]
        );
        for invalid in ["10.0.0.0/33", "balancer", "", "10.0.0"] {
            let message = load(&format!("'{invalid}'")).expect_err(invalid).to_string();
            let start = format!("a.toml:1: `proxies.trusted` has `{invalid}`: it is neither");
            assert!(message.starts_with(&start), "{message}");
        }
    }

    #[test]
    fn the_proxy_protocol_requires_trusted_proxies() {
        let mut config = Config::defaults();
        config.rest.proxy_protocol = ProxyProtocol::Required;
        insta::assert_snapshot!(config.validate().expect_err("invalid").join("\n"), @"`rest.proxy_protocol` is on, but `proxies.trusted` is empty: no proxy may send the header");
        config.proxies.trusted = vec!["::/0".parse().expect("a network")];
        assert_eq!(config.validate(), Ok(()));
    }
}
