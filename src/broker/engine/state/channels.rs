//! The sequenced command channels between this partition and the others.
//!
//! Partitions may be led by different processes and are stored separately, so a command can be lost
//! or duplicated. It is resent until it is acknowledged, and executed once.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::remote_command::RemoteCommand;
use super::schedule::{Deadline, Schedule};
use beegate_model::{Millis, PartitionId};

/// Both directions of the channel to one partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Channel {
    /// Commands sent and not acknowledged; the first has number `acknowledged + 1`.
    unacknowledged: VecDeque<RemoteCommand>,
    acknowledged: u64,
    resend_at: Option<Millis>,
    /// Number of the last command received and executed.
    received: u64,
}

/// The channels to all other partitions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Channels {
    by_peer: BTreeMap<PartitionId, Channel>,
}

impl Channels {
    /// The number the next command to `peer` gets.
    pub fn next_sequence(&self, peer: PartitionId) -> u64 {
        self.by_peer
            .get(&peer)
            .map_or(1, |channel| channel.acknowledged + channel.unacknowledged.len() as u64 + 1)
    }

    /// Number of the last command received from `peer`.
    pub fn received(&self, peer: PartitionId) -> u64 {
        self.by_peer.get(&peer).map_or(0, |channel| channel.received)
    }

    /// Commands to `peer` that were not acknowledged, with their numbers, oldest first.
    pub fn unacknowledged(&self, peer: PartitionId) -> impl Iterator<Item = (u64, &RemoteCommand)> {
        let channel = self.by_peer.get(&peer);
        channel.into_iter().flat_map(|channel| {
            let first = channel.acknowledged + 1;
            channel.unacknowledged.iter().enumerate().map(move |(i, c)| (first + i as u64, c))
        })
    }

    /// All channels, by peer.
    pub fn iter(&self) -> impl Iterator<Item = (PartitionId, &Channel)> {
        self.by_peer.iter().map(|(peer, channel)| (*peer, channel))
    }

    /// Restores a channel from a snapshot.
    pub fn restore(&mut self, peer: PartitionId, channel: Channel, schedule: &mut Schedule) {
        if let Some(at) = channel.resend_at {
            schedule.add(at, Deadline::Resend(peer));
        }
        self.by_peer.insert(peer, channel);
    }

    /// How many commands were not acknowledged.
    pub fn unacknowledged_count(&self) -> usize {
        self.by_peer.values().map(|channel| channel.unacknowledged.len()).sum()
    }

    /// The most commands that one peer has not acknowledged.
    pub fn longest(&self) -> usize {
        self.by_peer.values().map(|channel| channel.unacknowledged.len()).max().unwrap_or(0)
    }

    /// Records a command sent to `peer`, to be resent at `resend_at`.
    pub fn sent(
        &mut self,
        peer: PartitionId,
        command: RemoteCommand,
        resend_at: Millis,
        schedule: &mut Schedule,
    ) {
        let channel = self.by_peer.entry(peer).or_default();
        channel.unacknowledged.push_back(command);
        if channel.resend_at.is_none() {
            channel.resend_at = Some(resend_at);
            schedule.add(resend_at, Deadline::Resend(peer));
        }
    }

    /// Records that `peer` executed all commands up to `through`.
    pub fn acknowledged(&mut self, peer: PartitionId, through: u64, schedule: &mut Schedule) {
        let Some(channel) = self.by_peer.get_mut(&peer) else { return };
        while channel.acknowledged < through && channel.unacknowledged.pop_front().is_some() {
            channel.acknowledged += 1;
        }
        if channel.unacknowledged.is_empty()
            && let Some(at) = channel.resend_at.take()
        {
            schedule.remove(at, Deadline::Resend(peer));
        }
    }

    /// Schedules the next resend.
    pub fn resent(&mut self, peer: PartitionId, next: Millis, schedule: &mut Schedule) {
        let Some(channel) = self.by_peer.get_mut(&peer) else { return };
        if let Some(at) = channel.resend_at.replace(next) {
            schedule.remove(at, Deadline::Resend(peer));
        }
        schedule.add(next, Deadline::Resend(peer));
    }

    /// Records that command `sequence` from `peer` was executed.
    pub fn executed(&mut self, peer: PartitionId, sequence: u64) {
        self.by_peer.entry(peer).or_default().received = sequence;
    }
}
