//! Finds a gateway's addresses: from flags, else from the environment, else from the configuration.
//!
//! All addresses come from the same one of these sources, so that a command never mixes two
//! gateways. An address that this source lacks is derived from one that it has.

use std::fmt;
use std::net::IpAddr;

use super::environment::{Environment, GRPC_ADDRESS, INSECURE, REST_ADDRESS, SECURE};
use super::options::{AdminOptions, GatewayOptions, TlsOptions};
use crate::error::CallError;
use beegate_config::{Config, HttpUrl, Loaded, Loader, Source};

/// The address of one of a gateway's ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    pub(super) tls: bool,
    /// An IPv6 address is in brackets.
    pub(super) host: String,
    pub(super) port: u16,
    /// Empty, or starts with a slash.
    pub(super) base_path: String,
}

impl Endpoint {
    /// Parses `HOST:PORT` or a URL. `tls` applies if there is no scheme.
    fn parse(address: &str, tls: bool) -> Result<Self, CallError> {
        let invalid = || CallError::Address(address.into());
        let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
        let url = format!("http://{rest}").parse().and_then(HttpUrl::anonymous);
        let uri = url.map_err(|_| invalid())?.uri;
        let host = uri.host().unwrap_or_default();
        let (tls, port) = match (scheme, uri.port_u16()) {
            ("https" | "grpcs", port) => (true, port.unwrap_or(443)),
            ("http" | "grpc", port) => (false, port.unwrap_or(80)),
            ("", Some(port)) => (tls, port),
            _ => return Err(invalid()),
        };
        let base_path = uri.path().trim_end_matches('/').trim_end_matches("/v2").to_owned();
        Ok(Self { tls, host: host.to_owned(), port, base_path })
    }

    /// Where a configured listener is reachable from this machine.
    fn listener(host: &str, port: u16, tls: bool, base_path: &str) -> Self {
        let host = match host.parse::<IpAddr>() {
            // Certificates name hosts more often than addresses.
            Ok(ip) if ip.is_unspecified() && tls => "localhost".to_owned(),
            Ok(ip) if ip.is_unspecified() => "127.0.0.1".to_owned(),
            Ok(IpAddr::V6(ip)) => format!("[{ip}]"),
            // Such a listener has this address on every system, and it needs no lookup.
            Err(_) if host == "localhost" && !tls => "127.0.0.1".to_owned(),
            _ => host.to_owned(),
        };
        Self { tls, host, port, base_path: base_path.to_owned() }
    }

    /// Another port of the same gateway.
    pub(super) fn sibling(&self, port: u16) -> Self {
        Self { port, base_path: String::new(), ..self.clone() }
    }

    /// The URL that paths are appended to.
    pub(super) fn url(&self) -> String {
        let scheme = if self.tls { "https" } else { "http" };
        format!("{scheme}://{self}{}", self.base_path)
    }

    fn is_same(&self, other: &Self) -> bool {
        let is_local = |host: &str| matches!(host, "localhost" | "127.0.0.1" | "[::1]" | "0.0.0.0");
        let same_host = self.host == other.host || (is_local(&self.host) && is_local(&other.host));
        same_host && self.port == other.port
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// What is known about a gateway's gRPC and REST addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Both {
        grpc: Endpoint,
        rest: Endpoint,
    },
    /// The gateway has to be asked whether it was started with another REST port.
    Configured {
        grpc: Endpoint,
        rest: Endpoint,
    },
    /// The gateway has to be asked for its REST port.
    Grpc(Endpoint),
    /// The gateway has to be asked for its gRPC port.
    Rest(Endpoint),
}

/// The sources of addresses other than flags.
pub(super) struct Sources {
    pub(super) environment: Environment,
    pub(super) config: Config,
    /// Whether the command line has `--port-offset`, which names a gateway like an address flag.
    has_offset: bool,
    /// Whether the REST port was set for this command, or the gateway advertises another one.
    knows_rest_port: bool,
}

impl Sources {
    /// The sources for the gRPC and REST ports. `has_option` says whether an option names one.
    pub(super) fn read(loader: &Loader, has_option: bool) -> Result<Self, CallError> {
        let environment = Environment::of_process();
        let variable = environment.get(GRPC_ADDRESS).or(environment.get(REST_ADDRESS));
        Self::load(loader, has_option || (variable.is_some() && !has_offset(loader)))
    }

