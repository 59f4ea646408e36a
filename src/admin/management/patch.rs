//! `PATCH /actuator/cluster`: numbers of brokers, partitions and replicas (monitoring §5.1).

use serde::Deserialize;

use super::integer::Integer;
use super::response::Refused;
use beegate_model::MemberId;
use beegate_model::management::ConfigurationRequest;

/// The body.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Patch {
    brokers: Option<Brokers>,
    partitions: Option<Partitions>,
}

#[derive(Debug, Default, Deserialize)]
struct Brokers {
    count: Option<Integer<u32>>,
    zone: Option<String>,
    #[serde(default)]
    add: Option<Vec<Integer<i32>>>,
    #[serde(default)]
    remove: Option<Vec<Integer<i32>>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Partitions {
    count: Option<Integer<u32>>,
    replication_factor: Option<Integer<u32>>,
}

/// Converts broker ids to member ids.
pub(super) fn members(numbers: &[Integer<i32>]) -> Vec<MemberId> {
    numbers.iter().map(|Integer(number)| MemberId::new(number.to_string())).collect()
}

impl Patch {
    /// The configuration request that the body describes.
    pub(super) fn request(
        self,
        dry_run: bool,
        force: bool,
    ) -> Result<ConfigurationRequest, Refused> {
        let Self { brokers, partitions } = self;
        let given = brokers.is_some();
        let brokers = brokers.unwrap_or_default();
        // Without the zone, the count would be taken for that of the whole cluster.
        if brokers.zone.is_some_and(|zone| !zone.is_empty()) {
            return Err(Refused::NotSupported(
                "Scaling a zone is not supported. Use this path on a broker's management port",
            ));
        }
        let add = members(&brokers.add.unwrap_or_default());
        let remove = members(&brokers.remove.unwrap_or_default());
        let partitions = partitions.unwrap_or_default();
        let replication_factor = partitions.replication_factor.map(|Integer(factor)| factor);
        let partitions = partitions.count.map(|Integer(count)| count);
        let refuse = |message: &str| Err(Refused::Invalid(message.to_owned()));
        if force {
            return match (brokers.count, partitions, replication_factor) {
                _ if !given => refuse("Must provide a set of brokers to force remove."),
                (Some(_), ..) => refuse("Cannot force change the broker count."),
                _ if !add.is_empty() => refuse("Cannot force add brokers"),
                (_, Some(_), _) => refuse("Cannot force change the partition count."),
                (.., Some(_)) => refuse("Cannot force change the replication factor."),
                _ if remove.is_empty() => refuse("Must provide a set of brokers to force remove."),
                _ => Ok(ConfigurationRequest::ForceRemoveBrokers { brokers: remove, dry_run }),
            };
        }
        let Some(Integer(count)) = brokers.count else {
            return Ok(ConfigurationRequest::PatchCluster {
                add,
                remove,
                partitions,
                replication_factor,
                dry_run,
            });
        };
        if !add.is_empty() || !remove.is_empty() {
            return refuse(
                "Cannot change brokers count and add/remove brokers at the same time. Specify \
                 either the new brokers count or brokers to add and remove.",
            );
        }
        let brokers = Some(count);
        Ok(ConfigurationRequest::ScaleCluster { brokers, partitions, replication_factor, dry_run })
    }
}
