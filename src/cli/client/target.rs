//! Finds a gateway's addresses: from flags, else from the environment, else from the configuration.
//!
//! All addresses come from the same one of these sources, so that a command never mixes two
//! gateways. An address that this source lacks is derived from one that it has. A variable that
//! contradicts the file of `--config` is an error, because the user may mean either gateway.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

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
        self.has_host_of(other) && self.port == other.port
    }

    fn has_host_of(&self, other: &Self) -> bool {
        self.host.eq_ignore_ascii_case(&other.host) || (self.is_local() && other.is_local())
    }

    /// Another loopback address, such as 127.0.0.2, may have a listener of its own.
    fn is_local(&self) -> bool {
        match self.host.trim_matches(['[', ']']).parse::<IpAddr>().map(|ip| ip.to_canonical()) {
            Ok(ip) => ip.is_unspecified() || ip == Ipv4Addr::LOCALHOST || ip == Ipv6Addr::LOCALHOST,
            Err(_) => self.host.trim_end_matches('.').eq_ignore_ascii_case("localhost"),
        }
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
    /// What the file of `--config` states about the gateway's address.
    stated: Option<Stated>,
}

/// The address of a gateway in a file.
struct Stated {
    /// A line that has a part of it.
    at: Source,
    /// Whether gRPC and REST each have a specific host.
    has_host: [bool; 2],
    /// Whether gRPC and REST each have a port or an offset.
    has_port: [bool; 2],
}

impl Stated {
    fn of(Loaded { config, sources, .. }: &Loaded) -> Option<Self> {
        let line = |key: &str| {
            let at = match sources.get(key)? {
                Source::Offset(_, at) => at,
                at => at,
            };
            matches!(at, Source::File { .. }).then_some(at)
        };
        let is_wildcard = |host: &str| {
            host.is_empty() || host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
        };
        let hosts = [("grpc.host", &config.grpc.host), ("rest.host", &config.rest.host)]
            .map(|(key, host)| line(key).filter(|_| !is_wildcard(host)));
        let ports = ["grpc.port", "rest.port"].map(|key| line("port_offset").or(line(key)));
        let at = ports.into_iter().chain(hosts).flatten().next()?.clone();
        let [has_host, has_port] = [hosts, ports].map(|lines| lines.map(|line| line.is_some()));
        Some(Self { at, has_host, has_port })
    }