    /// Reads the environment and, unless the command has the address that it needs, the
    /// configuration.
    pub(super) fn load(loader: &Loader, has_address: bool) -> Result<Self, CallError> {
        let Loaded { config, sources, .. } =
            loader.load_own(has_address).map_err(CallError::Configuration)?;
        let knows_rest_port =
            matches!(sources.get("rest.port"), Some(Source::CommandLine | Source::Environment(_)))
                || config.fleet.advertised_rest().is_some_and(|rest| rest.port.is_some());
        let environment = Environment::of_process();
        Ok(Self { environment, config, has_offset: has_offset(loader), knows_rest_port })
    }

    /// An empty environment and the default configuration.
    pub(super) fn none() -> Self {
        Self {
            environment: Environment::default(),
            config: Config::defaults(),
            has_offset: false,
            knows_rest_port: false,
        }
    }

    /// The gRPC and REST addresses.
    pub(super) fn gateway(&self, options: &GatewayOptions) -> Result<Target, CallError> {
        let flags = [options.address.as_deref(), options.rest_address.as_deref()];
        let named = match flags {
            [None, None] => self.variables(&options.tls)?,
            [grpc, rest] => [self.parse(grpc, &options.tls)?, self.parse(rest, &options.tls)?],
        };
        let [own_grpc, own_rest, _] = self.configured(&options.tls);
        let beside = |known: &Endpoint, own: Endpoint| Endpoint {
            tls: own.tls || known.tls,
            host: known.host.clone(),
            ..own
        };
        let configured = |rest, grpc| match self.knows_rest_port {
            true => Target::Both { grpc, rest },
            false => Target::Configured { grpc, rest },
        };
        Ok(match named {
            [Some(grpc), Some(rest)] => Target::Both { grpc, rest },
            [Some(grpc), None] if grpc.is_same(&own_grpc) => {
                configured(beside(&grpc, own_rest), grpc)
            }
            [None, Some(rest)] if rest.is_same(&own_rest) => {
                Target::Both { grpc: beside(&rest, own_grpc), rest }
            }
            [Some(grpc), None] => Target::Grpc(grpc),
            [None, Some(rest)] => Target::Rest(rest),
            [None, None] => configured(own_rest, own_grpc),
        })
    }

    /// The admin address. A gateway does not reveal it to clients, so for one that the environment
    /// names it must be configured, unless that gateway has the configured port too.
    pub(super) fn admin(&self, options: &AdminOptions) -> Result<Endpoint, CallError> {
        if let Some(address) = &options.address {
            return Endpoint::parse(address, options.tls.is_requested());
        }
        let [own_grpc, own_rest, admin] = self.configured(&options.tls);
        let (known, own) = match self.variables(&options.tls)? {
            [Some(grpc), _] => (grpc, own_grpc),
            [None, Some(rest)] => (rest, own_rest),
            [None, None] => return Ok(admin),
        };
        if known.is_same(&own) {
            return Ok(admin);
        }
        if known.port == own.port || admin.port != Config::defaults().admin.port {
            return Ok(Endpoint { host: known.host, ..admin });
        }
        Err(CallError::NoAdminPort(format!(
            "the admin port of the gateway at {known} is unknown: pass --admin-address or set \
             BEEGATE_ADMIN_PORT"
        )))
    }

    fn variables(&self, tls: &TlsOptions) -> Result<[Option<Endpoint>; 2], CallError> {
        let named = |names| self.environment.get(names).filter(|_| !self.has_offset);
        Ok([self.parse(named(GRPC_ADDRESS), tls)?, self.parse(named(REST_ADDRESS), tls)?])
    }

    fn parse(
        &self,
        address: Option<&str>,
        tls: &TlsOptions,
    ) -> Result<Option<Endpoint>, CallError> {
        let Some(address) = address else { return Ok(None) };
        let environment = &self.environment;
        let secure = if environment.is(SECURE, "false") || environment.is(INSECURE, "true") {
            false
        } else {
            environment.is(SECURE, "true")
                || environment.is(INSECURE, "false")
                || address.ends_with(":443")
        };
        Endpoint::parse(address, secure || tls.is_requested()).map(Some)
    }

    /// The gRPC, REST and admin listeners of the configuration.
    fn configured(&self, tls: &TlsOptions) -> [Endpoint; 3] {
        let Config { grpc, rest, admin, .. } = &self.config;
        [
            Endpoint::listener(&grpc.host, grpc.port, grpc.tls.enabled, ""),
            Endpoint::listener(&rest.host, rest.port, rest.tls.enabled, rest.base_path.as_ref()),
            Endpoint::listener(&admin.host, admin.port, admin.tls.enabled, ""),
        ]
        .map(|endpoint| Endpoint { tls: endpoint.tls || tls.is_requested(), ..endpoint })
    }
}

