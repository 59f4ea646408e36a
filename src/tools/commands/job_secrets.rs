//! Keeps the values of secrets out of printed jobs.
//!
//! A broker resolves secrets only in the copy for the worker, and does not mark them. The stored
//! variables of the job's element still have the references.

use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::client::{Client, NoSearches};
use crate::error::{CallError, optional};
use crate::output::warn;
use beegate_model::Release;
use beegate_operations::Rest as _;
use beegate_proto::gateway::{ActivatedJob, TopologyRequest};
use beegate_rest_model::items::Job;
use beegate_rest_model::{Json, Key, Object};

const REFERENCE: &str = "camunda.secrets.";
/// How long a cluster's searches get to catch up with all the jobs.
const EXPORT_DELAY: Duration = Duration::from_secs(3);

/// Puts the references back. If they cannot be looked up, every variable with a string is masked.
pub(super) async fn hide(jobs: &mut [ActivatedJob], client: &Client) {
    let topology =
        async { client.call(client.gateway().await?.topology(TopologyRequest {})).await };
    let brokers = topology.await.into_iter().flat_map(|topology| topology.brokers);
    let newest = brokers.map(|broker| Release::of(&broker.version)).max();
    if newest.is_some_and(|release| release < Release::V8_10) {
        return;
    }
    // If this fails, the search below reports why.
    if let Ok(Some(NoSearches { dev_cluster: Some(cluster), .. })) = client.lacks_searches().await
        && !cluster.has_secrets
    {
        return;
    }
    let (deadline, mut can_search) = (Instant::now() + EXPORT_DELAY, true);
    for job in jobs {
        let mut variables: Object = Json::from_text(&job.variables).read().unwrap_or_default();
        let mut texts = Vec::from_iter(&mut variables.0);
        texts.retain(|(_, value)| value.to_string().contains('"'));
        let mut stored = None;
        if can_search && !texts.is_empty() {
            let found = stored_variables(job, deadline, client).await;
            stored = optional(found, "cannot search for variables").flatten();
            can_search = stored.is_some();
        }
        for (name, value) in texts {
            match stored.as_ref().map(|stored| stored.0.get(name)) {
                Some(Some(local)) if local.to_string().contains(REFERENCE) => {
                    *value = local.clone()
                }
                Some(_) => {}
                None => *value = Json::of("******"),
            }
        }
        job.variables = Json::of(&variables).to_string();
    }
    if !can_search {
        warn("text is masked, as it could not be checked for secrets; --show-secrets prints it");
    }
}

/// The local variables of a job's element. They are complete once the search has the job.
async fn stored_variables(
    job: &ActivatedJob,
    deadline: Instant,
    client: &Client,
) -> Result<Option<Object>, CallError> {
    while client.first::<Job>(json!({"jobKey": Key(job.key)})).await?.is_none() {
        if Instant::now() >= deadline {
            return Ok(None);
        }
        sleep(EXPORT_DELAY / 10).await;
    }
    client.variables(Key(job.element_instance_key)).await.map(Some)
}
