//! What the parts of a broker share: partitions, jobs, membership.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::sync::Mutex;

use super::announcement::broker_info;
use super::engine::{JobStream, Record, StreamId};
use super::export::Exporters;
use super::exporting::ExportingMode;
use super::jobs::Jobs;
use super::leadership::Leadership;
use super::limits::Limits;
use super::onlookers::Onlookers;
use super::partition::Partition;
use super::search::Search;
use super::time::Time;
use beegate_model::{BrokerId, Key, MemberId, PartitionId};
use beegate_net::{Membership, Messenger};
use beegate_wire::address::Address;
use beegate_wire::broker_info::{BrokerInfo, PROPERTY};
use beegate_wire::record::JobRecord;

/// Shared by all tasks of one broker.
#[derive(Debug)]
pub struct Hub {
    leadership: Leadership,
    command_address: Address,
    membership: Membership,
    messenger: Messenger,
    jobs: Arc<Jobs>,
    exporting: Arc<ExportingMode>,
    exporters: Exporters,
    onlookers: Onlookers,
    search: Option<Arc<Search>>,
    time: Time,
    /// How often everything was forgotten; locked while it is.
    purges: Mutex<i64>,
    last_change: AtomicI64,
    /// Set once, before anything is served.
    partitions: OnceLock<Vec<Partition>>,
}

impl Hub {
    /// The shared part of a broker, still without partitions.
    #[must_use]
    pub fn new(
        leadership: Leadership,
        command_address: Address,
        membership: Membership,
        messenger: Messenger,
        limits: &Limits,
        search: Option<Arc<Search>>,
        (exporting, exporters): (Arc<ExportingMode>, Exporters),
    ) -> Self {
        let jobs = Jobs::new(membership.clone(), messenger.clone(), limits);
        Self {
            leadership,
            command_address,
            membership,
            messenger,
            jobs: Arc::new(jobs),
            exporting,
            exporters,
            onlookers: Onlookers::default(),
            search,
            time: Time::system(),
            purges: Mutex::default(),
            last_change: AtomicI64::default(),
            partitions: OnceLock::new(),
        }
    }

    /// Sets the partitions; a second call changes nothing.
    pub fn set_partitions(&self, partitions: Vec<Partition>) {
        if self.partitions.set(partitions).is_err() {
            log::error!("event=partitions_set_twice");
        }
    }

    /// All partitions, by number.
    #[must_use]
    pub fn partitions(&self) -> &[Partition] {
        self.partitions.get().map_or(&[], Vec::as_slice)
    }

    /// The partition with this number.
    #[must_use]
    pub fn partition(&self, id: PartitionId) -> Option<&Partition> {
        self.partitions().iter().find(|partition| partition.id() == id)
    }

    /// Who leads which partition.
    #[must_use]
    pub fn leadership(&self) -> &Leadership {
        &self.leadership
    }

    /// Where commands are taken.
    #[must_use]
    pub fn command_address(&self) -> &Address {
        &self.command_address
    }

    /// The members.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// How to reach them.
    #[must_use]
    pub fn messenger(&self) -> &Messenger {
        &self.messenger
    }

    /// Jobs on their way out.
    #[must_use]
    pub fn jobs(&self) -> &Arc<Jobs> {
        &self.jobs
    }

    /// Who looks on.
    #[must_use]
    pub fn onlookers(&self) -> &Onlookers {
        &self.onlookers
    }

    /// What exporters would do.
    #[must_use]
    pub fn exporting(&self) -> &ExportingMode {
        &self.exporting
    }

    /// The value of the broker's own property as of now.
    ///
    /// # Errors
    /// There are more partitions than can be told.
    pub fn announcement(&self) -> Result<String, beegate_wire::broker_info::TooMany> {
        broker_info(&self.leadership, &self.command_address, self.partitions()).to_property()
    }

    /// The internal address of the broker that says that it leads a partition.
    #[must_use]
    pub fn address_of_leader(&self, partition: PartitionId) -> Option<Address> {
        let members = self.membership.members();
        let leading = members.others.iter().filter_map(|known| {
            let info = BrokerInfo::from_property(known.member.properties.get(PROPERTY)?).ok()?;
            let term = info.leader_terms.iter().find(|(id, _)| *id == partition)?.1;
            Some((term, &known.member.address))
        });
        leading.max_by_key(|(term, _)| *term).map(|(_, address)| address.clone())
    }

    /// Has another broker lead a partition that this one leads.
    ///
    /// # Errors
    /// Why that cannot be.
    pub fn hand_over(&self, partition: PartitionId, to: BrokerId) -> Result<(), String> {
        let led = self.partition(partition).filter(|partition| partition.term().is_some());
        let led = led.ok_or_else(|| format!("this broker does not lead partition {partition}"))?;
        if self.membership.members().by_id(&MemberId::new(to.to_string())).is_none() {
            return Err(format!("there is no other broker {to}"));
        }
        led.hand_over(to);
        Ok(())
    }

