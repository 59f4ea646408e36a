//! Job records as brokers of 8.9 write them. [`JobRecord`] lacks the properties that a gateway
//! skips, and omits the newer ones that have their default value.

use beegate_wire::error::DecodeError;
use beegate_wire::msgpack::Writer;
use beegate_wire::record::{
    JobBatchRecord, JobRecord, JobResult, Record as _, property_bytes, with_properties,
};
use bytes::Bytes;

/// Encodes a job.
pub fn job_of_8_9(job: &JobRecord) -> Result<Bytes, DecodeError> {
    let newer = [
        ("result", JobResult::default().to_bytes()),
        ("tags", property_bytes(&job.tags)),
        ("isUserTaskMigration", property_bytes(&false)),
        ("rootProcessInstanceKey", property_bytes(&job.process_instance_key)),
    ];
    with_properties(&job.to_bytes(), &newer)
}

/// Encodes the response to an activation.
pub fn batch_of_8_9(mut batch: JobBatchRecord) -> Result<Bytes, DecodeError> {
    let mut jobs = Writer::with_capacity(0);
    jobs.array(batch.jobs.len());
    for job in batch.jobs.drain(..) {
        jobs.raw(&job_of_8_9(&job)?);
    }
    // A replaced property moves to the end. Those after `jobs` must follow it, because decoding is
    // cheaper in the brokers' order.
    let from_jobs_on = [
        ("jobs", jobs.finish()),
        ("variables", property_bytes(&batch.variables)),
        ("truncated", property_bytes(&batch.truncated)),
        ("tenantIds", property_bytes(&batch.tenant_ids)),
        ("tenantFilter", property_bytes(&"PROVIDED".to_owned())),
    ];
    with_properties(&batch.to_bytes(), &from_jobs_on)
}
