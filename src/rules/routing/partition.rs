//! Selects the partition for a command (command-api §3.2 and §3.6).

use super::correlation::correlation_partition;
use super::creation::Candidates;
use super::process_turns::ProcessTurns;
use super::round_robin::RoundRobin;
use beegate_error::GatewayError;
use beegate_model::{ClusterView, Command, PartitionId, PartitionView, RejectionType, Route};

/// The partition for round-robin commands when no partition has a leader.
const FALLBACK: PartitionId = PartitionId(1);

/// The target of a command's first attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The partition.
    pub partition: PartitionId,
    /// For a command that any partition can execute: those that are left to try.
    pub candidates: Option<Candidates>,
}

/// Chooses partitions, and holds the round-robin counters. It can be shared between threads.
#[derive(Debug, Default)]
pub struct Router {
    shared: RoundRobin,
    creation: RoundRobin,
    /// `None` if all processes share `creation`, as in 8.6.
    processes: Option<ProcessTurns>,
}

impl Router {
    /// A router whose counters start at `turn` ([`RoundRobin::starting_at`]).
    pub fn starting_at(turn: u64) -> Self {
        let ring = || RoundRobin::starting_at(turn);
        Self { shared: ring(), creation: ring(), processes: None }
    }

    /// Gives each process its own turns.
    pub fn spread_each_process(&mut self) {
        self.processes = Some(ProcessTurns::default());
    }

    /// Chooses the partition for a command's first attempt. If several could execute it, those that
    /// `admits` accepts are preferred ([`RoundRobin::pick`]).
    ///
    /// # Errors
    /// If there is no partition to send to: [`GatewayError::PartitionNotFound`],
    /// [`GatewayError::PartitionInactive`], [`GatewayError::NoPartitionForMessage`],
    /// [`GatewayError::NoTopology`] (only for creations) or [`GatewayError::AllPartitionsFailed`]
    /// without attempts.
    pub fn choose(
        &self,
        command: &Command,
        view: &ClusterView,
        admits: impl Fn(PartitionId) -> bool,
    ) -> Result<Choice, GatewayError> {
        let only = |partition| Choice { partition, candidates: None };
        match &command.route {
            Route::Partition(id) => specific(view, i64::from(id.0)).map(only),
            Route::Key(key) => specific(view, key.partition_number()).map(only),
            Route::CorrelationKey(key) => by_correlation(view, key).map(only),
            Route::RoundRobin => match self.shared.pick(view, admits) {
                Some((partition, turn)) => {
                    Ok(Choice { partition, candidates: Some(Candidates::after(turn, view)) })
                }
                None => strategy(view, FALLBACK).map(only),
            },
            Route::Creation => self.creation(command, view, admits),
        }
    }

    /// The number of picks made with the shared counter and for creations.
    pub fn picks(&self) -> (u64, u64) {
        let of_processes = self.processes.as_ref().map_or(0, ProcessTurns::picks);
        (self.shared.picks(), self.creation.picks() + of_processes)
    }

    fn creation(
        &self,
        command: &Command,
        view: &ClusterView,
        admits: impl Fn(PartitionId) -> bool,
    ) -> Result<Choice, GatewayError> {
        if view.partitions_count <= 0 {
            return Err(GatewayError::NoTopology);
        }
        let exhausted = || GatewayError::AllPartitionsFailed { attempts: Vec::new() };
        let picked = match &self.processes {
            Some(processes) => processes.pick(command, &self.creation, view, admits),
            None => self.creation.pick(view, admits),
        };
        let (partition, turn) = picked.ok_or_else(exhausted)?;
        Ok(Choice { partition, candidates: Some(Candidates::after(turn, view)) })
    }
}

/// The rejection of a command whose key no partition can have. The JVM gateway gets it from any
/// broker.
pub fn impossible_key(command: &Command) -> GatewayError {
    let key = if let Route::Key(key) = command.route { key } else { command.key };
    GatewayError::Rejected {
        intent: command.kind.intent_name(),
        rejection: RejectionType::NotFound,
        reason: format!("Expected to find an entity with key '{key}', but none can have this key"),
    }
}

fn specific(view: &ClusterView, number: i64) -> Result<PartitionId, GatewayError> {
    let partition = view.partition(number).ok_or(GatewayError::PartitionNotFound(number))?;
    check_active(partition)?;
    Ok(partition.id)
}

/// A partition chosen by hash or round robin may be unknown. The sender then finds that it has no
/// leader.
fn strategy(view: &ClusterView, id: PartitionId) -> Result<PartitionId, GatewayError> {
    view.partition(i64::from(id.0)).map_or(Ok(()), check_active)?;
    Ok(id)
}

/// The partition that the hash of a correlation key or business id names.
///
/// # Errors
/// [`GatewayError::NoPartitionForMessage`] or [`GatewayError::PartitionInactive`].
pub fn by_correlation(view: &ClusterView, key: &[u8]) -> Result<PartitionId, GatewayError> {
    let counted = || u32::try_from(view.partitions_count).unwrap_or(0);
    let partitions = view.correlation_partitions.unwrap_or_else(counted);
    match correlation_partition(key, partitions) {
        Some(partition) => strategy(view, partition),
        None => Err(GatewayError::NoPartitionForMessage {
            correlation_key: String::from_utf8_lossy(key).into_owned(),
        }),
    }
}

