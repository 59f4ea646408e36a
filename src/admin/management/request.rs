//! Parses path, query and body into a management operation (monitoring §5).

#[cfg(test)]
mod tests;

use actix_web::http::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::integer::Integer;
use super::response::{Format, Refused};
use super::{flow_control, patch};
use crate::pattern::decoded;
use crate::responses::ACTUATOR;
use beegate_api::http::Miss;
use beegate_model::management::{ConfigurationRequest, ExportingMode, ManagementOperation};
use beegate_model::{Key, MemberId};

/// A parsed request.
#[derive(Debug)]
pub(super) struct Parsed {
    /// The operation.
    pub(super) operation: ManagementOperation,
    /// How its outcome is presented.
    pub(super) format: Format,
}

/// An endpoint under `/actuator`, with its path parameters.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Endpoint {
    Cluster,
    /// A collection.
    Resources(Resource),
    /// One item of a collection.
    Resource(Resource, String),
    /// A broker's replica of a partition; the path may name either first.
    Replica {
        broker: MemberId,
        partition: i32,
    },
    Exporters,
    EnableExporter(String),
    DisableExporter(String),
    Exporting(ExportingAction),
    Rebalance,
    Banning(i64),
    FlowControl,
    Backups,
    Backup(i64),
}

/// The collections under `/actuator/cluster`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resource {
    Brokers,
    Partitions,
    Changes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExportingAction {
    Pause,
    Resume,
}

impl Resource {
    fn named(segment: &str) -> Result<Self, Refused> {
        match segment {
            "brokers" => Ok(Self::Brokers),
            "partitions" => Ok(Self::Partitions),
            "changes" => Ok(Self::Changes),
            other => {
                Err(Refused::bad(format!("'{other}' is not one of brokers, partitions, changes")))
            }
        }
    }
}

impl Endpoint {
    /// The endpoint of a path below `/actuator/`.
    pub(super) fn find(path: &str) -> Result<Self, Refused> {
        let parts: Option<Vec<String>> = path.split('/').map(decoded).collect();
        let parts = parts.ok_or(Refused::Miss(Miss::NotFound))?;
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        match parts[..] {
            ["cluster"] => Ok(Self::Cluster),
            ["cluster", kind] => Resource::named(kind).map(Self::Resources),
            ["cluster", kind, id] => {
                Resource::named(kind).map(|kind| Self::Resource(kind, id.to_owned()))
            }
            ["cluster", kind, id, inner, inner_id] => Self::replica(kind, id, inner, inner_id),
            ["exporters"] => Ok(Self::Exporters),
            ["exporters", id, "enable"] => Ok(Self::EnableExporter(id.to_owned())),
            ["exporters", id, "disable"] => Ok(Self::DisableExporter(id.to_owned())),
            ["exporting", "pause"] => Ok(Self::Exporting(ExportingAction::Pause)),
            ["exporting", "resume"] => Ok(Self::Exporting(ExportingAction::Resume)),
            ["exporting", other] => {
                Err(Refused::bad(format!("'{other}' is not one of pause, resume")))
            }
            ["rebalance"] => Ok(Self::Rebalance),
            ["banning", key] => number("processInstanceKey", key).map(Self::Banning),
            ["flowControl"] => Ok(Self::FlowControl),
            ["backups"] => Ok(Self::Backups),
            ["backups", id] => number("id", id).map(Self::Backup),
            _ => Err(Refused::Miss(Miss::NotFound)),
        }
    }

    fn replica(kind: &str, id: &str, inner: &str, inner_id: &str) -> Result<Self, Refused> {
        let (broker, partition) = match (Resource::named(kind)?, Resource::named(inner)?) {
            (Resource::Brokers, Resource::Partitions) => (id, inner_id),
            (Resource::Partitions, Resource::Brokers) => (inner_id, id),
            _ => return Err(Refused::NotFound),
        };
        let broker: i32 = number("broker", broker)?;
        let broker = MemberId::new(broker.to_string());
        Ok(Self::Replica { broker, partition: number("partition", partition)? })
    }

