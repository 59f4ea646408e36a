//! The registered job streams. They are not part of the state, because they end with their
//! connections.

use std::collections::BTreeMap;

use crate::api::JobStream;
use crate::api::access::UPDATE_INSTANCE;
use crate::state::Definition;

/// Registered streams by job type.
#[derive(Debug, Default)]
pub struct Streams {
    by_type: BTreeMap<String, (Vec<JobStream>, usize)>,
}

impl Streams {
    /// Replaces all streams.
    pub fn replace(&mut self, streams: Vec<JobStream>) {
        self.by_type.clear();
        for stream in streams {
            self.by_type.entry(stream.job_type.clone()).or_default().0.push(stream);
        }
    }

    /// Picks the next stream for a job of this type and process, round robin.
    pub fn next(
        &mut self,
        job_type: &str,
        process: &Definition,
        needs_lease: bool,
    ) -> Option<&JobStream> {
        let (streams, cursor) = self.by_type.get_mut(job_type)?;
        let count = streams.len();
        let start = *cursor;
        let takes =
            |stream: &JobStream| accepts(stream, process) && (stream.with_lease || !needs_lease);
        let chosen = (0..count)
            .map(|offset| (start + offset) % count)
            .find(|index| streams.get(*index).is_some_and(takes))?;
        *cursor = (chosen + 1) % count;
        streams.get(chosen)
    }
}

fn accepts(stream: &JobStream, process: &Definition) -> bool {
    let tenant = &*process.tenant;
    let is_requested = match stream.tenants.is_empty() {
        true => tenant == beegate_model::DEFAULT_TENANT,
        false => stream.tenants.iter().any(|listed| listed == tenant),
    };
    is_requested
        && stream.access.tenants.contains(tenant)
        && stream.access.allows(UPDATE_INSTANCE, process.process_id())
}
