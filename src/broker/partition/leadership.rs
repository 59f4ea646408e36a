//! Assignment of partitions to brokers.
//!
//! A single broker leads all partitions. Brokers that share a data directory are assigned
//! partitions by node id. After a hand-over, a file in the directory names the leader. Only the
//! current leader writes that file, or a broker that holds its lock (`cluster/failover.rs`), so a
//! partition never has two leaders.

use std::fs;
use std::io;
use std::path::PathBuf;

use beegate_config as config;
use beegate_model::{BrokerId, PartitionId};

/// The leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    /// Its node id.
    pub node: BrokerId,
    /// Increases with every change of leader.
    pub term: i64,
}

/// The leaders of all partitions, as this broker sees them.
#[derive(Clone, Debug)]
pub struct Leadership {
    node: BrokerId,
    cluster_size: u16,
    partitions: u16,
    data: Option<PathBuf>,
}

impl Leadership {
    /// Creates it from this broker's configuration.
    pub fn new(config: &config::Broker) -> Self {
        Self {
            node: BrokerId(config.node_id),
            cluster_size: config.cluster_size,
            partitions: config.partitions,
            data: (!config.data.is_empty()).then(|| PathBuf::from(&config.data)),
        }
    }

    /// This broker.
    pub const fn node(&self) -> BrokerId {
        self.node
    }

    /// The number of brokers.
    pub const fn cluster_size(&self) -> u16 {
        self.cluster_size
    }

    /// The number of partitions.
    pub const fn partitions(&self) -> u16 {
        self.partitions
    }

    const fn is_alone(&self) -> bool {
        self.cluster_size == 1
    }

    /// All brokers of the cluster.
    pub fn brokers(&self) -> impl Iterator<Item = BrokerId> {
        let first = if self.is_alone() { self.node.0 } else { 0 };
        (0..i32::from(self.cluster_size)).map(move |index| BrokerId(first + index))
    }

    /// The broker that leads a partition unless it was handed over.
    pub fn primary(&self, partition: PartitionId) -> BrokerId {
        if self.is_alone() {
            return self.node;
        }
        BrokerId(i32::from((partition.0 - 1) % self.cluster_size))
    }

    /// The current leader of a partition.
    ///
    /// # Errors
    /// The leader file cannot be read.
    pub fn leader(&self, partition: PartitionId) -> io::Result<Leader> {
        let primary = Leader { node: self.primary(partition), term: 1 };
        let Some(file) = self.leader_file(partition) else { return Ok(primary) };
        let text = match fs::read_to_string(&file) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(primary),
            Err(error) => return Err(named(&file, &error)),
        };
        let mut numbers = text.split_whitespace();
        let node = numbers.next().and_then(|node| node.parse().ok());
        let term = numbers.next().and_then(|term| term.parse().ok());
        let leader = node.zip(term).map(|(node, term)| Leader { node: BrokerId(node), term });
        leader.ok_or_else(|| named(&file, &"it names no leader"))
    }

    /// Records the next leader of a partition. This broker must lead it, or hold its leader's lock.
    ///
    /// # Errors
    /// The leader file cannot be written. This broker remains the leader.
    pub fn hand_over(&self, partition: PartitionId, to: BrokerId) -> io::Result<()> {
        let Some(file) = self.leader_file(partition) else {
            return Err(io::Error::other("the cluster has only one broker"));
        };
        let term = self.leader(partition)?.term + 1;
        let draft = file.with_extension("draft");
        fs::write(&draft, format!("{to} {term}\n")).map_err(|error| named(&draft, &error))?;
        fs::rename(&draft, &file).map_err(|error| named(&file, &error))
    }

    /// The path of a partition's log; `None` without a data directory.
    pub fn store(&self, partition: PartitionId) -> Option<PathBuf> {
        Some(self.data.as_ref()?.join(format!("partition-{partition}.db")))
    }

    fn leader_file(&self, partition: PartitionId) -> Option<PathBuf> {
        let data = self.data.as_ref().filter(|_| !self.is_alone())?;
        Some(data.join(format!("partition-{partition}.leader")))
    }
}

fn named(file: &std::path::Path, cause: &dyn std::fmt::Display) -> io::Error {
    io::Error::other(format!("{}: {cause}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leadership(node: i32, dir: &std::path::Path) -> Leadership {
        let mut config = config::Config::defaults().broker;
        (config.node_id, config.cluster_size) = (node, 3);
        config.data = dir.display().to_string();
        Leadership::new(&config)
    }

    #[test]
    fn partitions_are_distributed_and_hand_overs_persist() {
        let dir = tempfile::tempdir().unwrap();
        let brokers = [0, 1, 2].map(|node| leadership(node, dir.path()));
        let leaders = |partition| {
            let leaders = brokers.each_ref().map(|broker| broker.leader(PartitionId(partition)));
            leaders.map(|leader| leader.map(|leader| (leader.node.0, leader.term)).unwrap())
        };
        assert_eq!(
            [leaders(1), leaders(2), leaders(3), leaders(4)],
            [0, 1, 2, 0].map(|n| [(n, 1); 3])
        );
        brokers[1].hand_over(PartitionId(2), BrokerId(0)).unwrap();
        assert_eq!(leaders(2), [(0, 2); 3]);
        brokers[0].hand_over(PartitionId(2), BrokerId(2)).unwrap();
        assert_eq!(leaders(2), [(2, 3); 3]);
        assert_eq!(brokers[0].primary(PartitionId(2)), BrokerId(1));
    }

    #[test]
    fn a_single_broker_leads_all_partitions() {
        let mut config = config::Config::defaults().broker;
        config.node_id = 7;
        let alone = Leadership::new(&config);
        let leader = alone.leader(PartitionId(3)).unwrap();
        assert_eq!(leader, Leader { node: BrokerId(7), term: 1 });
        assert_eq!(alone.store(PartitionId(3)), None);
        assert!(alone.hand_over(PartitionId(3), BrokerId(1)).is_err());
    }
}
