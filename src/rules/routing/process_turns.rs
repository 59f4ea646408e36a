//! A round robin for each process, as in Camunda 8.10. With a common one, three processes that are
//! started in turn would each stay on one of three partitions.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher as _};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::RwLock;

use super::round_robin::RoundRobin;
use beegate_model::{ClusterView, Command, PartitionId};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;

/// Clients choose the ids, so all processes are evicted when there are this many.
const PROCESSES_MAX: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct ProcessTurns {
    by_process: RwLock<BTreeMap<u64, RoundRobin>>,
    picks: AtomicU64,
}

impl ProcessTurns {
    /// Like [`RoundRobin::pick`]. A new process takes a turn of `first` and continues from there, so
    /// processes that are each started once are spread too.
    pub(super) fn pick(
        &self,
        creation: &Command,
        first: &RoundRobin,
        view: &ClusterView,
        admits: impl Fn(PartitionId) -> bool,
    ) -> Option<(PartitionId, u64)> {
        // Rejecting a record without a process is the broker's job.
        let Ok(Some(process)) = process_of(creation) else { return first.pick(view, admits) };
        if let Some(turns) = self.by_process.read().get(&process) {
            self.picks.fetch_add(1, Relaxed);
            return turns.pick(view, admits);
        }
        let (partition, turn) = first.pick(view, admits)?;
        let mut by_process = self.by_process.write();
        if by_process.len() >= PROCESSES_MAX {
            by_process.clear();
        }
        by_process.insert(process, RoundRobin::starting_at(turn.wrapping_add(1)));
        Some((partition, turn))
    }

    /// The number of picks for processes that were already known.
    pub(super) fn picks(&self) -> u64 {
        self.picks.load(Relaxed)
    }
}

/// A hash of the process id, or else the definition's key.
fn process_of(creation: &Command) -> Result<Option<u64>, DecodeError> {
    if let Some(mut value) = Reader::new(&creation.value).property("bpmnProcessId")? {
        let id = value.str_bytes()?;
        if !id.is_empty() {
            let mut hasher = DefaultHasher::new();
            hasher.write(id);
            return Ok(Some(hasher.finish()));
        }
    }
    match Reader::new(&creation.value).property("processDefinitionKey")? {
        Some(mut key) => Ok(Some(key.int()?.cast_unsigned())),
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use harness::views::led_by;

    use super::*;
    use crate::partition::tests::command;
    use beegate_model::Route;
    use beegate_wire::record::{ProcessInstanceCreationRecord as Creation, Record as _};

    fn by_id(number: usize) -> Creation {
        Creation { bpmn_process_id: format!("process-{number}"), ..Creation::default() }
    }

    fn by_key(number: usize) -> Creation {
        Creation { process_definition_key: number as i64, ..Creation::default() }
    }

    /// Picks one of three partitions for each creation.
    fn picker(turns: &ProcessTurns) -> impl Fn(Creation) -> u16 {
        let first = RoundRobin::default();
        let view = led_by(&[Some(0); 3]);
        move |record| {
            let creation = Command { value: record.to_bytes(), ..command(Route::Creation) };
            let (partition, _) = turns.pick(&creation, &first, &view, |_| true).unwrap();
            partition.0
        }
    }

    #[test]
    fn processes_that_are_started_in_turn_each_visit_all_partitions() {
        for creation in [by_id, by_key] {
            let turns = ProcessTurns::default();
            let pick = picker(&turns);
            for expected in [[1, 2, 3], [2, 3, 1], [3, 1, 2]] {
                assert_eq!([1, 2, 3].map(|process| pick(creation(process))), expected);
            }
        }
    }

    #[test]
    fn processes_that_are_started_once_are_spread_and_evicted() {
        let turns = ProcessTurns::default();
        let pick = picker(&turns);
        for process in 0..PROCESSES_MAX + 10 {
            assert_eq!(usize::from(pick(by_id(process))), process % 3 + 1);
        }
        assert_eq!(turns.by_process.read().len(), 10);
    }
}
