//! Turns the merged settings, which have the shape of the file, into the configuration that the
//! components use. The start and every reload go through [`resolve`].

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use super::merge::{Merge, REJECT_UNKNOWN_FIELDS, RELEASE};
use crate::config::Config;
use crate::error::{ConfigError, Source};
use crate::implied_mode::WILDCARD;
use crate::sections::authentication::{AuthenticationMode, ImpliedBy};
use crate::sections::broker::{BrokerCallers, DevCluster, WhoseBrokers};
use crate::sections::documents::DocumentStore;
use crate::sections::limits::Limits;
use crate::sections::rest::RejectUnknownFields;
use beegate_model::Behaviour;

/// The defaults of `[drain]` in a container that Docker kills 10 s after it has asked it to stop.
const DOCKER_DELAY: Duration = Duration::from_secs(2);
const DOCKER_TIMEOUT: Duration = Duration::from_secs(6);

/// What a configuration is loaded for.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Purpose {
    #[default]
    Gateway,
    /// Finding a gateway, whose arguments may have what the other sources lack.
    Client,
}

/// What the configuration depends on besides the settings.
#[derive(Clone, Copy, Default)]
pub(crate) struct Context {
    pub(super) purpose: Purpose,
    /// The control address of the `beegate dev` that has started this gateway for its cluster.
    pub(super) dev_control: Option<SocketAddr>,
    /// Whether this is the program of a container outside Kubernetes.
    pub(super) is_in_docker: bool,
}

/// The effective configuration, with the source of each value.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The values.
    pub config: Config,
    /// The source of each key that was set; all others have their default.
    pub sources: BTreeMap<String, Source>,
    /// Warnings for the operator, one line each.
    pub warnings: Vec<String>,
}

impl Loaded {
    /// Whether any source sets the key, even if to its default value.
    pub fn is_set(&self, key: &str) -> bool {
        self.sources.contains_key(key)
    }

    /// The setting that chose the effective authentication mode.
    pub fn mode_source(&self) -> &Source {
        let key = match self.config.authentication.implied() {
            Some(ImpliedBy::ReadsFrom) => "rest.reads_from",
            Some(_) => return &Source::Default,
            None if self.config.broker.callers.stored_users => "broker.authorizations",
            None => "authentication.mode",
        };
        self.sources.get(key).unwrap_or(&Source::Default)
    }
}

impl Config {
    /// The built-in defaults.
    pub fn defaults() -> Self {
        let defaults = resolve(Merge::new(), Context::default());
        defaults.expect("the compiled-in defaults.toml is tested").config
    }
}

/// Chooses the authentication mode, and derives every value that depends on others.
///
/// # Errors
/// A port is out of range, or a gateway would be less protected than its settings say.
pub(super) fn resolve(mut settings: Merge, context: Context) -> Result<Loaded, ConfigError> {
    settings.move_ports()?;
    settings.warn_of_bare_numbers();
    let mut config = settings.config().expect("every setting was checked when it was applied");
    let chosen = settings.choose_mode(&mut config);
    derive(&mut config, &settings, context);
    let refusal = chosen.err().or(settings.refusals(&config).into_iter().next());
    if let (Some(error), Purpose::Gateway) = (refusal, context.purpose) {
        return Err(error);
    }
    settings.warnings.extend(config.cautions());
    Ok(Loaded { config, sources: settings.sources, warnings: settings.warnings })
}

/// Sets every value that depends on others, once a mode has been chosen or left open.
pub(crate) fn derive(config: &mut Config, settings: &Merge, context: Context) {
    if context.purpose == Purpose::Gateway {
        settings.imply_mode(config);
    }
    config.default_hosts(WILDCARD);
    resolve_broker_callers(config);
    resolve_dev_cluster(config, context.dev_control);
    resolve_open_tenants(config);
    resolve_defaults(config, settings, context);
    config.tracing.is_traces_endpoint = settings.has_traces_endpoint();
    // A broker's response may be as large as the largest request.
    config.limits.frame_size = config.limits.frame_size.max(config.grpc.max_message_size);
}

