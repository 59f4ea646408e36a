//! `[fleet]`: fleet membership, advertised addresses, and the rules that assign brokers to racks.

use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use ipnet::IpNet;
use regex_lite::Regex;
use serde::{Deserialize, Serialize};

use crate::entry::Entry;
use crate::value;

/// Maximum length of ids, in bytes; they are sent through gossip.
const ID_MAX: usize = 128;
const RACK_MAX: usize = 64;
/// Minimum length of the secret, in characters.
const SECRET_MIN: usize = 16;
/// Maximum number of rack rules.
const RULES_MAX: usize = 1024;

/// `[fleet]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Fleet {
    pub cluster_id: String,
    pub secret: String,
    pub previous_secret: String,
    pub admit_unauthenticated: bool,
    pub member_id: String,
    pub rack_id: String,
    pub internal_load_balancing: bool,
    pub advertised_listener: Entry<OptionalAddress>,
    pub advertised_grpc: Entry<OptionalAddress>,
    pub advertised_rest: Entry<OptionalAddress>,
    pub broker_racks: Vec<Entry<RackRule>>,
    pub topology_addresses: TopologyAddresses,
    #[serde(with = "value::duration")]
    pub load_interval: Duration,
    pub xds: bool,
    pub xds_name: String,
    pub xds_anonymous: bool,
    pub xds_clients: usize,
    pub shedding: bool,
    pub shedding_margin: f64,
    #[serde(with = "value::duration")]
    pub shedding_interval: Duration,
    #[serde(with = "value::duration")]
    pub shedding_min_age: Duration,
}

/// The addresses in Topology responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum TopologyAddresses {
    /// The brokers' own, like the JVM gateway.
    Brokers,
    /// For each broker, the address of the best gateway for it.
    Gateways,
}

/// An address advertised to clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advertised {
    /// Host name or address; IPv6 without brackets.
    pub host: String,
    /// `None` means the port that the frontend listens on.
    pub port: Option<u16>,
}

impl Advertised {
    /// Parses `host` or `host:port`; an IPv6 address needs brackets if a port follows.
    fn parse(text: &str) -> Option<Self> {
        let plain = |host: &str| {
            let odd = |c: char| c.is_control() || c.is_whitespace() || "/@,[]".contains(c);
            !host.is_empty() && host.len() <= 253 && !host.contains(odd)
        };
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (host, port) = rest.split_once(']')?;
                host.parse::<std::net::Ipv6Addr>().ok()?;
                (host, if port.is_empty() { None } else { Some(port.strip_prefix(':')?) })
            }
            None if text.parse::<std::net::Ipv6Addr>().is_ok() => (text, None),
            None => match text.rsplit_once(':') {
                Some((host, port)) if !host.contains(':') => (host, Some(port)),
                Some(_) => return None,
                None => (text, None),
            },
        };
        let port = match port {
            None => None,
            Some(digits) => Some(digits.parse::<u16>().ok().filter(|port| *port > 0)?),
        };
        plain(host).then(|| Self { host: host.to_owned(), port })
    }

    /// Formats it as `host:port`, using `port` if it has none of its own.
    pub fn with_port(&self, port: u16) -> String {
        let host = &self.host;
        let port = self.port.unwrap_or(port);
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }
}

/// An advertised address, or none if the setting is empty.
#[derive(Clone, Debug)]
pub struct OptionalAddress(Option<Advertised>);

impl FromStr for OptionalAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(Self(None));
        }
        let address = Advertised::parse(text).ok_or("it is not host or host:port")?;
        if address.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
            return Err("it is a wildcard; clients need an address they can reach".to_owned());
        }
        Ok(Self(Some(address)))
    }
}

impl Fleet {
    /// The address advertised to gRPC clients, if configured.
    pub fn advertised_grpc(&self) -> Option<Advertised> {
        self.advertised_grpc.0.clone().or_else(|| self.advertised_listener.0.clone())
    }

    /// The address advertised to REST clients, if configured. A port in `advertised_listener`
    /// applies to gRPC only.
    pub fn advertised_rest(&self) -> Option<Advertised> {
        self.advertised_rest.0.clone().or_else(|| {
            let both = self.advertised_listener.0.clone()?;
            Some(Advertised { port: None, ..both })
        })
    }

    /// The rules of `broker_racks`.
    pub fn racks(&self) -> BrokerRacks {
        BrokerRacks { rules: self.broker_racks.clone() }
    }

