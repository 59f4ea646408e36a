//! Explains timeouts by the way in which brokers divide pushed jobs.
//!
//! A broker divides them equally among worker names, and each name's jobs equally among the gateways
//! that have streams of that name. So a replica that is alone at its gateway gets more than others.

use std::collections::BTreeMap;

use beegate_rest_model::admin::JobType;
use beegate_rest_model::workers::{ClientReport, Mode, WorkerReport};

pub(super) const NEXT_STEP: &str = "Give each replica its own worker name, so that all get equal \
    shares. If jobs still time out, raise the job timeout, or restart a worker that hangs.";

/// A sentence about a gateway at which the jobs of `worker` time out, and whose streams get at least
/// twice their even share.
pub(super) fn uneven(job_type: &JobType, worker: &WorkerReport) -> Option<String> {
    // Brokers push no jobs of a type that is paused or throttled.
    if job_type.is_restricted() {
        return None;
    }
    for client in worker.clients.iter().filter(|client| is_streaming(client)) {
        let gateway = &client.gateway;
        let tenants = &client.client.tenants;
        if !worker.timing_out_at.contains(gateway) {
            continue;
        }
        let mut names = 0;
        let mut total = 0;
        for other in &job_type.report.workers {
            let count: usize = streams_by_gateway(other, tenants).values().sum();
            names += usize::from(count > 0);
            total += count;
        }
        let gateways = streams_by_gateway(worker, tenants);
        let local = gateways.get(gateway.as_str())?;
        // Each stream at that gateway gets one in this many jobs.
        let one_in = local.saturating_mul(names * gateways.len());
        if one_in <= total / 2 {
            return Some(format!(
                "The streams are uneven: it has {local} of the {total} at gateway {gateway}, where \
                 each gets {:.1} times its even share of the pushed jobs.",
                total as f64 / one_in as f64
            ));
        }
    }
    None
}

fn is_streaming(report: &ClientReport) -> bool {
    report.client.mode == Mode::Streaming && report.open_calls > 0
}

/// Counts a worker's streams for these tenants. Those for other tenants get other jobs.
fn streams_by_gateway<'a>(
    worker: &'a WorkerReport,
    tenants: &[String],
) -> BTreeMap<&'a str, usize> {
    let mut counts = BTreeMap::new();
    for report in &worker.clients {
        if is_streaming(report) && report.client.tenants == tenants {
            *counts.entry(report.gateway.as_str()).or_default() += report.open_calls;
        }
    }
    counts
}