fn has_offset(loader: &Loader) -> bool {
    loader.overrides.iter().any(|(key, _)| key == "port_offset")
}

impl TlsOptions {
    fn is_requested(&self) -> bool {
        self.enabled || self.ca_file.is_some() || self.cert_file.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_config::Layers;

    fn sources(variables: &str, file: &str) -> Sources {
        let file = Some(("config.toml".to_owned(), file.to_owned()));
        let config = Layers { file, ..Layers::default() }.load().expect("valid").config;
        Sources {
            environment: Environment::of(variables),
            config,
            has_offset: false,
            knows_rest_port: false,
        }
    }

    /// The gRPC and REST URLs; `?` for one that the gateway has to be asked for.
    fn found(flag: Option<&str>, variables: &str, file: &str) -> String {
        let options = GatewayOptions { address: flag.map(str::to_owned), ..Default::default() };
        match sources(variables, file).gateway(&options) {
            Ok(Target::Both { grpc, rest } | Target::Configured { grpc, rest }) => {
                format!("{} {}", grpc.url(), rest.url())
            }
            Ok(Target::Grpc(grpc)) => format!("{} ?", grpc.url()),
            Ok(Target::Rest(rest)) => format!("? {}", rest.url()),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn flags_come_before_the_environment_and_that_before_the_configuration() {
        let variables = "ZEEBE_ADDRESS=env:1 CAMUNDA_REST_ADDRESS=http://env:2/v2/";
        let file = "port_offset = 1\nrest.base_path = '/zeebe'";
        assert_eq!(found(Some("flag:1"), variables, file), "http://flag:1 ?");
        assert_eq!(found(None, variables, file), "http://env:1 http://env:2");
        assert_eq!(found(None, "", file), "http://127.0.0.1:26510 http://127.0.0.1:8090/zeebe");
        assert_eq!(
            found(None, "ZEEBE_ADDRESS=", ""),
            "http://127.0.0.1:26500 http://127.0.0.1:8080"
        );
    }

    #[test]
    fn the_configuration_completes_only_its_own_gateway() {
        let file = "rest.port = 7";
        assert_eq!(
            found(Some("localhost:26500"), "", file),
            "http://localhost:26500 http://localhost:7"
        );
        assert_eq!(found(Some("other:26500"), "", file), "http://other:26500 ?");
        assert_eq!(found(None, "CAMUNDA_BASE_URL=https://a/b/v2", file), "? https://a:443/b");
    }

    #[test]
    fn tls_follows_from_the_scheme_the_port_or_a_variable() {
        for (variables, expected) in [
            ("ZEEBE_GRPC_ADDRESS=grpcs://a:1", "https://a:1 ?"),
            ("ZEEBE_ADDRESS=a:443", "https://a:443 ?"),
            ("ZEEBE_ADDRESS=a:443 ZEEBE_INSECURE_CONNECTION=true", "http://a:443 ?"),
            ("ZEEBE_ADDRESS=[::1]:1 CAMUNDA_SECURE_CONNECTION=true", "https://[::1]:1 ?"),
            ("CAMUNDA_GRPC_ADDRESS=http://a:1 CAMUNDA_SECURE_CONNECTION=true", "http://a:1 ?"),
        ] {
            assert_eq!(found(None, variables, ""), expected, "{variables}");
        }
        let file = "grpc.tls.enabled = true";
        assert_eq!(found(None, "", file), "https://localhost:26500 http://127.0.0.1:8080");
    }

    #[test]
    fn invalid_addresses_are_refused() {
        for address in ["a", "ftp://a:1", "http://a:99999", "a:b", ":1", "a b:1"] {
            assert!(found(Some(address), "", "").contains("is not HOST:PORT"), "{address}");
        }
    }

    #[test]
    fn the_admin_port_of_a_gateway_with_other_ports_must_be_configured() {
        let admin = |variables, file| {
            let found = sources(variables, file).admin(&AdminOptions::default());
            found.map_or_else(|error| error.to_string(), |admin| admin.url())
        };
        assert_eq!(admin("", "port_offset = 2"), "http://127.0.0.1:9621");
        assert!(admin("ZEEBE_ADDRESS=a:26510", "").contains("--admin-address"));
        assert_eq!(admin("CAMUNDA_REST_ADDRESS=http://a:8080", ""), "http://a:9601");
        assert_eq!(admin("ZEEBE_ADDRESS=a:40001", "admin.port = 7"), "http://a:7");
    }
}