    pub(crate) fn validate(&self, errors: &mut Vec<String>) {
        let plain = |c: char| c.is_control() || c.is_whitespace();
        for (key, text, max) in [
            ("cluster_id", &self.cluster_id, ID_MAX),
            ("member_id", &self.member_id, ID_MAX),
            ("rack_id", &self.rack_id, RACK_MAX),
        ] {
            if text.len() > max || text.contains(plain) {
                errors.push(format!("`fleet.{key}` must have at most {max} bytes and no spaces"));
            }
        }
        for (key, secret) in [("secret", &self.secret), ("previous_secret", &self.previous_secret)]
        {
            let length = secret.chars().count();
            if (1..SECRET_MIN).contains(&length) {
                errors.push(format!(
                    "`fleet.{key}` has {length} characters; it needs at least {SECRET_MIN}"
                ));
            }
        }
        if self.secret.is_empty() && !self.previous_secret.is_empty() {
            errors
                .push("`fleet.previous_secret` needs a `fleet.secret` that replaces it".to_owned());
        }
        if self.broker_racks.len() > RULES_MAX {
            errors.push(format!("`fleet.broker_racks` has more than {RULES_MAX} rules"));
        }
        let named = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        if self.xds_name.is_empty()
            || self.xds_name.len() > ID_MAX
            || !self.xds_name.chars().all(named)
        {
            errors.push(format!(
                "`fleet.xds_name` must be 1 to {ID_MAX} letters, digits, `-`, `.` or `_`: it is part \
                 of what clients dial"
            ));
        }
        for (key, zero) in [
            ("load_interval", self.load_interval.is_zero()),
            ("shedding_interval", self.shedding_interval.is_zero()),
        ] {
            if zero {
                errors.push(format!("`fleet.{key}` must be greater than 0"));
            }
        }
        if !(0.05..=1.0).contains(&self.shedding_margin) {
            errors.push("`fleet.shedding_margin` must be between 0.05 and 1.0".to_owned());
        }
    }
}

/// Rules that assign brokers to racks; the first match applies.
#[derive(Clone, Debug, Default)]
pub struct BrokerRacks {
    rules: Vec<Entry<RackRule>>,
}

/// An entry of `fleet.broker_racks`.
#[derive(Clone, Debug)]
pub struct RackRule {
    brokers: Brokers,
    rack: String,
}

#[derive(Clone, Debug)]
enum Brokers {
    /// The broker with this node id.
    Id(i32),
    /// Brokers whose address is in this network.
    Network(IpNet),
    /// Brokers whose host name matches this.
    Host(Regex),
}

impl BrokerRacks {
    /// The rack of the broker with this node id and command API host.
    pub fn rack_of(&self, id: i32, host: &str) -> Option<&str> {
        let rule = self.rules.iter().find(|rule| rule.brokers.include(id, host))?;
        Some(&rule.rack)
    }
}

impl FromStr for RackRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (brokers, rack) = text.split_once('=').ok_or("it is not broker=rack")?;
        let brokers = brokers.trim();
        let rack = rack.trim();
        if rack.is_empty() || rack.len() > RACK_MAX || rack.contains(char::is_whitespace) {
            return Err("its rack is not 1 to 64 bytes without spaces".to_owned());
        }
        let rack = rack.to_owned();
        Ok(Self { brokers: Brokers::parse(brokers)?, rack })
    }
}

