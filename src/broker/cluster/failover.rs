//! `broker.failover`: takes over the partitions of brokers whose processes have ended.
//!
//! Each broker holds the operating system's lock on `broker-N.lock` while it runs, also when it is
//! frozen. Whoever gets that lock knows that N is gone, keeps it from starting, and may hand over its
//! partitions in its place. No timeout decides anything, so a partition never has two leaders.

use std::fs::{File, TryLockError};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::node::Node;
use crate::jobs::Jobs;
use crate::partition::store::StoreError;
use crate::partition::{LeadError, Leadership};
use beegate_config as config;
use beegate_model::{BrokerId, PartitionId, event};

/// How often the leaders' locks are tried.
const INTERVAL: Duration = Duration::from_millis(200);
/// How long a starting broker waits for its lock, which a survivor may hold for a moment.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// This broker's lock, and its way to those of the others.
#[derive(Debug)]
pub struct Failover {
    leadership: Leadership,
    folder: PathBuf,
    own_lock: Option<File>,
}

impl Failover {
    /// Takes this broker's lock, before it opens any log. Returns `None` without `broker.failover`.
    ///
    /// # Errors
    /// Another process runs as this broker, or the data directory cannot be written.
    pub fn start(config: &config::Broker) -> Result<Option<Arc<Self>>, LeadError> {
        if !config.failover || config.cluster_size == 1 {
            return Ok(None);
        }
        let leadership = Leadership::new(config);
        let folder = PathBuf::from(&config.data);
        let mut failover = Self { leadership, folder, own_lock: None };
        failover.own_lock = Some(failover.wait_for_own_lock()?);
        if config.starts_alone() {
            failover.claim(config.partitions)?;
        }
        Ok(Some(Arc::new(failover)))
    }

    /// Takes over partitions until the future is dropped.
    pub async fn run(self: Arc<Self>, node: Arc<Node>, jobs: Arc<Jobs>) {
        // One round takes only a share of a broker's partitions, so that all survivors get some.
        let brokers = self.leadership.cluster_size();
        let share = self.leadership.partitions().div_ceil(brokers).div_ceil(brokers - 1);
        loop {
            tokio::time::sleep(INTERVAL).await;
            let failover = Arc::clone(&self);
            let claimed = tokio::task::spawn_blocking(move || failover.claim(share)).await;
            match claimed.map_err(io::Error::from).flatten() {
                // This includes a hand-over whose sender died before it could notify this broker.
                Ok(own) => own
                    .into_iter()
                    .filter_map(|id| node.partitions.get(id))
                    .filter(|partition| partition.term().is_none())
                    .for_each(|partition| partition.lead(jobs.list_streams())),
                Err(error) => event!(Error, "failover_failed", cause = quoted(error)),
            }
        }
    }

    /// Claims up to `limit` partitions whose leaders are gone. Returns all that this broker must lead.
    fn claim(&self, mut limit: u16) -> io::Result<Vec<PartitionId>> {
        let leadership = &self.leadership;
        let mut own = Vec::new();
        for partition in (1..=leadership.partitions()).map(PartitionId) {
            let leader = leadership.leader(partition)?;
            if leader.node == leadership.node() {
                own.push(partition);
            } else if limit > 0
                && let Some(_lock) = self.try_lock(leader.node)?
                // Another survivor may have had the lock in between.
                && leadership.leader(partition)? == leader
            {
                leadership.hand_over(partition, leadership.node())?;
                event!(Info, "partition_taken_over", partition, from = leader.node);
                own.push(partition);
                limit -= 1;
            }
        }
        Ok(own)
    }

    fn wait_for_own_lock(&self) -> Result<File, LeadError> {
        let node = self.leadership.node();
        let started = Instant::now();
        loop {
            match self.try_lock(node)? {
                Some(lock) => return Ok(lock),
                None if started.elapsed() < LOCK_TIMEOUT => std::thread::sleep(INTERVAL / 10),
                None => return Err(StoreError::InUse(self.lock_file(node)).into()),
            }
        }
    }

    /// A broker's lock, which lasts until the file is dropped; `None` if it is taken.
    fn try_lock(&self, broker: BrokerId) -> io::Result<Option<File>> {
        let path = self.lock_file(broker);
        let file = File::options().write(true).create(true).truncate(false).open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    fn lock_file(&self, broker: BrokerId) -> PathBuf {
        self.folder.join(format!("broker-{broker}.lock"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARTITIONS: u16 = 120;

    fn brokers(folder: &tempfile::TempDir) -> [Arc<Failover>; 3] {
        [0, 1, 2].map(|node_id| {
            let config = config::Broker {
                node_id,
                cluster_size: 3,
                partitions: PARTITIONS,
                failover: true,
                contact_points: vec!["127.0.0.1:1".into()],
                data: folder.path().display().to_string(),
                ..config::Config::defaults().broker
            };
            Failover::start(&config).unwrap().unwrap()
        })
    }

    #[test]
    fn a_broker_that_holds_its_lock_keeps_its_partitions() {
        let folder = tempfile::tempdir().unwrap();
        for broker in &brokers(&folder) {
            assert_eq!(broker.claim(PARTITIONS).unwrap().len(), 40);
        }
    }

    #[test]
    fn competing_survivors_claim_each_partition_once() {
        let folder = tempfile::tempdir().unwrap();
        let [zero, one, two] = brokers(&folder);
        drop(one);
        let compete = |broker: &Failover| {
            let leader = |id| broker.leadership.leader(PartitionId(id)).unwrap().node;
            let mut own = std::collections::BTreeSet::from_iter(broker.claim(1).unwrap());
            while (1..=PARTITIONS).any(|id| leader(id) == BrokerId(1)) {
                own.extend(broker.claim(1).unwrap());
            }
            own
        };
        let (first, second) = std::thread::scope(|scope| {
            let other = scope.spawn(|| compete(&two));
            (compete(&zero), other.join().unwrap())
        });
        assert!(first.is_disjoint(&second), "{first:?} {second:?}");
        assert_eq!(first.len() + second.len(), usize::from(PARTITIONS));
        assert_eq!(zero.leadership.leader(PartitionId(2)).unwrap().term, 2);
    }
}
