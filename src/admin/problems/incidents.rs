//! The rule about incidents that no call reveals, such as a failed condition.

use std::collections::BTreeMap;

use super::facts::{Facts, Finding, qualified};
use super::kinds::Kind;
use crate::backlog::Incident;

/// Fewer at one element are faults of single instances.
const INCIDENTS_MIN: usize = 3;
const MINUTE_MS: u64 = 60_000;

pub(super) fn find(facts: &Facts, found: &mut Vec<Finding>) {
    let is_new = |incident: &&Incident| {
        incident.created_at().is_some_and(|at| at.0.abs_diff(facts.wall.0) <= MINUTE_MS)
    };
    // `jobs_failing` reports those of failed jobs, with their worker.
    let is_of_process = |incident: &&Incident| !incident.error_type.ends_with("NO_RETRIES");
    for cluster in &facts.clusters {
        let mut counts = BTreeMap::<_, usize>::new();
        for incident in cluster.incidents.iter().filter(is_new).filter(is_of_process) {
            let Incident { process_definition_id, element_id, error_type, .. } = incident;
            *counts.entry((process_definition_id, element_id, error_type)).or_default() += 1;
        }
        counts.retain(|_, count| *count >= INCIDENTS_MIN);
        for ((process, element, error), count) in counts {
            let name = qualified(process, &cluster.physical_tenant);
            let evidence = format!("At least {count} in the last minute, at {element}: {error}.");
            let summary = format!("New incidents in {name}");
            found.push(Finding::new(Kind::IncidentsRaised, &name, summary, evidence));
        }
    }
}
