//! Controls for process tests: moving the clock, ending a lag, and purging the broker between tests.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Mutex;

use super::cluster::configuration;
use super::commands::Context;
use super::data::DataDirectory;
use super::partition::entry::{CLOCK, Entry};
use super::partition::{Partition, PurgeBarrier};
use super::time::ClockChange;
use super::unavailable::Unavailable;
use beegate_model::{Millis, event};
use beegate_wire::configuration::{GOSSIP_SUBJECT, encode};

/// Delay between attempts to record the end of a purge.
const PAUSE: Duration = Duration::from_millis(250);

/// Prepares a broker for commands: at startup, before its ports serve, and after a purge.
pub(crate) async fn initialize(context: &Context) {
    context.publish_cluster_wide();
    if let Err(error) = context.authority.initialize().await {
        event!(Error, "default_roles_not_created", cause = quoted(error));
    }
}

/// Controls a broker. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Controls {
    context: Arc<Context>,
    data: Option<Arc<DataDirectory>>,
    /// The broker's runtime. Operations run there, so they complete even if the caller goes away.
    runtime: Handle,
    /// Held during an operation, so that they do not overlap.
    busy: Arc<Mutex<()>>,
}

impl Controls {
    /// Creates the controls of the broker on the current runtime.
    pub(crate) fn new(context: Arc<Context>, data: Option<Arc<DataDirectory>>) -> Self {
        Self { context, data, runtime: Handle::current(), busy: Arc::default() }
    }

    /// The broker's time.
    pub fn now(&self) -> Millis {
        self.context.time.now()
    }

    /// If the clock is stopped, says so and how to start it.
    pub fn stopped_clock(&self) -> Option<String> {
        self.context.stopped_clock()
    }

    /// Why the broker refuses commands or searches at the moment, if it does.
    pub fn problem(&self) -> Option<String> {
        let refusal = self.context.node.partitions.iter().find_map(|partition| {
            let reason = partition.refusal()?;
            Some(format!("partition {} refuses commands, because {reason}", partition.id()))
        });
        let search = || {
            let cause = self.context.search.as_ref()?.failure()?;
            Some(format!("the search database cannot be written: {cause}"))
        };
        let full = |partition: &Partition| {
            let reason = partition.term().and(partition.stats().engine.full)?;
            Some(format!("partition {} refuses new work, because {reason}", partition.id()))
        };
        refusal.or_else(search).or_else(|| self.context.node.partitions.iter().find_map(full))
    }

    /// Whether all partitions that it leads refuse commands.
    pub fn refuses_all(&self) -> bool {
        let led =
            self.context.node.partitions.iter().filter(|partition| partition.term().is_some());
        led.map(|partition| partition.refusal().is_some()).reduce(|a, b| a && b).unwrap_or(false)
    }

    /// Changes the clock and returns the new time. With a data directory, the change survives a
    /// restart.
    ///
    /// # Errors
    /// The reason why it cannot be stored. The clock is unchanged.
    pub async fn change_clock(&self, change: ClockChange) -> Result<Millis, String> {
        let controls = self.clone();
        self.run(async move {
            let Context { node, time, .. } = &*controls.context;
            let setting = time.after(change);
            // Recovery reads the entries of the first partition that this broker leads.
            let first = node.partitions.iter().find(|partition| partition.term().is_some());
            if let Some(log) = first.filter(|_| controls.data.is_some()) {
                log.store([Entry::put(CLOCK, CLOCK, setting.clone())].into())
                    .await
                    .map_err(Unavailable::Storage)?;
            }
            time.set(&setting);
            node.partitions.iter().for_each(Partition::wake);
            Ok(time.now())
        })
        .await
    }

    /// Lets the searches show all changes so far, despite a lag or a pause.
    ///
    /// # Errors
    /// The reason why the search database cannot be written.
    pub async fn catch_up(&self) -> Result<(), String> {
        let Some(search) = &self.context.search else { return Ok(()) };
        search.feed.release_all();
        search.committed().await.map_err(|reason| reason.to_string())
    }

    /// Deletes all data but the clock's setting. Returns the id of this change, which the cluster
    /// configuration then reports as the last one. A purge that a kill interrupts is completed at
    /// the next start.
    ///
    /// # Errors
    /// The reason why the data directory cannot be written. Nothing was deleted.
    pub async fn purge(&self) -> Result<i64, String> {
        self.purge_with(async { Ok(()) }).await
    }

    /// Like [`Self::purge`]. Before its end is announced, `rest` deletes data outside the broker.
    ///
    /// # Errors
    /// Those of [`Self::purge`] and of `rest`.
    pub async fn purge_with(
        &self,
        rest: impl Future<Output = Result<(), String>> + Send + 'static,
    ) -> Result<i64, String> {
        let controls = self.clone();
        self.run(async move {
            controls.delete_all().await?;
            initialize(&controls.context).await;
            rest.await.map_err(Unavailable::Storage)?;
            Ok(controls.announce_purge())
        })
        .await
    }

    async fn run<T: Send + 'static>(
        &self,
        operation: impl Future<Output = Result<T, Unavailable>> + Send + 'static,
    ) -> Result<T, String> {
        let busy = Arc::clone(&self.busy);
        let task = self.runtime.spawn(async move {
            let _busy = busy.lock().await;
            operation.await
        });
        task.await.unwrap_or(Err(Unavailable::ShuttingDown)).map_err(|reason| reason.to_string())
    }

    async fn delete_all(&self) -> Result<(), Unavailable> {
        let Context { node, metadata, search, .. } = &*self.context;
        if self.data.is_some() {
            node.partitions
                .iter()
                .try_for_each(Partition::check_writable)
                .map_err(Unavailable::Storage)?;
        }
        let transaction = metadata.begin().await?;
        if let Err(reason) = self.set_purging(true).await {
            self.end_purging().await;
            return Err(reason);
        }
        let barrier = Arc::new(PurgeBarrier::new(node.partitions.iter().len()));
        node.partitions.iter().for_each(|partition| partition.purge(Arc::clone(&barrier)));
        barrier.all_paused().await;
        barrier.all_purged().await;
        // Before they resume, or the next start would purge what they acknowledge from now on.
        self.end_purging().await;
        if let Some(search) = search {
            search.clear();
        }
        transaction.clear();
        barrier.resume().await;
        Ok(())
    }

    async fn set_purging(&self, is_purging: bool) -> Result<(), Unavailable> {
        let Some(data) = self.data.clone() else { return Ok(()) };
        let set = tokio::task::spawn_blocking(move || data.set_purging(is_purging)).await;
        let set = set.map_err(|_| Unavailable::ShuttingDown)?;
        set.map_err(|error| Unavailable::Storage(error.to_string()))
    }

    async fn end_purging(&self) {
        while let Err(reason) = self.set_purging(false).await {
            event!(Error, "purge_not_ended", cause = quoted(reason));
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn announce_purge(&self) -> i64 {
        let node = &self.context.node;
        let id = node.last_change.fetch_add(1, Ordering::Relaxed) + 1;
        let payload = bytes::Bytes::from(encode(Some(&configuration::current(node))));
        for known in &node.membership.members().others {
            let address = &known.member.address;
            if let Err(error) = node.messenger.send(address, GOSSIP_SUBJECT, payload.clone()) {
                event!(Debug, "purge_not_told", member = address, error = quoted(error));
            }
        }
        event!(Info, "purged", change = id);
        id
    }
}