fn check_active(partition: &PartitionView) -> Result<(), GatewayError> {
    if partition.leader.is_none() && !partition.inactive.is_empty() {
        return Err(GatewayError::PartitionInactive(partition.id.0.into()));
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    use bytes::Bytes;
    use harness::views::led_by;

    use super::*;
    use beegate_model::{BrokerId, CommandKind, Key};

    pub(crate) fn command(route: Route) -> Command {
        Command {
            kind: CommandKind::CompleteJob,
            key: Key::NONE,
            route,
            operation_reference: None,
            value: Bytes::new(),
            authorization: Bytes::new().into(),
            requirement: None,
            transport_retry: true,
            timeout: None,
        }
    }

    fn choose(view: &ClusterView, route: Route) -> Result<u16, GatewayError> {
        Router::default().choose(&command(route), view, |_| true).map(|choice| choice.partition.0)
    }

    #[test]
    fn keys_lead_to_their_partition_as_recorded() {
        let recorded = include_str!("../../../tests/vectors/command/routing/key-layout.json");
        let rows: Vec<serde_json::Value> = serde_json::from_str(recorded).unwrap();
        let view = led_by(&[Some(0), Some(0), None]);
        for row in rows {
            let key = Key(row["key"].as_i64().unwrap());
            let number = row["partitionId"].as_i64().unwrap();
            let expected = match number {
                1..=3 => Ok(number as u16),
                _ => Err(GatewayError::PartitionNotFound(number)),
            };
            assert_eq!(choose(&view, Route::Key(key)), expected, "{key}");
        }
    }

    #[test]
    fn without_topology_each_route_fails_as_the_jvm_gateway_does() {
        let view = ClusterView::default();
        let deploy = choose(&view, Route::Partition(PartitionId::DEPLOYMENT));
        assert_eq!(deploy, Err(GatewayError::PartitionNotFound(1)));
        let publish = choose(&view, Route::CorrelationKey(Bytes::from_static(b"ck")));
        let no_partition = GatewayError::NoPartitionForMessage { correlation_key: "ck".into() };
        assert_eq!(publish, Err(no_partition));
        assert_eq!(choose(&view, Route::Creation), Err(GatewayError::NoTopology));
        // Not an error: the sender then waits for a leader of partition 1.
        assert_eq!(choose(&view, Route::RoundRobin), Ok(1));
    }

    #[test]
    fn creation_without_any_leader_makes_no_attempt() {
        let view = led_by(&[None, None]);
        let failed = GatewayError::AllPartitionsFailed { attempts: Vec::new() };
        assert_eq!(choose(&view, Route::Creation), Err(failed));
    }

    #[test]
    fn inactive_replicas_and_no_leader_make_a_partition_inactive() {
        let mut view = led_by(&[None, Some(0)]);
        view.partitions[0].inactive.push(BrokerId(1));
        view.partitions[1].inactive.push(BrokerId(1));
        let inactive = Err(GatewayError::PartitionInactive(1));
        assert_eq!(choose(&view, Route::Key(Key::new(PartitionId(1), 7))), inactive);
        assert_eq!(choose(&view, Route::CorrelationKey(Bytes::new())), inactive);
        assert_eq!(choose(&view, Route::Partition(PartitionId(2))), Ok(2));
        view.partitions[1].leader = None;
        assert_eq!(choose(&view, Route::RoundRobin), inactive);
    }

    #[test]
    fn the_configuration_may_name_the_partition_count_of_the_hash() {
        let mut view = led_by(&[Some(0), Some(0), Some(0)]);
        assert_eq!(choose(&view, Route::CorrelationKey(Bytes::from_static(b"b"))), Ok(3));
        view.correlation_partitions = Some(2);
        assert_eq!(choose(&view, Route::CorrelationKey(Bytes::from_static(b"b"))), Ok(1));
    }

    #[test]
    fn only_round_robin_commands_avoid_an_unresponsive_partition() {
        let view = led_by(&[Some(0), Some(0)]);
        let router = Router::default();
        let pick = |route| {
            router.choose(&command(route), &view, |p| p.0 != 1).map(|choice| choice.partition.0)
        };
        assert_eq!([pick(Route::Creation), pick(Route::Creation)], [Ok(2), Ok(2)]);
        assert_eq!(pick(Route::RoundRobin), Ok(2));
        assert_eq!(pick(Route::Key(Key::new(PartitionId(1), 7))), Ok(1));
        assert_eq!(pick(Route::CorrelationKey(Bytes::new())), Ok(1));
        assert_eq!(pick(Route::Partition(PartitionId(1))), Ok(1));
    }

    #[test]
    fn creations_have_their_own_counter() {
        let view = led_by(&[Some(0), Some(0), Some(0)]);
        let router = Router::default();
        let pick = |route| {
            router.choose(&command(route), &view, |_| true).map(|choice| choice.partition.0)
        };
        assert_eq!(pick(Route::Creation), Ok(1));
        assert_eq!(pick(Route::Creation), Ok(2));
        assert_eq!(pick(Route::RoundRobin), Ok(1));
        assert_eq!(pick(Route::Creation), Ok(3));
        assert_eq!(pick(Route::RoundRobin), Ok(2));
    }
}