    /// What time it is for the engines.
    #[must_use]
    pub fn time(&self) -> &Time {
        &self.time
    }

    /// How often everything was forgotten.
    #[must_use]
    pub fn purges(&self) -> &Mutex<i64> {
        &self.purges
    }

    /// The last change that the configuration tells of.
    #[must_use]
    pub fn last_change(&self) -> i64 {
        self.last_change.load(Ordering::Relaxed)
    }

    /// Has the configuration tell of a change.
    pub fn set_last_change(&self, id: i64) {
        self.last_change.store(id, Ordering::Relaxed);
    }

    /// What can be searched.
    #[must_use]
    pub fn search(&self) -> Option<&Arc<Search>> {
        self.search.as_ref()
    }

    /// Tells the engines what holds for all processes.
    pub async fn tell_engines(&self) {
        let Some(search) = &self.search else { return };
        let all = Arc::new(search.cluster_wide().await.unwrap_or_default());
        self.partitions()
            .iter()
            .for_each(|partition| partition.cluster_wide_changed(Arc::clone(&all)));
    }

    /// Tells the engines which job streams there are, if that changed.
    pub fn streams_changed(&self, streams: Option<Vec<JobStream>>) {
        let Some(streams) = streams else { return };
        for partition in self.partitions() {
            partition.streams_changed(streams.clone());
        }
    }

    /// A member is gone, and its job streams with it.
    pub fn member_removed(&self, member: &MemberId) {
        self.streams_changed(self.jobs.forget(member));
    }

    /// For the admin endpoint.
    #[must_use]
    pub fn observe(&self) -> serde_json::Value {
        let partitions: Vec<_> = self
            .partitions()
            .iter()
            .map(|partition| {
                serde_json::json!({
                    "id": partition.id(),
                    "leader": partition.term().is_some(),
                    "healthy": partition.is_healthy(),
                    "queued_commands": partition.queued_commands(),
                    "stats": partition.stats(),
                })
            })
            .collect();
        serde_json::json!({
            "node_id": self.leadership.node(),
            "command_address": self.command_address.to_string(),
            "internal_address": self.messenger.endpoint().advertised().to_string(),
            "members": self.membership.members().others.len(),
            "job_stream_registrations": self.jobs.registrations(),
            "exporting": self.exporting.name(),
            "partitions": partitions,
        })
    }

    /// Tells the gateways that jobs of this type are there.
    pub fn jobs_available(&self, job_type: &str) {
        self.jobs.available(job_type);
    }

    /// Pushes a job; reports to the partition when nobody takes it.
    pub fn push_job(&self, from: PartitionId, stream: StreamId, key: Key, job: Box<JobRecord>) {
        if let Some(partition) = self.partition(from) {
            self.jobs.push(partition.clone(), stream, key, job);
        }
    }

    /// Takes what happened at a partition, for exporters and searches.
    pub fn happened(&self, partition: PartitionId, records: Vec<Record>) {
        self.exporters.happened(partition, &records);
        self.onlookers.happened(partition, &records);
        if let Some(search) = &self.search {
            search.happened(partition, records);
        }
    }

    /// Takes what is told once more after a restart, and all there is for searches that know nothing.
    pub fn restored(&self, partition: PartitionId, again: Vec<Record>, all: Option<Vec<Record>>) {
        self.exporters.happened(partition, &again);
        if let Some(search) = &self.search {
            match all {
                Some(all) => search.happened(partition, all),
                None => search.restored(partition, again),
            }
        }
    }

    /// Whether searches know anything of a partition.
    #[must_use]
    pub fn is_known(&self, partition: PartitionId) -> bool {
        self.search.as_ref().is_none_or(|search| search.knows(partition))
    }

    /// Whether so much waits for exporters or searches that partitions should pause.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.exporters.is_behind() || self.search.as_ref().is_some_and(|search| search.is_behind())
    }

    /// Whether exporters have handed over all that happened.
    #[must_use]
    pub fn is_exported(&self) -> bool {
        self.exporters.is_done()
    }

    /// Waits until searches have on the disk what they were told.
    pub fn flush(&self) {
        if let Some(search) = &self.search {
            search.flush();
        }
    }

    /// This broker leads other partitions than before, or one will not work any more.
    pub fn partitions_changed(&self) {
        match self.announcement() {
            Ok(value) => self.membership.set_property(PROPERTY, Some(value)),
            Err(error) => log::error!("event=announcement_failed error=\"{error}\""),
        }
    }
}
