//! The metric `beegate_problems`. Problems of jobs have labels by which an alert finds their owner.

use std::collections::BTreeMap;

use super::facts::Finding;
use super::kinds::{Definition, Kind};
use beegate_metrics::Exposition;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, PHYSICAL_TENANT};
use beegate_rest_model::problems::Severity;
use beegate_rest_model::workers::JobTypeName;

/// Maximum number of series that name a job type.
const OWNED_MAX: usize = 200;
/// The type and tenant of all further ones.
const OTHER: &str = "other";

/// A job type, with a tenant that is empty if it is unknown.
type Owner = (JobTypeName, String);

/// The number of current problems for each set of labels.
#[derive(Debug, Default)]
pub(super) struct Series(BTreeMap<(Kind, Severity, Option<Owner>), usize>);

impl Series {
    /// The most severe problems of jobs get their own labels first.
    pub(super) fn of<'a>(problems: impl Iterator<Item = &'a Finding>) -> Self {
        let mut problems = Vec::from_iter(problems);
        problems.sort_by_key(|problem| problem.severity);
        let mut counts = BTreeMap::new();
        let mut owned = 0;
        for Finding { kind, severity, job_type, tenants, .. } in problems {
            let mut count = |owner| *counts.entry((*kind, *severity, owner)).or_default() += 1;
            let Some(name) = job_type else {
                count(None);
                continue;
            };
            let unknown = tenants.is_empty().then(String::new);
            for tenant in tenants.iter().cloned().chain(unknown) {
                owned += 1;
                if owned <= OWNED_MAX {
                    count(Some((name.clone(), tenant)));
                } else {
                    count(Some((crate::listing::type_name(OTHER, None), OTHER.to_owned())));
                }
            }
        }
        Self(counts)
    }

    /// Each kind has a series at its own severity and at each lower one, even without a problem.
    pub(super) fn expose(&self, out: &mut Exposition) {
        out.family("beegate_problems", beegate_metrics::Kind::Gauge, "Current problems, by kind.");
        let mut counts = self.0.clone();
        for kind in Kind::ALL {
            let Definition { severity: highest, .. } = kind.definition();
            for severity in Severity::ALL.into_iter().filter(|lower| *lower >= highest) {
                counts.entry((*kind, severity, None)).or_default();
            }
        }
        for ((kind, severity, owner), count) in &counts {
            let mut labels = vec![("kind", kind.definition().name), ("severity", severity.name())];
            if let Some((name, tenant)) = owner {
                labels.extend([("type", name.job_type.as_str()), ("tenant", tenant)]);
                if name.physical_tenant != DEFAULT_PHYSICAL_TENANT {
                    labels.push((PHYSICAL_TENANT, &name.physical_tenant));
                }
            }
            out.sample(&labels, count);
        }
    }
}
