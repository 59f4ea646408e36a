//! The metrics of the backlog. A survey counts a bounded number of types, which bounds the series.

use std::collections::BTreeSet;

use super::cache::Backlog;
use super::survey::TYPES_MAX;
use beegate_actors::gateway::Report;
use beegate_metrics::{Exposition, Kind};
use beegate_model::{DEFAULT_PHYSICAL_TENANT, PHYSICAL_TENANT};
use beegate_rest_model::admin::Count;

const OPEN: &str = "beegate_job_type_open_jobs";
const CAPPED: &str = "beegate_job_type_open_jobs_capped";
const OLDEST: &str = "beegate_job_type_oldest_job_age_seconds";

fn group_label(name: &str) -> Option<(&str, &str)> {
    (name != DEFAULT_PHYSICAL_TENANT).then_some((PHYSICAL_TENANT, name))
}

/// Exposes the current counts. Some of the `known` types are included without open jobs, so
/// that a drained backlog ends with 0 and not with a gap.
pub(crate) fn expose(backlog: &Backlog, known: Report, out: &mut Exposition) {
    let help = "Whether the last count of open jobs succeeded.";
    out.family("beegate_backlog_current", Kind::Gauge, help);
    for (name, is_current) in backlog.outcomes() {
        out.sample(group_label(&name).as_slice(), u8::from(is_current));
    }
    let mut names = BTreeSet::from_iter(backlog.types());
    let known = known.job_types.into_iter().map(|report| report.name);
    names.extend(known.take(TYPES_MAX.saturating_sub(names.len())));
    let counts: Vec<_> = names.iter().map(|name| (name, backlog.count(name))).collect();
    let mut gauge = |family, help, value: fn(&Count) -> Option<u64>| {
        out.family(family, Kind::Gauge, help);
        for (name, count) in &counts {
            if let Some(value) = count.current().and(value(count)) {
                let mut labels = vec![("type", name.job_type.as_str())];
                labels.extend(group_label(&name.physical_tenant));
                out.sample(&labels, value);
            }
        }
    };
    gauge(OPEN, "Open jobs in the cluster, including those in progress.", |count| count.open);
    gauge(CAPPED, "Whether there are more open jobs than the search counts.", |count| {
        Some(count.capped.into())
    });
    gauge(OLDEST, "Age of the oldest open job.", |count| {
        count.oldest_age_ms.map(|millis| millis.unsigned_abs() / 1_000)
    });
}
