//! The command with which the gateway asks whether a partition works.
//!
//! [`routing::health::probe`](beegate_routing::health::probe) decides when it is sent.

use super::target::Target;
use beegate_model::{CommandKind, DEFAULT_TENANT, Key};
use beegate_wire::record::{AuthInfo, JobBatchRecord, Record as _};
use beegate_wire::sbe::ExecuteCommandRequest;

pub(super) const KIND: CommandKind = CommandKind::ActivateJobs;

/// An activation of no jobs for no time. The leader commits it to its log like any command, and then
/// rejects it, so it tests the whole partition and changes nothing.
pub(super) fn request(target: &Target) -> ExecuteCommandRequest {
    let record = JobBatchRecord {
        job_type: "beegate-probe".to_owned(),
        worker: "beegate".to_owned(),
        timeout: 0,
        max_jobs_to_activate: 0,
        tenant_ids: vec![DEFAULT_TENANT.to_owned()],
        ..Default::default()
    };
    ExecuteCommandRequest {
        partition: target.partition.0,
        key: Key::NONE.0,
        value_type: KIND.value_type().to_wire(),
        intent: KIND.intent(),
        operation_reference: -1,
        value: record.to_bytes(),
        authorization: AuthInfo::own().for_release(target.release).clone(),
    }
}
