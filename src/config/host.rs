//! The hosts of listeners.

use std::net::Ipv6Addr;

use serde::{Deserialize as _, Deserializer, de};

/// Reads a host. An IPv6 address may be in brackets, as on the JVM; resolvers need it without them.
pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let host = String::deserialize(from)?;
    if !host.contains(['[', ']']) {
        return Ok(host);
    }
    let address = host.strip_circumfix('[', ']');
    let address = address.filter(|address| address.parse::<Ipv6Addr>().is_ok());
    address.map(str::to_owned).ok_or_else(|| {
        de::Error::custom(format!(
            "`{host}` is not a host; only an IPv6 address can be in brackets"
        ))
    })
}

/// Whether only this machine reaches a listener on this host.
pub(crate) fn is_loopback(host: &str) -> bool {
    let ip = host.parse::<std::net::IpAddr>();
    host.eq_ignore_ascii_case("localhost") || ip.is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use crate::{Config, Layers};

    fn load(variables: &[&str], host: &str) -> Result<Config, String> {
        let variable = |name: &&str| (format!("BEEGATE_{name}_HOST"), host.to_owned());
        let environment = variables.iter().map(variable).collect();
        let loaded = Layers { environment, ..Layers::default() }.load();
        loaded.map(|loaded| loaded.config).map_err(|error| error.to_string())
    }

    #[test]
    fn an_ipv6_address_may_be_in_brackets() {
        let all =
            ["GRPC", "REST", "MONITORING", "ADMIN", "BROKER", "CLUSTER", "CLUSTER_ADVERTISED"];
        let config = load(&all, "[::1]").expect("loads");
        assert_eq!(config, load(&all, "::1").expect("loads"));
        assert!(config.admin.is_local());
    }

    #[test]
    fn nothing_else_may_be_in_brackets() {
        for host in ["[localhost]", "[127.0.0.1]", "[::1", "[::1]:26500"] {
            let error = load(&["GRPC"], host).expect_err(host);
            assert!(error.contains("only an IPv6 address"), "{error}");
        }
    }
}
