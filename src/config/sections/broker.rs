//! `[broker]`: the embedded broker.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::authentication::User;
use crate::contact_point::ContactPoint;
use crate::id_pattern::IdPattern;
use crate::secret::{NamedSecret, SecretUrl};
use crate::value;
use beegate_model::CamundaVersion;

/// `[broker]`: the embedded broker.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Broker {
    pub enabled: bool,
    pub node_id: i32,
    pub partitions: u16,
    pub cluster_size: u16,
    pub contact_points: Vec<ContactPoint>,
    pub failover: bool,
    pub data: String,
    pub finished_instances: u32,
    #[serde(with = "value::size")]
    pub finished_size: usize,
    #[serde(with = "value::size")]
    pub variables_size: usize,
    pub expression_steps: usize,
    pub secrets: Vec<NamedSecret>,
    pub export_to: Vec<SecretUrl>,
    pub seed: String,
    pub authorizations: bool,
    pub admin_users: Vec<String>,
    pub admin_clients: Vec<String>,
    /// Copied from other sections when the configuration is loaded.
    #[serde(skip)]
    pub callers: BrokerCallers,
    /// Set in the gateways of `beegate dev --brokers N`. Read it through `Config::brokers`.
    #[serde(skip)]
    pub dev_cluster: Option<DevCluster>,
    pub camunda_version: CamundaVersion,
    pub input_mappings: MappingMode,
    pub output_mappings: MappingMode,
    pub conditions_in_file_order: bool,
    pub unique_business_ids: bool,
    #[serde(deserialize_with = "crate::host::deserialize")]
    pub host: String,
    pub command_port: u16,
    pub internal_port: u16,
}

/// What the embedded broker must know about the callers of its gateway.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BrokerCallers {
    /// `multi_tenancy.enabled`.
    pub multi_tenancy: bool,
    /// Whether callers log in as the broker's stored users.
    pub stored_users: bool,
    /// The users to create if they do not exist: `authentication.users`.
    pub initial_users: Vec<User>,
    /// `rest.id_pattern`, which the names of new users must match.
    pub id_pattern: Option<IdPattern>,
}

/// Whose brokers a gateway calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhoseBrokers {
    /// The embedded broker runs in this process: it is enabled, and no contact points are set.
    Embedded,
    /// `beegate dev --brokers N` runs them in other processes.
    OfDev(DevCluster),
    /// Somebody else runs them.
    Foreign,
}

impl WhoseBrokers {
    /// Whether the embedded broker runs in this process.
    pub const fn is_embedded(self) -> bool {
        matches!(self, Self::Embedded)
    }

    /// Whether `[broker]` describes them.
    pub const fn are_own(self) -> bool {
        !matches!(self, Self::Foreign)
    }

    /// The `beegate dev` that runs them in other processes, if one does.
    pub const fn dev_cluster(self) -> Option<DevCluster> {
        match self {
            Self::OfDev(cluster) => Some(cluster),
            Self::Embedded | Self::Foreign => None,
        }
    }
}

/// What a gateway of `beegate dev --brokers N` tells the commands, so that they can do without
/// searches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct DevCluster {
    /// Where `dev` lists its processes.
    pub control: SocketAddr,
    /// Whether the brokers have any secret.
    pub has_secrets: bool,
}

/// How the variable mappings of an element are evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MappingMode {
    /// As one FEEL context.
    Combined,
    /// One by one.
    Ordered,
}

impl Broker {
    /// Whether searches are available. They need a single broker that has all the data.
    pub const fn has_search(&self) -> bool {
        self.finished_instances > 0 && self.cluster_size == 1
    }

    /// Whether it leads every partition at startup, because it is the only broker or the first.
    pub const fn starts_alone(&self) -> bool {
        self.cluster_size == 1 || (self.failover && self.contact_points.is_empty())
    }

    /// Whether the broker records events for searches, exporters and subscribers.
    pub fn records_events(&self) -> bool {
        self.finished_instances > 0 || !self.export_to.is_empty()
    }
}
