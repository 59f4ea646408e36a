//! Rebuilds a damaged `search.db` from the logs while the broker runs. Commands continue meanwhile,
//! and their records wait in the writer's queue.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use super::handle::{Search, all_entries};
use super::readers::FOR_LOOKUPS;
use super::writer::{Task, Write};
use crate::partition::{Engines, Partitions, Processor, replay_all};
use beegate_model::event;
use beegate_runtime::clock::Clock;

/// Delay after a failed attempt.
const PAUSE: Duration = Duration::from_secs(5);
const STOPPING: &str = "the broker is shutting down";

/// Rebuilds the database whenever damage is noticed.
pub async fn run<P: Processor>(search: Arc<Search>, partitions: Partitions, engines: Engines<P>) {
    let mut damage = search.shared.is_damaged.subscribe();
    while damage.wait_for(|is_damaged| *is_damaged).await.is_ok() {
        match rebuild(&search, &partitions, &engines).await {
            Ok(()) => event!(
                Warn,
                "search_rebuilt",
                cause = quoted("it was damaged"),
                hint = quoted("history from before the last snapshot of each partition is lost")
            ),
            Err(cause) => {
                event!(Error, "search_not_rebuilt", cause = escaped(cause));
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

async fn rebuild<P: Processor>(
    search: &Search,
    partitions: &Partitions,
    engines: &Engines<P>,
) -> Result<(), String> {
    // Keeps changes of the metadata and purges out until the writer has what the logs say.
    let _metadata = search.metadata().begin().await.map_err(|reason| reason.to_string())?;
    let mut writes = Vec::new();
    let mut entries = Vec::new();
    for partition in partitions.iter() {
        let mut stored = partition.read_log().await?;
        entries.append(&mut stored.entries);
        let id = partition.id();
        let engines = Arc::clone(engines);
        let now = Clock::system().now();
        let replay = tokio::task::spawn_blocking(move || replay_all(|| engines(id), stored, now));
        let replayed = replay.await.map_err(|error| error.to_string())?;
        let (records, position) = replayed.map_err(|error| error.to_string())?;
        writes.extend([Write::Records(id, records), Write::Position(id, position)]);
    }
    writes.push(all_entries(entries, search.metadata()));

    let _lookups = search.lookups.drain().await.ok_or(STOPPING)?;
    let _searches = search.searches.drain().await.ok_or(STOPPING)?;
    let (done, replaced) = oneshot::channel();
    search.feed.send(Task::Rebuild(writes, done));
    let mut readers = replaced.await.map_err(|_| STOPPING)??;
    search.searches.refill(readers.split_off(FOR_LOOKUPS));
    search.lookups.refill(readers);
    Ok(())
}
