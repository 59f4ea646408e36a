//! The REST API that answers searches and lookups, and in mode `cluster` checks credentials.
//!
//! Invariant: only an address that the embedded broker of this process has returned is
//! [`ReadsApi::Embedded`]. No setting can make one so.

use crate::api_address::ApiAddress;
use crate::config::Config;

/// Where a running gateway reads. The start chooses it once, and passes it to each client.
#[derive(Clone, Debug)]
pub enum ReadsApi {
    /// There are no searches and lookups.
    Absent,
    /// The addresses of `rest.reads_from`, which get the callers' own credentials.
    Configured(Vec<ApiAddress>),
    /// The embedded broker of this process. It believes the gateway about who calls, and the path
    /// of its address is a secret.
    Embedded(ApiAddress),
}

impl ReadsApi {
    /// `rest.reads_from`, or else the API of the `embedded` broker, if that runs and has one. With
    /// `compatibility.exact`, that stays unused.
    pub fn choose(config: &Config, embedded: Option<&str>) -> Self {
        if !config.rest.reads_from.is_empty() {
            return Self::Configured(config.rest.reads_from.clone());
        }
        match embedded {
            Some(address) if !config.compatibility.exact => Self::Embedded(address.into()),
            _ => Self::Absent,
        }
    }

    /// Its addresses, if there are any.
    pub fn addresses(&self) -> &[ApiAddress] {
        match self {
            Self::Absent => &[],
            Self::Configured(addresses) => addresses,
            Self::Embedded(address) => std::slice::from_ref(address),
        }
    }

    /// Whether there is one.
    pub const fn exists(&self) -> bool {
        !matches!(self, Self::Absent)
    }

    /// Whether it is that of the embedded broker.
    pub const fn is_embedded(&self) -> bool {
        matches!(self, Self::Embedded(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = "http://127.0.0.1:1/secret";

    #[test]
    fn a_configured_address_is_never_that_of_the_embedded_broker() {
        let mut config = Config::defaults();
        config.rest.reads_from = vec![OWN.into()];
        for embedded in [None, Some(OWN), Some("http://127.0.0.1:2")] {
            let api = ReadsApi::choose(&config, embedded);
            assert_eq!(api.addresses(), config.rest.reads_from);
            assert!(!api.is_embedded());
        }
    }

    #[test]
    fn the_embedded_broker_is_read_if_it_has_an_api_and_compatibility_allows_it() {
        let mut config = Config::defaults();
        let api = ReadsApi::choose(&config, Some(OWN));
        assert!(api.is_embedded());
        assert_eq!(api.addresses(), [ApiAddress::from(OWN)]);
        assert!(!ReadsApi::choose(&config, None).exists());
        config.compatibility.exact = true;
        assert!(!ReadsApi::choose(&config, Some(OWN)).exists());
    }
}
