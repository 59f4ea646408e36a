//! Proxies that may name the client they speak for.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// Whether connections begin with a PROXY protocol header, which names the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProxyProtocol {
    /// They do not.
    Off,
    /// All do, or they are closed.
    Required,
    /// Those of trusted proxies may.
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

/// The request header by which proxies name the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ForwardedHeader {
    /// What nearly all proxies write.
    XForwardedFor,
    /// The standard: RFC 7239.
    Forwarded,
}

impl ForwardedHeader {
    /// Its name.
    #[must_use]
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
    /// Names the first that is neither a network nor an address.
    pub fn networks(&self) -> Result<Vec<IpNet>, String> {
        self.trusted.iter().map(|text| network(text.trim())).collect()
    }
}

fn network(text: &str) -> Result<IpNet, String> {
    let whole = text.parse::<IpNet>();
    whole.or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).map_err(|_| {
        format!(
            "`proxies.trusted` has `{text}`, which is no address and no network like 10.0.0.0/8"
        )
    })
}

#[cfg(test)]
mod tests {
    use crate::{Config, ProxyProtocol};

    #[test]
    fn networks_and_addresses_are_taken_and_nothing_else() {
        let mut config = Config::defaults();
        config.proxies.trusted =
            ["10.0.0.0/8", " 192.0.2.1", "::1", "fd00::/8"].map(str::to_owned).into();
        let networks = config.proxies.networks().expect("all are right");
        assert_eq!(
            networks.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["10.0.0.0/8", "192.0.2.1/32", "::1/128", "fd00::/8"]
        );
        for wrong in ["10.0.0.0/33", "balancer", "", "10.0.0"] {
            config.proxies.trusted = vec![wrong.to_owned()];
            let why = config.validate().expect_err(wrong).join("\n");
            assert!(why.starts_with(&format!("`proxies.trusted` has `{wrong}`")), "{why}");
        }
    }

    #[test]
    fn a_header_that_nobody_may_send_is_a_mistake() {
        let mut config = Config::defaults();
        config.rest.proxy_protocol = ProxyProtocol::Required;
        insta::assert_snapshot!(config.validate().expect_err("a mistake").join("\n"), @"`rest.proxy_protocol` is on, but `proxies.trusted` is empty: nobody could send the header");
        config.proxies.trusted = vec!["::/0".to_owned()];
        assert_eq!(config.validate(), Ok(()));
    }
}