    /// The methods that it supports.
    pub(super) fn methods(&self) -> &'static [Method] {
        match self {
            Self::Cluster => &[Method::PATCH, Method::GET],
            Self::Exporters => &[Method::GET],
            Self::Resource(..) | Self::Replica { .. } => &[Method::POST, Method::DELETE],
            Self::FlowControl => &[Method::GET, Method::POST],
            Self::Backups => &[Method::POST, Method::GET],
            Self::Backup(_) => &[Method::GET, Method::DELETE],
            Self::Resources(_)
            | Self::EnableExporter(_)
            | Self::DisableExporter(_)
            | Self::Exporting(_)
            | Self::Rebalance
            | Self::Banning(_) => &[Method::POST],
        }
    }

    /// The media types that it requires with this method; `None` if it does not check.
    pub(super) fn consumes(&self, method: &Method) -> Option<&'static str> {
        const BACKUPS: &str = "application/vnd.spring-boot.actuator.v3+json, \
            application/vnd.spring-boot.actuator.v2+json, application/json";
        match self {
            Self::Cluster if *method == Method::PATCH => Some("application/json"),
            Self::Resources(_) | Self::Replica { .. } => Some("application/json"),
            Self::Backups if *method == Method::POST => Some(BACKUPS),
            _ => None,
        }
    }

    /// Whether it accepts a body of this media type.
    pub(super) fn accepts(&self, media_type: &str) -> bool {
        let bare = media_type.split(';').next().unwrap_or_default().trim();
        bare.eq_ignore_ascii_case("application/json")
            || (*self == Self::Backups && bare.eq_ignore_ascii_case(ACTUATOR))
    }

    /// Parses a request that has one of its methods.
    pub(super) fn parse(
        self,
        method: &Method,
        query: &str,
        body: &[u8],
    ) -> Result<Parsed, Refused> {
        let query = Query::read(query)?;
        let operation = match self {
            Self::Exporters => {
                let operation = ManagementOperation::Configuration(ConfigurationRequest::Query);
                return Ok(Parsed { operation, format: Format::Exporters });
            }
            Self::Backups | Self::Backup(_) => {
                let operation = self.backups(method, body)?;
                return Ok(Parsed { operation, format: Format::Actuator });
            }
            Self::Exporting(ExportingAction::Resume) => {
                ManagementOperation::Exporting(ExportingMode::Resumed)
            }
            Self::Exporting(ExportingAction::Pause) if query.soft => {
                ManagementOperation::Exporting(ExportingMode::SoftPaused)
            }
            Self::Exporting(ExportingAction::Pause) => {
                ManagementOperation::Exporting(ExportingMode::Paused)
            }
            Self::Rebalance => ManagementOperation::Rebalance,
            Self::Banning(key) => ManagementOperation::BanInstance(Key(key)),
            Self::FlowControl if *method == Method::GET => ManagementOperation::FlowControl,
            Self::FlowControl => {
                ManagementOperation::SetFlowControl(flow_control::with_defaults(body)?)
            }
            _ => ManagementOperation::Configuration(self.configuration(method, &query, body)?),
        };
        Ok(Parsed { operation, format: Format::Plain })
    }

    fn backups(self, method: &Method, body: &[u8]) -> Result<ManagementOperation, Refused> {
        Ok(match self {
            Self::Backup(id) if *method == Method::DELETE => ManagementOperation::DeleteBackup(id),
            Self::Backup(id) => ManagementOperation::BackupStatus(id),
            _ if *method == Method::GET => ManagementOperation::ListBackups,
            _ => {
                let TakeBackup { backup_id: Integer(backup_id) } = json(body)?;
                if backup_id <= 0 {
                    let message = "A backupId must be provided and it must be > 0";
                    return Err(Refused::InvalidBackup(message));
                }
                ManagementOperation::TakeBackup(backup_id)
            }
        })
    }

    fn configuration(
        self,
        method: &Method,
        query: &Query,
        body: &[u8],
    ) -> Result<ConfigurationRequest, Refused> {
        let dry_run = query.dry_run;
        let adds = *method == Method::POST;
        Ok(match self {
            Self::Cluster if *method == Method::PATCH => {
                let patch: patch::Patch = json(body)?;
                return patch.request(dry_run, query.force);
            }
            Self::Resources(resource) => return resource.scale(query, body),
            Self::Resource(resource, id) if adds => return resource.add(&id, dry_run),
            Self::Resource(resource, id) => return resource.remove(&id, dry_run),
            Self::Replica { broker, partition } if adds => {
                let JoinPartition { priority: Integer(priority) } = json(body)?;
                ConfigurationRequest::JoinPartition { broker, partition, priority, dry_run }
            }
            Self::Replica { broker, partition } => {
                ConfigurationRequest::LeavePartition { broker, partition, dry_run }
            }
            Self::DisableExporter(exporter) => {
                ConfigurationRequest::DisableExporter { exporter, dry_run }
            }
            Self::EnableExporter(exporter) => {
                let body: EnableExporter =
                    if body.is_empty() { EnableExporter::default() } else { json(body)? };
                let initialize_from = body.initialize_from;
                ConfigurationRequest::EnableExporter { exporter, initialize_from, dry_run }
            }
            // `parse` handles the other endpoints.
            _ => ConfigurationRequest::Query,
        })
    }
}

