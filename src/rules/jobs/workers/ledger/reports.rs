//! What the ledger reports to the admin port, the other gateways and the metrics about its workers.

use std::collections::BTreeMap;

use super::{ClientState, Ledger, Series};
use beegate_model::{DEFAULT_TENANT, Millis};
use beegate_rest_model::recent_jobs::RecentJobs;
use beegate_rest_model::workers::{
    ClientReport, JobCounts, JobTypeName, JobTypeReport, Mode, Report, SLOT_HELD, TenantJobs,
    WorkerReport,
};

/// A job that is canceled under a longer lock keeps its slot for too long to wait for.
const LONG_LOCK: Millis = Millis(3_600_000);

impl Ledger {
    /// The counts of each worker of the `wanted` job types, including the jobs in progress.
    fn job_counts(&self, wanted: impl Fn(&JobTypeName) -> bool) -> BTreeMap<u64, JobCounts> {
        let workers = self.workers.0.iter().filter(|(_, row)| wanted(&row.value.worker.job_type));
        let mut counts: BTreeMap<_, _> = workers.map(|(id, row)| (*id, row.value.jobs)).collect();
        for job in self.jobs.values() {
            counts.entry(job.worker.id).and_modify(|counts| counts.in_progress += 1);
        }
        counts
    }

    /// The report of this gateway, whose name is `gateway`, on the `wanted` job types.
    pub fn report(
        &self,
        gateway: &str,
        wanted: impl Fn(&JobTypeName) -> bool,
        now: Millis,
    ) -> Report {
        let age = |at: Millis| (now - at).0.max(0);
        let mut counts = self.job_counts(&wanted);
        let mut clients = BTreeMap::<u64, Vec<ClientReport>>::new();
        for row in self.clients.0.values().filter(|row| counts.contains_key(&row.value.worker)) {
            clients.entry(row.value.worker).or_default().push(ClientReport {
                client: row.value.client.clone(),
                gateway: gateway.to_owned(),
                open_calls: row.value.open,
                last_seen_ms_ago: age(row.last_seen),
            });
        }
        let mut held_since = BTreeMap::new();
        let mut held_of_tenant = BTreeMap::<u64, BTreeMap<&str, u64>>::new();
        let mut long_locks = BTreeMap::<u64, BTreeMap<String, u64>>::new();
        for job in self.jobs.values().filter(|job| counts.contains_key(&job.worker.id)) {
            let is_stuck = job.deadline - job.locked > LONG_LOCK && now - job.since >= SLOT_HELD;
            if is_stuck && job.is_limited() {
                let tenant = job.tenant.as_deref().unwrap_or(DEFAULT_TENANT).to_owned();
                *long_locks.entry(job.worker.type_id).or_default().entry(tenant).or_default() += 1;
            }
            let earliest = held_since.entry(job.worker.id).or_insert(job.since);
            *earliest = job.since.min(*earliest);
            if let Some(tenant) = &job.tenant {
                *held_of_tenant.entry(job.worker.id).or_default().entry(tenant).or_default() += 1;
            }
        }
        let mut workers = BTreeMap::<u64, Vec<WorkerReport>>::new();
        for (id, row) in &self.workers.0 {
            let Some(jobs) = counts.remove(id) else { continue };
            let mut last_minute = RecentJobs::default();
            row.value.recent.values(now).for_each(|slot| last_minute.add(slot));
            let timing_out_at =
                Vec::from_iter(last_minute.is_timing_out().then(|| gateway.to_owned()));
            let mut tenants = BTreeMap::<String, TenantJobs>::new();
            for (tenant, count) in held_of_tenant.remove(id).unwrap_or_default() {
                tenants.entry(tenant.to_owned()).or_default().in_progress = count;
            }
            workers.entry(row.value.worker.type_id).or_default().push(WorkerReport {
                name: row.value.worker.name.clone(),
                last_seen_ms_ago: age(row.last_seen),
                jobs,
                last_minute,
                longest_held_ms: held_since.remove(id).map_or(0, age),
                timing_out_at,
                tenants,
                clients: clients.remove(id).unwrap_or_default(),
                ..WorkerReport::default()
            });
        }
        let mut timed_out = self.timeouts.report(now);
        let types = self.types.0.iter().filter(|(_, row)| wanted(&row.value.name));
        let job_types = types.map(|(id, row)| JobTypeReport {
            name: row.value.name.clone(),
            announced_ms_ago: row.value.announced.map(age),
            asked_ms_ago: row.value.asked.map(age),
            finished_ms_ago: row.value.finished.map(age),
            timed_out: timed_out.remove(id).unwrap_or_default(),
            long_locks: long_locks.remove(id).unwrap_or_default(),
            workers: workers.remove(id).unwrap_or_default(),
            ..JobTypeReport::default()
        });
        let truncated = self.truncated_at.is_some();
        Report::merge([Report { job_types: job_types.collect(), truncated }])
    }

    /// The metrics of the workers that have a series, and under `None` the sum of the others.
    pub fn series(&self) -> BTreeMap<Option<(&JobTypeName, &str)>, Series> {
        let label = |id: &u64| {
            let state = self.workers.0.get(id).map(|row| &row.value).filter(|it| it.has_series)?;
            Some((&state.worker.job_type, state.worker.name.as_str()))
        };
        let mut all = BTreeMap::from([(None, Series { jobs: self.others, ..Series::default() })]);
        for ((id, row), jobs) in self.workers.0.iter().zip(self.job_counts(|_| true).into_values())
        {
            let series = all.entry(label(id)).or_default();
            series.last_seen = series.last_seen.max(row.last_seen);
            match row.value.has_series {
                true => series.jobs.add(&jobs),
                false => series.jobs.in_progress += jobs.in_progress,
            }
        }
        for ClientState { worker, client, open } in self.clients.0.values().map(|row| &row.value) {
            let series = all.entry(label(worker)).or_default();
            match client.mode {
                Mode::Polling => series.polls += open,
                Mode::Streaming => series.streams += open,
            }
        }
        all
    }
}
