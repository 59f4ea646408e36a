//! Sets aside stored work that crashes a partition.
//!
//! A client's command that crashes the engine is gone afterwards. But timers, postponed steps and
//! the commands of other partitions are stored, so they would crash every later start too.
//!
//! A file therefore lists checksums: first that of the work that is running now, then one for each
//! earlier crash. Work that a start finds twice is set aside. Work that advances is taken off the
//! list, because what stopped it was a kill from outside. The file is never flushed, because the
//! operating system keeps it when only the process dies.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::hash::Hash as _;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

use beegate_engine::{Supervisor, Work};
use beegate_model::{PartitionId, event};
use beegate_runtime::os;

/// The checksum that stands for no work.
const NONE: u32 = 0;

/// Records the stored work of one partition while it runs.
#[derive(Debug)]
pub struct CrashGuard {
    partition: PartitionId,
    path: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Opened for the first stored work.
    file: Option<File>,
    /// Whether a failure to write the file was logged.
    has_failed: bool,
    /// Whether the current input is stored.
    is_watching: bool,
    running: u32,
    /// The number of crashes of each piece of work since it last advanced.
    crashes: BTreeMap<u32, usize>,
    /// The numbers that replace those in `crashes` when the current events are written.
    survived: BTreeMap<u32, usize>,
    /// The work that has crashed twice.
    refused: BTreeSet<u32>,
}

/// Work that has crashed before, and has now advanced or was set aside. Its crashes count until
/// that is in the log, because another crash may undo it.
#[derive(Debug)]
pub struct Survived(Arc<CrashGuard>, BTreeMap<u32, usize>);

impl Survived {
    /// Reports that its events are in the log.
    pub fn written(self) {
        let Self(guard, crashes) = self;
        let mut state = guard.state.lock();
        state.crashes.extend(crashes);
        state.crashes.retain(|_, count| *count > 0);
        guard.save(&mut state, write_all);
    }
}

impl CrashGuard {
    /// Reads what earlier runs left in the file. A missing or damaged one counts as no crash.
    pub fn open(partition: PartitionId, path: PathBuf) -> Self {
        let content = fs::read(&path).unwrap_or_default();
        let mut state = State::default();
        let checksums = content.as_chunks().0.iter().copied().map(u32::from_le_bytes);
        for checksum in checksums.filter(|checksum| *checksum != NONE) {
            let count = state.crashes.entry(checksum).or_default();
            *count += 1;
            if *count > 1 {
                state.refused.insert(checksum);
            }
        }
        let guard = Self { partition, path, state: Mutex::new(state) };
        if !guard.state.lock().crashes.is_empty() {
            guard.save(&mut guard.state.lock(), write_all);
        }
        guard
    }

    /// Takes the work since the last call that has crashed before.
    pub fn take_survived(self: &Arc<Self>) -> Option<Survived> {
        let survived = std::mem::take(&mut self.state.lock().survived);
        (!survived.is_empty()).then(|| Survived(Arc::clone(self), survived))
    }

    /// Runs an input that is stored. If `handle` does not return, its work stays in the file.
    pub fn watch(&self, handle: impl FnOnce()) {
        self.state.lock().is_watching = true;
        handle();
        let mut state = self.state.lock();
        state.is_watching = false;
        self.record(&mut state, NONE);
    }

    fn record(&self, state: &mut State, running: u32) {
        if std::mem::replace(&mut state.running, running) != running {
            self.save(state, |file, state| os::write_at_start(file, &state.running.to_le_bytes()));
        }
    }

    fn save(&self, state: &mut State, write: fn(&File, &State) -> io::Result<()>) {
        let open = || File::options().write(true).create(true).truncate(false).open(&self.path);
        let file = state.file.take().map_or_else(open, Ok);
        match file.and_then(|file| write(&file, state).map(|()| file)) {
            Ok(file) => state.file = Some(file),
            Err(_) if state.has_failed => {}
            Err(error) => {
                state.has_failed = true;
                event!(
                    Warn,
                    "crashes_not_recorded",
                    file = self.path.display(),
                    cause = quoted(error)
                );
            }
        }
    }
}