/// Describes the callers to the embedded broker. If they are its stored users, it verifies their
/// passwords as a cluster would, so the mode is `cluster`.
fn resolve_broker_callers(config: &mut Config) {
    use AuthenticationMode::{Basic, Cluster};
    let stored_users =
        config.enforces_authorizations() && matches!(config.authentication.mode, Basic | Cluster);
    let mut initial_users = Vec::new();
    if stored_users {
        config.authentication.mode = Cluster;
        initial_users.clone_from(&config.authentication.users);
    }
    let multi_tenancy = config.multi_tenancy.enabled;
    let id_pattern = Some(config.rest.id_pattern.clone());
    config.broker.callers =
        BrokerCallers { multi_tenancy, stored_users, initial_users, id_pattern };
}

fn resolve_dev_cluster(config: &mut Config, control: Option<SocketAddr>) {
    let has_secrets = !config.broker.secrets.is_empty();
    config.broker.dev_cluster = control.map(|control| DevCluster { control, has_secrets });
}

/// Lets unauthenticated callers use all tenants of our own brokers, unless that is a single
/// embedded broker without searches.
fn resolve_open_tenants(config: &mut Config) {
    let is_open = match config.brokers() {
        WhoseBrokers::Embedded => config.broker.has_search() || config.has_several_brokers(),
        WhoseBrokers::OfDev(_) => true,
        WhoseBrokers::Foreign => false,
    };
    config.multi_tenancy.open =
        config.multi_tenancy.enabled && is_open && !config.compatibility.exact;
}

/// Sets the keys whose default depends on another key, or on the context.
fn resolve_defaults(config: &mut Config, settings: &Merge, context: Context) {
    let is_set = |key: &str| settings.sources.contains_key(key);
    // Unless a setting says otherwise, a cluster may have a relational database.
    if config.limits.name_length == 0 {
        config.limits.name_length =
            if config.brokers().are_own() { Limits::NAME_LENGTH } else { Limits::COLUMN_LENGTH };
    }
    // Only a release that the user chose is followed to the letter.
    if config.brokers().is_embedded()
        && Behaviour::UnknownFieldsRejected.applies(config.broker.camunda_version.release())
        && is_set(RELEASE)
        && !is_set(REJECT_UNKNOWN_FIELDS)
    {
        config.rest.reject_unknown_fields = RejectUnknownFields::True;
    }
    if settings.chooses_memory_store
        && config.documents.store == DocumentStore::Auto
        && config.rest.reads_from.is_empty()
        && !config.brokers().are_own()
    {
        config.documents.store = DocumentStore::InMemory;
    }
    if config.broker.unique_business_ids && !is_set("broker.partitions") {
        config.broker.partitions = 1;
    }
    if is_set("authentication.clock_skew") && !is_set("authentication.nbf_skew") {
        config.authentication.nbf_skew = config.authentication.clock_skew;
    }
    if config.compatibility.exact && !is_set("idempotency.enabled") {
        config.idempotency.enabled = false;
    }
    if context.is_in_docker && !is_set("drain.delay") {
        config.drain.delay = DOCKER_DELAY;
    }
    if context.is_in_docker && !is_set("drain.timeout") {
        config.drain.timeout = DOCKER_TIMEOUT;
    }
}

#[cfg(test)]
mod tests {
    use crate::Layers;

    #[test]
    fn only_the_tenants_of_our_own_brokers_are_open() {
        for (setting, is_open) in [
            ("", true),
            ("broker.cluster_size = 3", true),
            ("rest.reads_from = ['http://a']", true),
            ("broker.finished_instances = 0", false),
            ("compatibility.exact = true", false),
            ("cluster.initial_contact_points = ['a:1']", false),
        ] {
            let text = format!("multi_tenancy.enabled = true\n{setting}");
            let file = Some(("gate.toml".to_owned(), text));
            let config = Layers { file, ..Layers::default() }.load().expect("loads").config;
            assert_eq!(config.multi_tenancy.open, is_open, "{setting}");
        }
    }
}
