//! `beegate dev`: its arguments, its settings, and what it prints when it is ready. The binary's
//! `bootstrap` runs it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use clap::Args;
use serde::{Deserialize, Serialize};

use crate::output::{json_line, printable, warn};
use crate::project::models;
use crate::project::releases::Releases;
use crate::setting::key_and_value;
use beegate_config::{Config, ConfigError, Loaded, Loader, Preset, Source};
use beegate_model::Release;

/// What differs from the defaults of plain `beegate`. None of it may change how a model runs or
/// what a response contains. The file and the environment override it.
const DEFAULTS: [(&str, &str); 5] = [
    ("grpc.reflection", "true"),
    ("log.level", "warn"),
    // It logs an error when a client uses the wrong port or protocol, which the client reports.
    ("log.modules", "actix_http::h1::dispatcher=off"),
    // A busy laptop or CI machine should slow requests down, not shed them.
    ("limits.max_queue_time", "0s"),
    ("drain.timeout", "2s"),
];

/// The values of `--camunda`.
pub(crate) const CAMUNDA_VERSIONS: [&str; Release::ALL.len()] = Release::NAMES;

/// Arguments of `beegate dev`.
#[derive(Args, Clone, Debug)]
pub struct DevArguments {
    /// The address that gRPC, REST and monitoring listen on. 127.0.0.1 includes ::1.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1")]
    ip: IpAddr,

    /// Processes and instances to load at startup; short for `--set broker.seed=PATH`.
    #[arg(long, value_name = "FILE|FOLDER")]
    pub(crate) seed: Option<String>,

    /// The Camunda release to behave like; short for `--set broker.camunda_version=VERSION`.
    #[arg(long, value_name = "VERSION", value_parser = CAMUNDA_VERSIONS)]
    pub(crate) camunda: Option<String>,

    /// The number of partitions; short for `--set broker.partitions=N`. Camunda's container has 1.
    #[arg(long, value_name = "N")]
    pub(crate) partitions: Option<u16>,

    /// Runs a cluster with this many brokers, each in its own process. See `beegate fault`.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=40))]
    pub(crate) brokers: Option<u16>,

    /// Runs a cluster with this many gateways. Their ports are ten apart.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=40))]
    pub(crate) gateways: Option<u16>,

    /// A setting that the supervisor of a cluster gives to this process. It overrides all others.
    #[arg(long, value_name = "KEY=VALUE", hide = true, value_parser = key_and_value)]
    member: Vec<(String, String)>,

    /// The control address of the supervisor, which it gives to its gateways.
    #[arg(long, value_name = "ADDRESS", hide = true, requires = "member")]
    control: Option<SocketAddr>,

    /// Deploys the models in this file or folder, and again whenever they change. Can be repeated.
    #[arg(long, value_name = "FILE|FOLDER")]
    pub watch: Vec<PathBuf>,

    /// For tests: uses free ports, prints them as one line of JSON, and exits when standard input
    /// closes.
    #[arg(long)]
    pub ephemeral: bool,

    /// Prints the addresses as one line of JSON instead of a banner.
    #[arg(long)]
    json: bool,

    #[arg(from_global)]
    port_offset: Option<i64>,
}

/// The addresses that a gateway listens on.
#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    /// The gRPC port.
    pub grpc: SocketAddr,
    /// The REST port, if it is enabled.
    pub rest: Option<SocketAddr>,
    /// The monitoring port.
    pub monitoring: Option<SocketAddr>,
    /// The admin port, if it is enabled.
    pub admin: Option<SocketAddr>,
}

/// The addresses of a process, as clients on this machine write them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Urls {
    /// The admin port, if it is enabled.
    pub admin: Option<String>,
    /// The gRPC port, as `HOST:PORT`.
    pub grpc: String,
    /// The monitoring port.
    pub monitoring: Option<String>,
    /// The REST port, if it is enabled.
    pub rest: Option<String>,
    /// The contact point of a broker in a cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal: Option<String>,
}

impl Urls {
    /// The URLs of a gateway's listeners.
    pub fn new(config: &Config, addresses: Addresses) -> Self {
        let url = |address: Option<SocketAddr>, tls: bool, base_path: &str| {
            let scheme = if tls { "https" } else { "http" };
            address.map(|address| format!("{scheme}://{}{base_path}", reachable(address)))
        };
        let Config { rest, monitoring, admin, .. } = config;
        Self {
            admin: url(addresses.admin, admin.tls.enabled, ""),
            grpc: reachable(addresses.grpc).to_string(),
            monitoring: url(
                addresses.monitoring,
                monitoring.tls.enabled,
                monitoring.base_path.as_ref(),
            ),
            rest: url(addresses.rest, rest.tls.enabled, rest.base_path.as_ref()),
            internal: None,
        }
    }
}

impl DevArguments {
    /// Whether this process starts the members of a cluster, instead of serving.
    pub const fn is_supervisor(&self) -> bool {
        (self.brokers.is_some() || self.gateways.is_some()) && !self.is_member()
    }

    /// Whether a supervisor has started this process.
    pub const fn is_member(&self) -> bool {
        !self.member.is_empty()
    }

    pub(crate) const fn prints_json(&self) -> bool {
        self.ephemeral || self.json
    }