impl Resource {
    const CHANGES: Refused = Refused::NotSupported(
        "Changing cluster directly is not supported. Use POST /cluster/brokers for scaling the \
         cluster",
    );

    fn scale(self, query: &Query, body: &[u8]) -> Result<ConfigurationRequest, Refused> {
        match self {
            Self::Partitions => Err(Refused::NotSupported("Scaling partitions is not supported")),
            Self::Changes => Err(Self::CHANGES),
            Self::Brokers => {
                let brokers = patch::members(&json::<Vec<Integer<i32>>>(body)?);
                let replication_factor = query.replication_factor;
                let dry_run = query.dry_run;
                Ok(if query.force {
                    ConfigurationRequest::ForceScaleDown { brokers, replication_factor, dry_run }
                } else {
                    ConfigurationRequest::ScaleBrokers { brokers, replication_factor, dry_run }
                })
            }
        }
    }

    fn add(self, id: &str, dry_run: bool) -> Result<ConfigurationRequest, Refused> {
        match self {
            Self::Partitions => Err(Refused::NotSupported("Adding partitions is not supported")),
            Self::Changes => Err(Self::CHANGES),
            Self::Brokers => {
                Ok(ConfigurationRequest::AddBrokers { brokers: vec![MemberId::new(id)], dry_run })
            }
        }
    }

    fn remove(self, id: &str, dry_run: bool) -> Result<ConfigurationRequest, Refused> {
        match self {
            Self::Partitions => Err(Refused::NotSupported("Removing partitions is not supported")),
            Self::Changes if dry_run => {
                Err(Refused::NotSupported("Dry run is not supported for cancelling changes"))
            }
            Self::Changes => {
                let invalid = |_| Refused::Invalid("Change id must be a number".to_owned());
                Ok(ConfigurationRequest::CancelChange(id.parse().map_err(invalid)?))
            }
            Self::Brokers => {
                let brokers = vec![MemberId::new(id)];
                Ok(ConfigurationRequest::RemoveBrokers { brokers, dry_run })
            }
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TakeBackup {
    backup_id: Integer<i64>,
}

#[derive(Deserialize)]
struct JoinPartition {
    priority: Integer<i32>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct EnableExporter {
    initialize_from: Option<String>,
}

/// The query parameters; unknown ones are ignored.
#[derive(Debug, Default, PartialEq, Eq)]
struct Query {
    dry_run: bool,
    force: bool,
    soft: bool,
    replication_factor: Option<u32>,
}

impl Query {
    fn read(input: &str) -> Result<Self, Refused> {
        let mut query = Self { dry_run: is_dry_run(input)?, ..Self::default() };
        for (name, value) in parameters(input) {
            match name {
                "force" => query.force = boolean(name, value)?,
                "soft" => query.soft = boolean(name, value)?,
                "replicationFactor" => query.replication_factor = Some(number(name, value)?),
                _ => {}
            }
        }
        Ok(query)
    }
}

/// The names and values in a query.
fn parameters(query: &str) -> impl Iterator<Item = (&str, &str)> {
    query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")))
}

/// Whether a query asks only for the plan of a change. If it says both, nothing changes.
pub(crate) fn is_dry_run(query: &str) -> Result<bool, Refused> {
    let mut dry_run = false;
    for (name, value) in parameters(query).filter(|(name, _)| *name == "dryRun") {
        dry_run |= boolean(name, value)?;
    }
    Ok(dry_run)
}

/// Parses a boolean as Spring does.
fn boolean(name: &str, value: &str) -> Result<bool, Refused> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" | "1" => Ok(true),
        "false" | "off" | "no" | "0" | "" => Ok(false),
        _ => Err(Refused::bad(format!("{name}: '{value}' is neither true nor false"))),
    }
}

fn number<T: std::str::FromStr<Err = std::num::ParseIntError>>(
    name: &str,
    input: &str,
) -> Result<T, Refused> {
    input.parse().map_err(|error| Refused::bad(format!("{name}: '{input}': {error}")))
}

fn json<T: DeserializeOwned>(body: &[u8]) -> Result<T, Refused> {
    serde_json::from_slice(body).map_err(|error| Refused::bad(format!("body: {error}")))
}
