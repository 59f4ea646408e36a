//! `[proxies]`: trusted proxies, which may report the client's address.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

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
    pub trusted: Vec<String>,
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

impl Proxies {
    /// The networks of trusted proxies.
    ///
    /// # Errors
    /// A message about the first entry that is neither a network nor an address.
    pub fn networks(&self) -> Result<Vec<IpNet>, String> {
        self.trusted.iter().map(|text| network(text.trim())).collect()
    }
}

fn network(text: &str) -> Result<IpNet, String> {
    let network = text.parse::<IpNet>();
    network.or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).map_err(|_| {
        format!(
            "`proxies.trusted` has `{text}`, which is neither an address nor a network like 10.0.0.0/8"
        )
    })
}

#[cfg(test)]
mod tests {
    use crate::{Config, ProxyProtocol};

    #[test]
    fn only_networks_and_addresses_are_accepted() {
        let mut config = Config::defaults();
        config.proxies.trusted =
            ["10.0.0.0/8", " 192.0.2.1", "::1", "fd00::/8"].map(str::to_owned).into();
        let networks = config.proxies.networks().expect("valid");
        assert_eq!(
            networks.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["10.0.0.0/8", "192.0.2.1/32", "::1/128", "fd00::/8"]
        );
        for invalid in ["10.0.0.0/33", "balancer", "", "10.0.0"] {
            config.proxies.trusted = vec![invalid.to_owned()];
            let message = config.validate().expect_err(invalid).join("\n");
            assert!(
                message.starts_with(&format!("`proxies.trusted` has `{invalid}`")),
                "{message}"
            );
        }
    }

    #[test]
    fn the_proxy_protocol_requires_trusted_proxies() {
        let mut config = Config::defaults();
        config.rest.proxy_protocol = ProxyProtocol::Required;
        insta::assert_snapshot!(config.validate().expect_err("invalid").join("\n"), @"`rest.proxy_protocol` is on, but `proxies.trusted` is empty: no proxy may send the header");
        config.proxies.trusted = vec!["::/0".to_owned()];
        assert_eq!(config.validate(), Ok(()));
    }
}