    /// Whether the address with this index belongs to the file's gateway. Both arrays have gRPC
    /// first, and then REST.
    fn allows(
        &self,
        addresses: &[Option<Endpoint>; 2],
        listeners: [&Endpoint; 2],
        index: usize,
    ) -> bool {
        let Some(address) = &addresses[index] else { return true };
        let other = 1 - index;
        // A listener on every interface is on the machine of the other one.
        let is_on_its_host = match [index, other].into_iter().find(|index| self.has_host[*index]) {
            Some(with_host) => address.has_host_of(listeners[with_host]),
            None if self.has_port[index] => true,
            // Every gateway has the default port, so that one does not identify a remote host.
            None => {
                let is_beside = |other: &Endpoint| address.has_host_of(other);
                address.is_local() || addresses[other].as_ref().is_some_and(is_beside)
            }
        };
        // The port 0 is any free one.
        is_on_its_host && [0, address.port].contains(&listeners[index].port)
    }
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
        let loaded = loader.load_own(has_address).map_err(CallError::Configuration)?;
        let stated = loader.file.as_ref().and_then(|_| Stated::of(&loaded));
        let Loaded { config, sources, .. } = loaded;
        let knows_rest_port =
            matches!(sources.get("rest.port"), Some(Source::CommandLine | Source::Environment(_)))
                || config.fleet.advertised_rest().is_some_and(|rest| rest.port.is_some());
        let environment = Environment::of_process();
        Ok(Self { environment, config, has_offset: has_offset(loader), knows_rest_port, stated })
    }

    /// An empty environment and the default configuration.
    pub(super) fn none() -> Self {
        Self {
            environment: Environment::default(),
            config: Config::defaults(),
            has_offset: false,
            knows_rest_port: false,
            stated: None,
        }
    }

    /// The gRPC and REST addresses.
    pub(super) fn gateway(&self, options: &GatewayOptions) -> Result<Target, CallError> {
        let flags = [options.address.as_deref(), options.rest_address.as_deref()];
        let named = match flags {
            [None, None] => self.variables(&options.tls, "--address")?,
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
        let (known, own) = match self.variables(&options.tls, "--admin-address")? {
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

    /// The gRPC and REST addresses in the environment. `option` names a gateway in their place.
    fn variables(
        &self,
        tls: &TlsOptions,
        option: &str,
    ) -> Result<[Option<Endpoint>; 2], CallError> {
        let variables = [GRPC_ADDRESS, REST_ADDRESS]
            .map(|names| self.environment.find(names).filter(|_| !self.has_offset));
        let [grpc, rest] = variables.map(|variable| self.parse(variable.map(|it| it.1), tls));
        let addresses = [grpc?, rest?];
        let Some(stated) = &self.stated else { return Ok(addresses) };
        let [grpc, rest, _] = self.configured(tls);
        for index in 0..2 {
            if let (Some((name, _)), Some(address)) = (variables[index], &addresses[index])
                && !stated.allows(&addresses, [&grpc, &rest], index)
            {
                return Err(CallError::Failed(format!(
                    "{name} names the gateway at {address}, but {} names another, with gRPC at \
                     {grpc} and REST at {rest}; choose one with {option}, or unset the variable",
                    stated.at
                )));
            }
        }
        Ok(addresses)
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
        Sources { environment: Environment::of(variables), config, ..Sources::none() }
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

    /// The errors for the gateway's ports and for its admin port, if `--config` names the file.
    fn refusals(variables: &str, text: &str) -> [Option<String>; 2] {
        let file = Some(("staging.toml".to_owned(), text.to_owned()));
        let loaded = Layers { file, ..Layers::default() }.load().expect("valid");
        let sources = Sources { stated: Stated::of(&loaded), ..sources(variables, text) };
        let admin = sources.admin(&AdminOptions::default()).err();
        [sources.gateway(&GatewayOptions::default()).err(), admin]
            .map(|error| error.filter(|it| !it.is_out_of_reach()).map(|it| it.to_string()))
    }

    #[test]
    fn a_variable_must_not_name_another_gateway_than_the_named_file() {
        for (file, variables, is_refused) in [
            ("port_offset = 1", "ZEEBE_ADDRESS=localhost:26500", true),
            ("port_offset = 1", "ZEEBE_ADDRESS=any:26510 CAMUNDA_BASE_URL=http://any:8090", false),
            ("port_offset = 1", "ZEEBE_ADDRESS=any:26510 CAMUNDA_BASE_URL=http://any:8080", true),
            ("port_offset = 0", "ZEEBE_ADDRESS=any:26510", true),
            ("port_offset = 1\ngrpc.port = 1\nrest.port = 2", "ZEEBE_ADDRESS=any:11", false),
            ("grpc.port = 1", "CAMUNDA_REST_ADDRESS=https://production", true),
            ("grpc.port = 1", "CAMUNDA_REST_ADDRESS=http://production:8080", true),
            ("grpc.port = 1", "CAMUNDA_REST_ADDRESS=http://localhost:8080", false),
            ("grpc.port = 1", "ZEEBE_ADDRESS=a:1 CAMUNDA_REST_ADDRESS=http://a:8080", false),
            ("grpc.port = 1", "ZEEBE_ADDRESS=a:1 CAMUNDA_REST_ADDRESS=http://b:8080", true),
            ("rest.port = 1", "ZEEBE_ADDRESS=production:26500", true),
            ("rest.port = 1", "CAMUNDA_REST_ADDRESS=http://any:1", false),
            ("grpc.port = 0", "ZEEBE_ADDRESS=any:1", false),
            ("grpc.host = 'staging'", "ZEEBE_ADDRESS=production:26500", true),
            ("grpc.host = 'staging'", "ZEEBE_ADDRESS=staging:1", true),
            ("grpc.host = 'staging'", "ZEEBE_ADDRESS=Staging:26500", false),
            ("grpc.host = 'staging'", "CAMUNDA_REST_ADDRESS=http://production:8080", true),
            ("grpc.host = 'staging'", "CAMUNDA_REST_ADDRESS=http://staging:8080", false),
            ("grpc.host = 'a'\nrest.host = 'b'", "CAMUNDA_REST_ADDRESS=http://b:8080", false),
            ("grpc.host = '127.0.0.1'", "ZEEBE_ADDRESS=localhost:26500", false),
            ("grpc.host = 'localhost'", "ZEEBE_ADDRESS=[::1]:26500", false),
            ("grpc.host = 'localhost'", "ZEEBE_ADDRESS=[0:0:0:0:0:0:0:1]:26500", false),
            ("grpc.host = '::1'", "ZEEBE_ADDRESS=LocalHost.:26500", false),
            ("grpc.host = '127.0.0.1'", "ZEEBE_ADDRESS=127.0.0.2:26500", true),
            ("grpc.host = '::'\nrest.host = '0.0.0.0'", "ZEEBE_ADDRESS=any:1", false),
            ("admin.port = 1\nadmin.host = '127.0.0.1'", "ZEEBE_ADDRESS=any:1", false),
            ("grpc.tls.enabled = true", "ZEEBE_ADDRESS=any:1", false),
        ] {
            let refused = refusals(variables, file).map(|error| error.is_some());
            assert_eq!(refused, [is_refused; 2], "{file} with {variables}");
        }
        let [error, admin] = refusals("ZEEBE_ADDRESS=production:26500", "\nport_offset = 1");
        assert!(admin.expect("refused").contains("choose one with --admin-address"));
        assert_eq!(
            error.expect("refused"),
            "ZEEBE_ADDRESS names the gateway at production:26500, but staging.toml:2 names another, \
             with gRPC at 127.0.0.1:26510 and REST at 127.0.0.1:8090; choose one with --address, or \
             unset the variable"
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
