//! Which polls share the responses of brokers, and which may take each other's jobs.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use crate::jobs::tenants;
use beegate_jobs::long_poll::QueueKey;
use beegate_model::ActivateJobs;

/// A poll's queue, and its [`params`](beegate_jobs::long_poll::NewPoll::params).
///
/// An empty response counts for all polls of a queue. So whatever can make a broker skip a job must
/// be part of the queue's key, or one poll would hide that job from another.
pub(super) fn keys(request: &ActivateJobs, is_client: bool) -> (QueueKey, u64) {
    // There is no `..`, so that a new field does not compile until it is in one of these groups.
    let ActivateJobs {
        // These decide which jobs a broker activates.
        job_type,
        tenant_ids,
        authorization,
        requirement,
        extra_properties,
        // These only shape the jobs that it activates.
        worker,
        timeout_ms,
        fetch_variables,
        // These concern only the poll itself.
        frontend: _,
        max_jobs: _,
        request_timeout_ms: _,
    } = request;
    let tenants = tenants::effective(tenant_ids, extra_properties, authorization);
    // Streams have their own queues, so that they take nothing of `limits.polls_per_job_type`.
    let caller = (authorization, requirement, extra_properties, is_client);
    let params =
        BuildHasherDefault::<DefaultHasher>::new().hash_one((worker, timeout_ms, fetch_variables));
    (QueueKey::new(job_type, &tenants).for_caller(&caller), params)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use beegate_model::{Frontend, Subject};
    use beegate_wire::record::AuthInfo;

    fn keys_after(change: fn(&mut ActivateJobs)) -> (QueueKey, u64) {
        let mut request = ActivateJobs {
            frontend: Frontend::Grpc,
            job_type: "t".to_owned(),
            worker: "w".to_owned(),
            timeout_ms: 1_000,
            max_jobs: 1,
            extra_properties: Vec::new(),
            fetch_variables: Vec::new(),
            tenant_ids: vec!["a".to_owned()],
            request_timeout_ms: 0,
            authorization: AuthInfo::of(&Subject::user("demo"), &["a"]),
            requirement: None,
        };
        change(&mut request);
        keys(&request, true)
    }

    #[test]
    fn polls_that_may_see_different_jobs_have_different_queues() {
        let changes: [fn(&mut ActivateJobs); 5] = [
            |poll| poll.job_type.push('2'),
            |poll| poll.tenant_ids.push("b".to_owned()),
            |poll| poll.authorization = AuthInfo::of(&Subject::user("other"), &["a"]),
            |poll| poll.extra_properties.push(("withLease", Bytes::from_static(&[0xc3]))),
            |poll| poll.extra_properties.push(("ofALaterRelease", Bytes::from_static(&[1]))),
        ];
        for (index, change) in changes.into_iter().enumerate() {
            assert_ne!(keys_after(change).0, keys_after(|_| ()).0, "change {index}");
        }
    }

    #[test]
    fn different_workers_share_a_queue_but_not_their_jobs() {
        let (queue, params) = keys_after(|_| ());
        let changes: [fn(&mut ActivateJobs); 3] = [
            |poll| poll.worker.push('2'),
            |poll| poll.timeout_ms += 1,
            |poll| poll.fetch_variables.push("x".to_owned()),
        ];
        for (other_queue, other_params) in changes.map(keys_after) {
            assert!(other_queue == queue && other_params != params);
        }
        assert_eq!(keys_after(|poll| poll.max_jobs += 1), (queue, params));
    }
}
