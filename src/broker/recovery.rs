//! Recovery at startup: reads the logs, checks that the files of the data directory belong together,
//! and lets search and the exporters catch up.
//!
//! No log is changed before all checks have passed.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::data::{DataDirectory, SEARCH};
use crate::export::{CurrentMode, Exporters};
use crate::limits::Limits;
use crate::metadata::Metadata;
use crate::partition::entry::{CLOCK, Entry, Fields};
use crate::partition::store::{StoreError, WAY_OUT};
use crate::partition::{
    Engines, LeadError, LeaderState, Leadership, Partitions, Processor, Recovered,
};
use crate::search::{self, Database, Lag, Retention, Search};
use beegate_config as config;
use beegate_model::{PartitionId, event};
use beegate_runtime::clock::Clock;

/// The recovered state of a broker.
pub struct Recovery<P> {
    /// The partitions that this broker leads.
    pub leaders: BTreeMap<PartitionId, LeaderState<P>>,
    /// The metadata.
    pub metadata: Arc<Metadata>,
    /// The search database, if this broker has one.
    pub search: Option<Arc<Search>>,
    /// The stored setting of the clock, if it was ever changed.
    pub clock: Option<Fields>,
}

/// Recovers the partitions that this broker leads.
///
/// # Errors
/// A file is damaged or cannot be used.
pub fn recover<P: Processor>(
    (config, limits): (&config::Broker, &Limits),
    data: Option<&DataDirectory>,
    (partitions, engines): (&Partitions, &Engines<P>),
    (exporters, exporting): (&Exporters, &Arc<CurrentMode>),
) -> Result<Recovery<P>, LeadError> {
    let mut logs = read_logs(config, engines)?;
    let search_file = data.map(|data| data.path().join(SEARCH));
    let imported = match (&search_file, logs.first()) {
        (Some(file), Some(log)) if log.partition() == PartitionId(1) && log.is_outdated() => {
            import(file, config.has_search())?
        }
        _ => Vec::new(),
    };
    let database = config.has_search().then(|| match &search_file {
        Some(file) => Database::open(file),
        None => Database::temporary(&std::env::temp_dir()),
    });
    let database = database.transpose()?;
    let indexed = search_file.as_deref().zip(database.as_ref().map(|it| &it.positions));
    for (file, positions) in indexed.into_iter().chain(exporters.stored()) {
        logs.iter().try_for_each(|log| check_not_ahead(file, positions, log))?;
    }

    let mut imported = Some(imported);
    for log in &mut logs {
        log.upgrade(imported.take().unwrap_or_default())?;
    }
    if let Some(data) = data.filter(|data| data.is_purging()) {
        logs.iter_mut().try_for_each(Recovered::purge)?;
        data.set_purging(false)?;
        event!(Warn, "purge_completed", cause = quoted("the broker had stopped during a purge"));
    }
    let now = Clock::system().now();
    let mut entries = logs.first_mut().map(Recovered::take_entries).unwrap_or_default();
    let clock = entries.iter().position(|entry| entry.table == CLOCK);
    let clock = clock.and_then(|index| entries.swap_remove(index).fields);
    let log = partitions.get(PartitionId(1)).filter(|_| data.is_some() && config.cluster_size == 1);
    let metadata = Metadata::new(log.cloned(), &entries);
    let replays: Vec<_> = logs.iter_mut().map(|log| log.take_replay(engines, now)).collect();
    replays.iter().for_each(|replay| exporters.replay(replay));
    // The size limit applies to the temporary database only.
    let bytes = if data.is_some() { usize::MAX } else { config.finished_size };
    let retention = Retention { finished: config.finished_instances as usize, bytes };
    let search = database.map(|mut database| {
        database.release = config.camunda_version.release();
        let exporting = Arc::clone(exporting);
        let lag = Lag { duration: config.search_lag, exporting, limits: *limits };
        Search::start(database, retention, lag, Arc::clone(&metadata), (replays, entries))
    });
    let search = search.transpose()?.map(Arc::new);
    let start = |log: Recovered<P>| Ok((log.partition(), log.start(now, limits.log_bytes)?));
    let leaders = logs.into_iter().map(start).collect::<Result<_, LeadError>>()?;
    Ok(Recovery { leaders, metadata, search, clock })
}

/// Reads the logs of the partitions that this broker leads, each on a thread of its own.
fn read_logs<P: Processor>(
    config: &config::Broker,
    engines: &Engines<P>,
) -> Result<Vec<Recovered<P>>, LeadError> {
    let leadership = Leadership::new(config);
    let read = |id| Recovered::read(id, engines(id), &leadership).transpose();
    let ids = (1..=config.partitions).map(PartitionId);
    if config.data.is_empty() {
        return ids.filter_map(read).collect();
    }
    std::thread::scope(|scope| {
        let threads: Vec<_> = ids.map(|id| scope.spawn(move || read(id))).collect();
        let joined = threads.into_iter().map(|thread| thread.join());
        joined.filter_map(|read| read.unwrap_or_else(|it| std::panic::resume_unwind(it))).collect()
    })
}

/// The metadata of a directory whose logs have format 1, and so kept them in the search database.
fn import(file: &Path, is_expected: bool) -> Result<Vec<Entry>, StoreError> {
    const CONTENT: &str = "users, roles, authorizations, cluster variables and batch operations";
    if file.metadata().is_ok_and(|file| file.len() > 0) {
        return search::import_metadata(file).map_err(|error| StoreError::Foreign {
            path: file.to_owned(),
            problem: format!(
                "cannot be read ({error}), and an earlier release kept the only copy of {CONTENT} \
                 there. Restore it from a backup, or remove it to start without them"
            ),
        });
    }
    if is_expected {
        event!(
            Warn,
            "originals_lost",
            file = file.display(),
            cause = quoted(format!(
                "it is missing, and an earlier release kept the only \
                 copy of {CONTENT} there"
            ))
        );
    }
    Ok(Vec::new())
}

/// Records are consumed only after their events are on disk, so a consumer that is ahead of a log
/// proves that the log has lost events.
fn check_not_ahead<P: Processor>(
    file: &Path,
    positions: &BTreeMap<PartitionId, u64>,
    log: &Recovered<P>,
) -> Result<(), StoreError> {
    let consumed = positions.get(&log.partition());
    let position = log.position();
    let Some((path, consumed)) = log.path().zip(consumed.filter(|it| **it > position)) else {
        return Ok(());
    };
    let wal = path.with_extension("db-wal");
    let file = file.display();
    let problem = format!(
        "ends at event {position}, but {file} has seen event {consumed}: it is an older copy, or {} \
         is missing or incomplete. {WAY_OUT}. To continue without the lost events, remove {file}",
        wal.display()
    );
    Err(StoreError::Foreign { path: path.to_owned(), problem })
}