impl Brokers {
    fn parse(text: &str) -> Result<Self, &'static str> {
        if text.is_empty() || text.len() > 253 {
            return Err("it names no broker");
        }
        if text.bytes().all(|b| b.is_ascii_digit()) {
            return text.parse().map(Self::Id).map_err(|_| "its node id is too large");
        }
        if text.contains('/') {
            return text.parse().map(Self::Network).map_err(|_| "its network is not address/bits");
        }
        // Only `*` is special. A glob would also interpret the brackets of an IPv6 address.
        let literals = Vec::from_iter(text.split('*').map(regex_lite::escape));
        let pattern = Regex::new(&format!("(?i)^{}$", literals.join(".*")));
        pattern.map(Self::Host).map_err(|_| "its pattern is too complex")
    }

    fn include(&self, id: i32, host: &str) -> bool {
        match self {
            Self::Id(wanted) => *wanted == id,
            Self::Host(pattern) => pattern.is_match(host),
            Self::Network(network) => {
                let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
                address.is_ok_and(|address| network.contains(&address))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Layers};

    fn fleet(change: impl FnOnce(&mut Fleet)) -> Fleet {
        let mut fleet = Config::defaults().fleet;
        change(&mut fleet);
        fleet
    }

    #[test]
    fn the_first_matching_rule_decides_the_rack() {
        let racks = fleet(|fleet| {
            let rules = ["3=three", "10.1.0.0/16=b", "fd00::/8=c", "zeebe-*.Zone-A.local=a", "*=d"];
            fleet.broker_racks = rules.map(|rule| rule.parse().expect(rule)).to_vec();
        });
        let mut errors = Vec::new();
        racks.validate(&mut errors);
        assert_eq!(errors, Vec::<String>::new());
        let racks = racks.racks();
        let of = |id, host| racks.rack_of(id, host);
        assert_eq!(of(3, "10.1.2.3"), Some("three"));
        assert_eq!(of(0, "10.1.2.3"), Some("b"));
        assert_eq!(of(0, "10.2.2.3"), Some("d"));
        assert_eq!(of(0, "fd12::1"), Some("c"));
        assert_eq!(of(0, "ZEEBE-0.x.zone-a.local"), Some("a"));
        assert_eq!(of(0, "zeebe-0.zone-b.local"), Some("d"));
        assert_eq!(BrokerRacks::default().rack_of(0, "a"), None);
    }

    #[test]
    fn networks_of_all_sizes() {
        let one = |rule: &str, host| {
            RackRule::from_str(rule).is_ok_and(|rule| rule.brokers.include(0, host))
        };
        assert!(one("0.0.0.0/0=a", "255.1.1.1"));
        assert!(!one("0.0.0.0/0=a", "::1"));
        assert!(one("::/0=a", "fe80::1"));
        assert!(!one("fd00::/64=a", "10.0.0.1"));
        assert!(one("10.0.0.1/32=a", "10.0.0.1") && !one("10.0.0.1/32=a", "10.0.0.2"));
        assert!(!one("10.0.0.0/8=a", "ten.example"));
        assert!(one("10.1.2.3/16=a", "10.1.9.9") && one("fd00::/8=a", "[fd00::1]"));
    }

    #[test]
    fn invalid_rules_and_addresses_are_refused() {
        for bad in ["", "a", "=a", "1=", "1=a b", "10.0.0.0/33=a", "x/8=a", "99999999999=a"] {
            assert!(RackRule::from_str(bad).is_err(), "{bad}");
        }
        for bad in ["advertised_grpc = 'a:0'", "advertised_rest = '::'", "broker_racks = ['a']"] {
            let file = Some(("gate.toml".to_owned(), format!("[fleet]\n{bad}")));
            let error = Layers { file, ..Layers::default() }.load().expect_err(bad).to_string();
            assert!(error.starts_with("gate.toml:2: `fleet."), "{error}");
        }
        let mut errors = Vec::new();
        fleet(|fleet| {
            fleet.cluster_id = "a b".to_owned();
            fleet.rack_id = "r".repeat(65);
            fleet.secret = "short".to_owned();
            fleet.load_interval = Duration::ZERO;
            fleet.shedding_interval = Duration::ZERO;
            fleet.shedding_margin = f64::NAN;
            fleet.xds_name = "a/b".to_owned();
        })
        .validate(&mut errors);
        assert_eq!(errors.len(), 7, "{errors:#?}");
    }

    #[test]
    fn listeners_are_hosts_with_or_without_a_port() {
        let read = |text: &str| Advertised::parse(text).map(|one| one.with_port(1));
        for (text, expected) in [
            ("lb.example", "lb.example:1"),
            ("lb.example:443", "lb.example:443"),
            ("::1", "[::1]:1"),
            ("[::1]:5", "[::1]:5"),
            ("[::1]", "[::1]:1"),
        ] {
            assert_eq!(read(text).as_deref(), Some(expected), "{text}");
        }
        for bad in ["", ":1", "a:b", "a:70000", "a:1:2", "http://a", "[a]:1", "[::1]5", "a b"] {
            assert_eq!(read(bad), None, "{bad}");
        }
        let both = fleet(|fleet| fleet.advertised_listener = "lb:443".parse().expect("valid"));
        let ports = |one: Option<Advertised>| one.map(|one| one.with_port(8080));
        assert_eq!(ports(both.advertised_grpc()).as_deref(), Some("lb:443"));
        assert_eq!(ports(both.advertised_rest()).as_deref(), Some("lb:8080"));
    }

    #[test]
    fn a_load_balancer_without_an_advertised_listener_causes_a_warning() {
        let mut config = Config::defaults();
        config.grpc.host = "0.0.0.0".to_owned();
        assert_eq!(config.cautions(), Vec::<String>::new());
        config.fleet.internal_load_balancing = false;
        assert_eq!(config.cautions().len(), 1);
        config.fleet.advertised_listener = "lb.example".parse().expect("valid");
        assert_eq!(config.cautions(), Vec::<String>::new());
        config.fleet.advertised_listener = "".parse().expect("valid");
        config.grpc.host = "127.0.0.1".to_owned();
        config.rest.host = "localhost".to_owned();
        assert_eq!(config.cautions(), Vec::<String>::new());
    }

    #[test]
    fn a_fleet_without_a_secret_causes_a_warning() {
        let mut config = Config::defaults();
        config.fleet.cluster_id = "orders".to_owned();
        config.idempotency.enabled = false;
        let warnings = config.cautions().join("\n");
        assert!(
            warnings.contains("fleet.secret is empty") && !warnings.contains("idempotency"),
            "{warnings}"
        );
        config.idempotency.enabled = true;
        assert!(config.cautions()[0].contains("responses for idempotency keys"));
        config.fleet.secret = "0123456789abcdef".to_owned();
        assert_eq!(config.cautions(), Vec::<String>::new());
        config.fleet.cluster_id.clear();
        assert!(config.cautions()[0].contains("this gateway is alone"));
    }

    #[test]
    fn patterns_match_the_whole_host() {
        let fit = |pattern, host| Brokers::parse(pattern).is_ok_and(|it| it.include(0, host));
        assert!(fit("*", "") && fit("a*c", "abbc") && fit("*b*", "abc") && fit("a**", "a"));
        assert!(!fit("a*c", "abcd") && !fit("", "a") && !fit("a", "") && !fit("b*", "abc"));
        assert!(fit("[fd00::*]", "[fd00::1]") && !fit("a.c", "abc") && !fit("a?c", "abc"));
    }
}
