//! Differences between broker versions: commands that older ones lack, and subject names.
//!
//! A broker does not respond to an intent that it does not support, so the gateway checks the
//! version that the leader gossips (command-api §7.1). An unparseable version counts as the newest.

use beegate_error::GatewayError;
use beegate_model::{
    Authorization, ClusterView, Command, CommandKind, DEFAULT_PHYSICAL_TENANT, PartitionId,
    Release, Requirement, Version,
};
use beegate_wire::record::{JobRecord, Record as _};

/// The subject on which a broker of this release listens for `name` in a physical tenant. For the
/// default physical tenant, 8.9 and 8.10 accept both forms, and older brokers only the one without
/// a prefix.
pub fn subject(physical_tenant: &str, name: &str, release: Release) -> String {
    match physical_tenant == DEFAULT_PHYSICAL_TENANT && release < Release::V8_10 {
        true => name.to_owned(),
        false => format!("{physical_tenant}-{name}"),
    }
}

/// Checks that brokers of this version meet the requirement of a call. An unknown version passes,
/// because nothing is sent until it is known.
///
/// # Errors
/// The kind of error with which a frontend refuses a new call in front of these brokers.
pub fn check(
    authorization: &Authorization,
    requirement: Option<Requirement>,
    version: Option<Version>,
) -> Result<(), GatewayError> {
    if version.is_some_and(|it| authorization.is_too_old_for(it.release)) {
        return Err(GatewayError::NoAuthenticationMode);
    }
    match requirement {
        None => Ok(()),
        Some(requirement) if version.is_none_or(|it| it >= requirement.since()) => Ok(()),
        Some(Requirement::Field(field, since)) => Err(GatewayError::InvalidArgument(format!(
            "Expected to send a request with field '{field}', but it needs brokers of version \
             {since} or newer"
        ))),
        Some(Requirement::TenantCheck) => Err(GatewayError::TenantNotAuthorized(
            "Expected to send a request for a tenant that the caller is not known to have, but \
             brokers before 8.8 cannot check that"
                .to_owned(),
        )),
    }
}

/// Converts a command to one that the partition's leader supports.
///
/// # Errors
/// As [`check`], or [`GatewayError::Unsupported`] if there is no equivalent command.
pub fn adapt(
    command: &mut Command,
    partition: PartitionId,
    view: &ClusterView,
) -> Result<(), GatewayError> {
    check(&command.authorization, command.requirement, view.version())?;
    let leader = || {
        let id = view.partition(partition.0.into())?.leader?;
        Some((partition, view.broker(id)?))
    };
    // In a rolling upgrade, this leader may be newer than the cluster's release.
    if command.authorization.is_too_old_for(Release::NEWEST) {
        check(
            &command.authorization,
            command.requirement,
            leader().map(|(_, leader)| Version::of(&leader.version)),
        )?;
    }
    let Some(since) = command.kind.since() else { return Ok(()) };
    if command.authorization.is_own_tool() {
        return Ok(());
    }
    // Newer commands are distributed to other partitions, so all leaders must support them.
    let leader = if since > Release::V8_6 { view.oldest_leader() } else { leader() };
    let Some((partition, leader)) = leader.filter(|(_, leader)| leader.release() < since) else {
        return Ok(());
    };
    match older(command) {
        Some(kind) => {
            command.kind = kind;
            Ok(())
        }
        None => Err(GatewayError::Unsupported {
            intent: command.kind.intent_name(),
            value_type: command.kind.value_type().name(),
            partition: partition.0,
            version: leader.version.clone(),
            since,
        }),
    }
}