fn write_all(file: &File, state: &State) -> io::Result<()> {
    let crashes = state.crashes.iter().flat_map(|(work, count)| std::iter::repeat_n(*work, *count));
    let content: Vec<u8> =
        [state.running].into_iter().chain(crashes).flat_map(u32::to_le_bytes).collect();
    os::write_at_start(file, &content)?;
    file.set_len(content.len() as u64)
}

impl Supervisor for CrashGuard {
    fn admits(&self, work: &Work) -> bool {
        let mut state = self.state.lock();
        if !state.is_watching {
            return true;
        }
        let mut hasher = crc32fast::Hasher::new();
        work.hash(&mut hasher);
        let checksum = hasher.finalize().max(NONE + 1);
        let is_refused = state.refused.contains(&checksum);
        if state.crashes.contains_key(&checksum) {
            // After it was set aside, one more crash is enough.
            state.survived.insert(checksum, usize::from(is_refused));
        }
        if !is_refused {
            self.record(&mut state, checksum);
            return true;
        }
        let outcome = match work {
            Work::Instance(_) | Work::NewInstance { .. } => "it is suspended, with an incident",
            Work::StartTimer(_) => "it is dropped; deploy a new version to start it again",
            Work::Signal(_) => "this partition drops it",
        };
        event!(
            Error,
            "work_set_aside",
            partition = self.partition,
            cause = escaped(format!("{work} crashed the partition twice")),
            hint = quoted(outcome)
        );
        // A timer may start further such instances. An instance that is resumed gets another try.
        if !matches!(work, Work::NewInstance { .. }) {
            state.refused.remove(&checksum);
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use std::path::Path;

    use super::*;
    use crate::partition::store::Store;
    use crate::partition::{LeaderState, Leadership, Processor, Recovered};
    use beegate_engine::{Access, CommandInput, Engine, EngineConfig, Input, RequestId};
    use beegate_model::{CommandKind, Key, Millis};
    use beegate_wire::record::{
        Binary, DeploymentRecord, DeploymentResource, ProcessInstanceCreationRecord, Record,
    };
    use harness::models::{catch, flows, on_timer, process, triggered_start};

    const ONE: PartitionId = PartitionId(1);

    /// Stands for a defect of the engine: panics in some of the work that its guard admits.
    #[derive(Debug)]
    struct Defect(Arc<CrashGuard>, fn(&Work) -> bool);

    impl Supervisor for Defect {
        fn admits(&self, work: &Work) -> bool {
            let is_admitted = self.0.admits(work);
            assert!(!(is_admitted && self.1(work)), "the defect");
            is_admitted
        }
    }

    /// Starts the partition in `dir`. Each run is later, and so assigns other keys.
    fn start(dir: &Path, run: i64) -> LeaderState<Engine> {
        let mut config = beegate_config::Config::defaults().broker;
        (config.data, config.partitions) = (dir.display().to_string(), 1);
        let engine = Engine::new(EngineConfig { keep_history: true, ..EngineConfig::new(ONE, 1) });
        let recovered = Recovered::read(ONE, engine, &Leadership::new(&config)).unwrap().unwrap();
        recovered.start(Millis(1_800_000_000_000 + run * 1_000), usize::MAX).unwrap()
    }

    /// A data directory with a process, and an instance unless a timer starts them.
    fn directory(start_event: &str) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("partition-1.db");
        Store::create(&file, ONE, 1).unwrap();
        let wait = catch("t", &on_timer("timeDuration", "PT1S"));
        let xml = process("p", &[triggered_start("s", start_event), wait, flows("s>t")].concat());
        let resource =
            DeploymentResource { resource_name: "p.bpmn".to_owned(), resource: Binary(xml.into()) };
        let deployment = DeploymentRecord { resources: vec![resource], ..Default::default() };
        let creation =
            ProcessInstanceCreationRecord { bpmn_process_id: "p".to_owned(), ..Default::default() };
        let mut engine =
            Engine::new(EngineConfig { keep_history: true, ..EngineConfig::new(ONE, 1) });
        for (kind, value) in [
            (CommandKind::Deploy, deployment.to_bytes()),
            (CommandKind::CreateProcessInstance, creation.to_bytes()),
        ] {
            let command = CommandInput {
                request: RequestId(1),
                value_type: kind.value_type(),
                intent: kind.intent(),
                key: Key::NONE,
                operation_reference: None,
                access: Access::UNRESTRICTED,
                value,
            };
            engine.handle(Millis(0), Input::Command(command), &mut Vec::new());
        }
        let events = crate::partition::store::Write::Events(engine.history().unwrap());
        Store::open(&file, ONE, 1).unwrap().0.write([&events]).unwrap();
        dir
    }

    /// Fires the timers in one run after another. Returns the first that survives, with its number.
    fn first_survivor(dir: &Path, crashes: fn(&Work) -> bool) -> (i64, Engine) {
        for run in 1..5 {
            let mut leader = start(dir, run);
            let guard = leader.crashes.clone().expect("a guard");
            leader.processor.supervise(Arc::new(Defect(guard, crashes)));
            let tick = || leader.handle(Millis(1_500), Input::Tick, &mut Vec::new());
            if catch_unwind(AssertUnwindSafe(tick)).is_ok() {
                return (run, leader.processor);
            }
        }
        panic!("every run crashes");
    }

    #[test]
    fn an_instance_that_crashed_twice_is_suspended_with_an_incident() {
        let waiting = directory("");
        let started = directory(&on_timer("timeCycle", "R/PT1S"));
        let survivors = [
            first_survivor(waiting.path(), |work| matches!(work, Work::Instance(_))),
            first_survivor(started.path(), |work| matches!(work, Work::NewInstance { .. })),
        ];
        for (run, engine) in survivors {
            let stats = engine.observe();
            assert_eq!((run, stats.process_instances, stats.incidents), (3, 1, 1));
            assert!(stats.open_incidents[0].error_message.contains("crashed twice"));
            assert!(engine.next_due().is_none_or(|due| due > Millis(1_500)));
        }
    }

    /// Runs the guard of a new process over the instances. It dies in the first admitted one that
    /// is `fatal`. Returns whether it survived.
    fn run(guard: &CrashGuard, instances: &[i64], fatal: fn(i64) -> bool) -> bool {
        let work = |key: &i64| assert!(!(guard.admits(&Work::Instance(Key(*key))) && fatal(*key)));
        catch_unwind(AssertUnwindSafe(|| guard.watch(|| instances.iter().for_each(work)))).is_ok()
    }

    #[test]
    fn several_crashing_instances_are_all_set_aside() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let open = || CrashGuard::open(ONE, file.path().to_owned());
        let crashes = (0..20).position(|_| run(&open(), &[1, 2, 3, 4], |key| key != 2));
        assert_eq!(crashes, Some(6));
        assert!(!run(&open(), &[2], |_| true), "the healthy instance still runs");
    }