    /// The settings. The hosts are fixed, because a `config.toml` for production usually has
    /// wildcards.
    pub(crate) fn preset(&self) -> Preset {
        let mut defaults = DEFAULTS.map(|(key, value)| (key, value.to_owned())).to_vec();
        // The admin port and the broker have no authentication, so they stay on loopback.
        let local = if self.ip.is_loopback() { self.ip } else { Ipv4Addr::LOCALHOST.into() };
        let mut fixed = vec![("broker.enabled", "true".to_owned())];
        // Some clients reach only `::1` with their default address.
        let host = if self.ip == Ipv4Addr::LOCALHOST { "localhost" } else { &self.ip.to_string() };
        fixed.extend(["grpc.host", "rest.host", "monitoring.host"].map(|key| (key, host.into())));
        fixed.extend(["admin.host", "broker.host"].map(|key| (key, local.to_string())));
        if self.ephemeral {
            let ports = [
                "grpc.port",
                "rest.port",
                "monitoring.port",
                "admin.port",
                "broker.command_port",
                "broker.internal_port",
            ];
            fixed.extend(ports.map(|key| (key, "0".to_owned())));
            // Many run at once, each with little load.
            defaults.push(("threads.data", "1".to_owned()));
        }
        Preset {
            defaults,
            fixed,
            member: self.member.clone(),
            is_ephemeral: self.ephemeral,
            dev_control: self.control,
        }
    }

    /// The release of the watched models, or else of the working directory, with its settings. It is
    /// empty if the loader reads that file anyway.
    pub(crate) fn project_settings(
        &self,
        loader: &Loader,
    ) -> Result<Vec<(String, String)>, ConfigError> {
        // The watcher reports a path that it cannot read.
        let found = models::find(&self.watch).unwrap_or_default();
        let files = found.iter().map(|(path, _)| path.as_path());
        let release = Releases::new(loader).common(files, &self.watch)?;
        // A test harness may take the first line of both outputs for the JSON.
        let is_quiet = self.is_member() || self.prints_json();
        let Some(name) = &release.file else { return Ok(Vec::new()) };
        if !self.ephemeral && loader.path() == Path::new(name) {
            return Ok(Vec::new());
        }
        if !is_quiet && matches!(release.source, Source::File { .. }) {
            warn(format!("using the release in {}", release.source));
        }
        Ok(release.settings)
    }

    /// The end of a banner. Without the offset, commands would reach another `dev`.
    pub(crate) fn advice(&self) -> String {
        let offset =
            self.port_offset.map(|n| format!("Give other commands --port-offset {n} too. "));
        let container = if self.ip.is_loopback() {
            "In a container, add --ip 0.0.0.0 and publish its ports only on 127.0.0.1."
        } else {
            "In a container, the admin port is reachable only from inside, as with `docker exec`."
        };
        format!("{container}\n{}Press Ctrl-C to stop.", offset.unwrap_or_default())
    }

    /// The banner, or the line of JSON.
    pub fn announcement(
        &self,
        config: &Config,
        addresses: Addresses,
        version: &str,
        stopped_clock: Option<String>,
    ) -> String {
        let urls = Urls::new(config, addresses);
        if self.prints_json() {
            return json_line(&urls);
        }
        let Urls { grpc, rest, monitoring, admin, .. } = urls;
        let data = match config.broker.data.as_str() {
            "" => "in memory (--data FOLDER keeps it)".to_owned(),
            folder => printable(folder),
        };
        let watched: Vec<_> = self.watch.iter().map(|path| path.display().to_string()).collect();
        let rows = [
            ("Page", rest.as_ref().map(|rest| format!("{rest}/"))),
            ("REST", rest.as_ref().map(|rest| format!("{rest}/v2"))),
            ("gRPC", Some(grpc)),
            ("Monitoring", monitoring.map(|monitoring| format!("{monitoring}/actuator"))),
            ("Admin", admin),
            ("Data", Some(data)),
            ("Clock", stopped_clock),
            ("Watching", Some(printable(&watched.join(", "))).filter(|list| !list.is_empty())),
        ];
        let rows =
            rows.into_iter().filter_map(|(name, value)| Some(format!("  {name:<11} {}\n", value?)));
        let rows: String = rows.collect();
        format!(
            "beegate dev is ready, with the API of Camunda {version}\n\n{rows}\n{}",
            self.advice()
        )
    }
}

/// Refuses a configuration that connects to a cluster.
///
/// # Errors
/// A message with the source of the contact points.
pub fn validate(loaded: &Loaded) -> Result<(), String> {
    const KEY: &str = "cluster.initial_contact_points";
    match loaded.sources.get(KEY) {
        Some(source) if !loaded.config.brokers().is_embedded() => Err(format!(
            "{source}: `{KEY}` names a cluster, but `beegate dev` runs the embedded broker: remove \
             the key, or pass --set {KEY}="
        )),
        _ => Ok(()),
    }
}

/// An address at which a listener is reachable from this machine.
pub(super) fn reachable(listener: SocketAddr) -> SocketAddr {
    match listener.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => (Ipv4Addr::LOCALHOST, listener.port()).into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => (Ipv6Addr::LOCALHOST, listener.port()).into(),
        _ => listener,
    }
}
