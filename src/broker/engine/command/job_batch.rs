//! Activation of job batches.

use std::sync::Arc;

use super::outcome::{Processed, Refusal, event, reject};
use crate::api::CommandInput;
use crate::api::access::{Access, UPDATE_INSTANCE};
use crate::execution::transaction::Transaction;
use crate::jobs;
use crate::state::{Event, IncidentKind, Job};
use beegate_model::intent::job_batch;
use beegate_model::{DEFAULT_TENANT, Key, Millis, RejectionType, Tenants, ValueType};
use beegate_wire::record::{JobBatchRecord, JobRecord, JobTenants, Leasing, Property, Record};

/// Bytes reserved for the batch's own properties.
const BATCH_OVERHEAD_BYTES: usize = 512;
/// Bytes reserved for a job's key and the header of its array.
const KEY_BYTES: usize = 10;

/// JOB_BATCH ACTIVATE.
pub fn activate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = JobBatchRecord::from_bytes(&command.value)?;
    validate(&record)?;
    let deadline = tx.now + Millis(record.timeout);
    let JobTenants { tenant_filter } = JobTenants::from_bytes(&command.value)?;
    if &*tenant_filter == "ASSIGNED" {
        record.tenant_ids = command.access.tenants.assigned();
    }
    let Leasing { with_lease } = Leasing::from_bytes(&command.value)?;
    let Batch { keys, jobs, oversized, truncated, .. } = loop {
        let mut batch =
            take(tx, &record, &command.access, (deadline, with_lease), command.value.len());
        let may_have_more = !batch.unresolved.is_empty();
        for (job, message) in batch.unresolved.drain(..) {
            jobs::block(tx, job, IncidentKind::SecretResolution, message);
        }
        if !may_have_more || !batch.keys.is_empty() || !tx.take_step() {
            break batch;
        }
    };
    // An empty batch emits no event, so that idle workers do not fill the log. Nothing refers to
    // its key.
    let key = tx.new_key();
    if !keys.is_empty() {
        tx.emit(Event::KeyUsed { key });
        let worker = Arc::from(record.worker.as_str());
        let tokens = jobs.iter().map(|job| job.job_lease_token.clone());
        let leases = if with_lease { tokens.collect() } else { Vec::new() };
        tx.emit(Event::JobsActivated { keys: keys.clone(), worker, deadline, leases });
    }
    if let Some((job, size)) = oversized {
        jobs::block_oversized(tx, job, size);
    }
    record.job_keys = keys.iter().map(|key| key.0).collect();
    record.jobs = jobs;
    record.truncated = truncated;
    event(key, ValueType::JobBatch, job_batch::ACTIVATED, &record)
}

fn validate(record: &JobBatchRecord) -> Result<(), Refusal> {
    // Despite the message, a type of only spaces is valid: a recorded broker accepts it.
    let problem = if record.job_type.is_empty() {
        "type to be present, but it was blank".to_owned()
    } else if record.timeout < 1 {
        format!("timeout to be greater than zero, but it was '{}'", record.timeout)
    } else if record.max_jobs_to_activate < 1 {
        let max = record.max_jobs_to_activate;
        format!("max jobs to activate to be greater than zero, but it was '{max}'")
    } else {
        return Ok(());
    };
    reject(RejectionType::InvalidArgument, format!("Expected to activate job batch with {problem}"))
}

#[derive(Default)]
struct Batch {
    keys: Vec<Key>,
    jobs: Vec<JobRecord>,
    /// A job that is too large for any batch, and its size.
    oversized: Option<(Key, usize)>,
    /// The jobs that cannot have their secrets, each with the reason.
    unresolved: Vec<(Key, String)>,
    /// Whether jobs were left out because the batch is full.
    truncated: bool,
}

/// Collects jobs in activation order until there are enough or the record is full.
fn take(
    tx: &Transaction<'_>,
    requested: &JobBatchRecord,
    access: &Access,
    (deadline, with_lease): (Millis, bool),
    command_bytes: usize,
) -> Batch {
    let max = usize::try_from(requested.max_jobs_to_activate).unwrap_or(0);
    let overhead = BATCH_OVERHEAD_BYTES + command_bytes;
    let mut batch = Batch::default();
    let tenants = tenants(requested, &access.tenants);
    let permitted = |job: &Job| {
        access.allows(UPDATE_INSTANCE, job.definition.process_id())
            && (with_lease || !job.needs_lease())
    };
    let mut bytes = overhead;
    for key in tx.state.jobs.activatable(&requested.job_type, &tenants, max, permitted) {
        let Some(job) = tx.state.jobs.get(key) else { continue };
        let worker = &requested.worker;
        let fetch = &requested.variables;
        let record = match jobs::activated_record(tx, job, worker, deadline, fetch, with_lease) {
            Ok(record) => record,
            Err(message) => {
                batch.unresolved.push((key, message));
                continue;
            }
        };
        let size = record.encoded_len() + KEY_BYTES;
        if bytes + size > tx.config.max_record_bytes {
            batch.truncated = true;
            if overhead + size > tx.config.max_record_bytes {
                batch.oversized = Some((key, size));
            }
            break;
        }
        bytes += size;
        batch.keys.push(key);
        batch.jobs.push(record);
    }
    batch
}

/// The requested tenants that the caller may access. An empty list means the default tenant
/// (command-api §2.6).
fn tenants<'a>(requested: &'a JobBatchRecord, granted: &Tenants) -> Vec<&'a str> {
    let named = requested.tenant_ids.iter().map(String::as_str);
    let requested: Vec<&str> = match requested.tenant_ids.is_empty() {
        true => vec![DEFAULT_TENANT],
        false => named.collect(),
    };
    requested.into_iter().filter(|tenant| granted.contains(tenant)).collect()
}