/// The equivalent command of 8.5, which takes the same record.
fn older(command: &Command) -> Option<CommandKind> {
    if command.kind != CommandKind::UpdateJob {
        return None;
    }
    let record = JobRecord::from_bytes(&command.value).ok()?;
    match record.changed_attributes.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["retries"] => Some(CommandKind::UpdateJobRetries),
        ["timeout"] => Some(CommandKind::UpdateJobTimeout),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use beegate_model::{Key, Route};
    use harness::views::led_by;

    fn view(version: &str) -> ClusterView {
        let mut view = led_by(&[Some(0)]);
        view.brokers[0].version = version.to_owned();
        view
    }

    fn command(kind: CommandKind, value: Bytes) -> Command {
        Command {
            kind,
            key: Key(1),
            route: Route::Key(Key(1)),
            operation_reference: None,
            value,
            authorization: Authorization::default(),
            requirement: None,
            transport_retry: false,
            timeout: None,
        }
    }

    fn adapted(kind: CommandKind, changed: &[&str], version: &str) -> Result<CommandKind, String> {
        let changed_attributes = changed.iter().map(|&name| name.to_owned()).collect();
        let record = JobRecord { changed_attributes, ..JobRecord::default() };
        let mut command = command(kind, record.to_bytes());
        let result = adapt(&mut command, PartitionId(1), &view(version));
        result.map(|()| command.kind).map_err(|error| error.to_string())
    }

    #[test]
    fn a_job_update_becomes_the_older_command_that_does_the_same() {
        let update = |changed: &[&str], version| adapted(CommandKind::UpdateJob, changed, version);
        assert_eq!(update(&["retries"], "8.5.8"), Ok(CommandKind::UpdateJobRetries));
        assert_eq!(update(&["timeout"], "8.5.8"), Ok(CommandKind::UpdateJobTimeout));
        for version in ["8.6.0", "8.10.0-SNAPSHOT", "9.0.0", "", "development"] {
            assert_eq!(update(&["retries"], version), Ok(CommandKind::UpdateJob), "{version}");
        }
    }

    #[test]
    fn a_command_without_an_older_equivalent_is_rejected_by_name() {
        let both = adapted(CommandKind::UpdateJob, &["retries", "timeout"], "8.5.8");
        assert_eq!(
            both.unwrap_err(),
            "Expected to send command 'UPDATE' of JOB to partition 1, but its leader has version \
             8.5.8, and only brokers from 8.6 support it"
        );
        assert!(adapted(CommandKind::CorrelateMessage, &[], "8.5.8").is_err());
        assert!(adapted(CommandKind::PinClock, &["retries"], "8.5.8").is_err());
        assert_eq!(adapted(CommandKind::PinClock, &[], "8.6.0"), Ok(CommandKind::PinClock));
    }

    #[test]
    fn subjects_name_the_physical_tenant_from_8_10_on() {
        let subject = |physical_tenant, release| {
            subject(physical_tenant, "command-api-1", Release::of(release))
        };
        assert_eq!(subject(DEFAULT_PHYSICAL_TENANT, "8.9.4"), "command-api-1");
        assert_eq!(subject(DEFAULT_PHYSICAL_TENANT, "8.10.0"), "default-command-api-1");
        assert_eq!(subject("billing", "8.10.0"), "billing-command-api-1");
    }

    #[test]
    fn newer_commands_need_support_from_all_leaders() {
        let mut command = command(CommandKind::CreateGroup, Bytes::from_static(b"\x80"));
        assert_eq!(adapt(&mut command, PartitionId(1), &view("8.9.1")), Ok(()));
        let mut mixed = led_by(&[Some(0), Some(1)]);
        mixed.brokers[0].version = "8.9.1".to_owned();
        mixed.brokers[1].version = "8.7.3".to_owned();
        assert_eq!(
            adapt(&mut command, PartitionId(1), &mixed).unwrap_err().to_string(),
            "Expected to send command 'CREATE' of GROUP to partition 2, but its leader has version \
             8.7.3, and only brokers from 8.8 support it"
        );
        command.kind = CommandKind::CorrelateMessage;
        mixed.brokers[1].version = "8.5.8".to_owned();
        assert_eq!(adapt(&mut command, PartitionId(1), &mixed), Ok(()), "those of 8.6 do not");
    }

    #[test]
    fn the_caller_of_an_old_gateway_reaches_only_leaders_before_8_8() {
        let mut command = command(CommandKind::CompleteJob, Bytes::from_static(b"\x80"));
        let mut mixed = led_by(&[Some(0), Some(1)]);
        mixed.brokers[0].version = "8.7.3".to_owned();
        mixed.brokers[1].version = "8.8.0".to_owned();
        assert_eq!(adapt(&mut command, PartitionId(2), &mixed), Ok(()));
        command.authorization.limit_to_old_brokers();
        assert_eq!(adapt(&mut command, PartitionId(1), &mixed), Ok(()));
        let refused = Err(GatewayError::NoAuthenticationMode);
        assert_eq!(adapt(&mut command, PartitionId(2), &mixed), refused);
        assert_eq!(adapt(&mut command, PartitionId(1), &view("development")), refused);
        assert_eq!(
            check(&command.authorization, command.requirement, None),
            Ok(()),
            "it waits for the first broker"
        );
    }

    #[test]
    fn other_commands_are_left_alone() {
        let complete = adapted(CommandKind::CompleteJob, &[], "8.5.8");
        assert_eq!(complete, Ok(CommandKind::CompleteJob));
    }
}
