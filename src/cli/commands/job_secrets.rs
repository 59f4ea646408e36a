//! Keeps the values of secrets out of printed jobs.
//!
//! A broker resolves secrets only in the copy for the worker, and does not mark them. The stored
//! variables of the job's element still have the references.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::client::{Client, NoSearches};
use crate::error::{CallError, optional};
use crate::output::warn;
use beegate_model::Release;
use beegate_operations::Rest as _;
use beegate_proto::gateway::{ActivatedJob, TopologyRequest};
use beegate_rest_model::items::{Job, Variable};
use beegate_rest_model::{Json, Key, Object};

const REFERENCE: &str = "camunda.secrets.";
/// How long a cluster's searches get to catch up with all the jobs.
const EXPORT_DELAY: Duration = Duration::from_secs(3);
/// Under a quota, searches for each single job would outlast the jobs' locks.
const JOBS_PER_SEARCH: usize = 500;

/// The JSON of local variables, by their scope and name.
type Stored = BTreeMap<(Key, String), String>;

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
    let deadline = Instant::now() + EXPORT_DELAY;
    let mut can_search = true;
    let has_text = |job: &&mut ActivatedJob| variables_of(job).0.values().any(contains_text);
    let mut jobs = Vec::from_iter(jobs.iter_mut().filter(has_text));
    for batch in jobs.chunks_mut(JOBS_PER_SEARCH) {
        let mut stored = None;
        if can_search {
            let found = stored_variables(batch, deadline, client).await;
            stored = optional(found, "cannot search for variables").flatten();
            can_search = stored.is_some();
        }
        for job in batch {
            hide_in(job, stored.as_ref());
        }
    }
    if !can_search {
        warn("text is masked, as it could not be checked for secrets; --show-secrets prints it");
    }
}

fn hide_in(job: &mut ActivatedJob, stored: Option<&Stored>) {
    let mut variables = variables_of(job);
    let scope = Key(job.element_instance_key);
    for (name, value) in variables.0.iter_mut().filter(|(_, value)| contains_text(value)) {
        match stored.map(|stored| stored.get(&(scope, name.clone()))) {
            Some(Some(local)) if local.contains(REFERENCE) => *value = Json::from_text(local),
            Some(_) => {}
            None => *value = Json::of("******"),
        }
    }
    job.variables = Json::of(&variables).to_string();
}

fn variables_of(job: &ActivatedJob) -> Object {
    Json::from_text(&job.variables).read().unwrap_or_default()
}

fn contains_text(value: &Json) -> bool {
    value.to_string().contains('"')
}

/// The local variables of the jobs' elements. They are complete once the search has the jobs.
async fn stored_variables(
    jobs: &[&mut ActivatedJob],
    deadline: Instant,
    client: &Client,
) -> Result<Option<Stored>, CallError> {
    let keys = BTreeSet::from_iter(jobs.iter().map(|job| Key(job.key)));
    while client.all::<Job>(json!({"jobKey": {"$in": keys}})).await?.len() < keys.len() {
        if Instant::now() >= deadline {
            return Ok(None);
        }
        sleep(EXPORT_DELAY / 10).await;
    }
    let scopes = BTreeSet::from_iter(jobs.iter().map(|job| Key(job.element_instance_key)));
    let variables = client.all::<Variable>(json!({"scopeKey": {"$in": scopes}})).await?;
    let entry = |Variable { name, value, scope_key, .. }| ((scope_key, name), value);
    Ok(Some(client.untruncated(variables).await?.into_iter().map(entry).collect()))
}