    #[test]
    fn an_instance_that_advances_between_kills_keeps_running() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for _ in 0..5 {
            let guard = Arc::new(CrashGuard::open(ONE, file.path().to_owned()));
            assert!(run(&guard, &[1], |_| false));
            guard.take_survived().into_iter().for_each(Survived::written);
            assert!(guard.state.lock().crashes.is_empty());
            assert!(!run(&guard, &[1], |_| true));
        }
    }

    #[test]
    fn a_start_timer_that_crashed_twice_is_dropped() {
        let events = harness::events::Events::capture();
        let dir = directory(&on_timer("timeCycle", "R/PT1S"));
        let (run, engine) = first_survivor(dir.path(), |work| matches!(work, Work::StartTimer(_)));
        assert_eq!((run, engine.observe().process_instances, engine.next_due()), (3, 0, None));
        let lines = events.with("ERROR event=work_set_aside partition=1 cause=\"the start timer");
        assert!(lines.iter().any(|line| line.contains("hint=\"it is dropped")), "{lines:?}");
    }

    #[test]
    fn work_that_completes_or_crashes_once_is_not_set_aside() {
        let dir = directory("");
        let mut crashed = start(dir.path(), 0);
        let guard = crashed.crashes.clone().expect("a guard");
        crashed.processor.supervise(Arc::new(Defect(guard, |_| true)));
        let tick = move || crashed.handle(Millis(1_500), Input::Tick, &mut Vec::new());
        assert!(catch_unwind(AssertUnwindSafe(tick)).is_err());
        for _ in 0..3 {
            let (run, engine) = first_survivor(dir.path(), |_| false);
            assert_eq!((run, engine.observe().process_instances), (1, 0));
        }
    }
}
