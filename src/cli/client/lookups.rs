//! The filters and lookups that several commands share.

use std::collections::BTreeSet;
use std::sync::Once;
use std::time::{Duration, Instant};

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Request, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};

use super::gateway::{Client, NEEDS_8_8};
use crate::error::{CallError, optional};
use crate::output::warn;
use beegate_config::DevCluster;
use beegate_model::UtcTime;
use beegate_operations::{INSTANCES_MAX, ITEMS_MAX, Rest as _, if_served};
use beegate_rest_model::explanation::ExpressionResult;
use beegate_rest_model::items::{Instance, Items, PublishedMessage};
use beegate_rest_model::job_status::{JobTypeStatus, JobTypes};
use beegate_rest_model::tree::{SearchStatus, Tree, WaitKind};
use beegate_rest_model::{Key, WithRaw, object};

/// Maximum number of job types in one request for their status.
const TYPES_MAX: usize = 200;
/// How long a cluster's searches get to show what happened before the command began.
pub(crate) const EXPORT_DELAY: Duration = Duration::from_secs(5);
/// The pause between two lookups during that time.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The filter on `endTime` for jobs that are neither completed nor canceled. A list of states would
/// not do: each release has more, and refuses those that it does not know.
pub(crate) fn not_ended() -> Value {
    json!({"$exists": false})
}

/// The filter for user tasks that are neither completed nor canceled.
pub(crate) fn open_tasks() -> Value {
    json!({"$in": ["CREATING", "CREATED", "ASSIGNING", "UPDATING", "COMPLETING", "CANCELING"]})
}

/// The problem document of a gateway that has no searches.
#[derive(Deserialize)]
pub(crate) struct NoSearches {
    pub(crate) detail: String,
    pub(crate) dev_cluster: Option<DevCluster>,
}

/// How far the searches are behind.
enum Lag {
    Unknown,
    /// As an embedded broker states.
    AtLeast(Duration),
}

/// Why the searches are taken to show what happened before the command began.
#[derive(PartialEq, Eq)]
pub(crate) enum Export {
    /// An embedded broker has stated how far they are behind.
    Stated,
    /// They have had the time that a healthy cluster needs.
    Presumed,
}

impl Client {
    /// Tries a search, to learn whether the gateway states that it has none.
    pub(crate) async fn lacks_searches(&self) -> Result<Option<NoSearches>, CallError> {
        let url = format!("{}/v2/process-definitions/search", self.rest_url().await?);
        let mut request = Request::post(url).header(CONTENT_TYPE, "application/json");
        if let Some(authorization) = self.authorization().await? {
            request = request.header(AUTHORIZATION, authorization);
        }
        let response = self.http().await?.send(request, r#"{"page":{"limit":1}}"#).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(Some(NoSearches { detail: NEEDS_8_8.to_owned(), dev_cluster: None }));
        }
        let problem = serde_json::from_slice::<NoSearches>(response.body()).ok();
        let is_refused = response.status() == StatusCode::FORBIDDEN;
        Ok(problem.filter(|it| is_refused && it.detail.contains("secondary storage")))
    }

    /// Whether the searches may lack a command that was acknowledged.
    pub(crate) async fn searches_lag(&self) -> bool {
        self.lag().await.is_some()
    }

    /// A cluster's searches always may lag. Only the embedded broker lists messages, and it says
    /// whether it holds changes back.
    async fn lag(&self) -> Option<Lag> {
        let probe = self.first::<PublishedMessage>(json!({"messageKey": Key(0)})).await;
        match if_served(probe) {
            Ok(None) | Err(_) => Some(Lag::Unknown),
            Ok(Some(_)) => self.embedded_lag().await.map(Lag::AtLeast),
        }
    }

    /// The least lag of an embedded broker's searches, if it states that they are not current.
    pub(crate) async fn embedded_lag(&self) -> Option<Duration> {
        let status = self.get("searches/status").await;
        let status: SearchStatus = optional(status, "cannot check whether the searches lag")?;
        (!status.is_current).then(|| Duration::from_millis(status.lag_millis))
    }

    /// Adds to the 404 of a lookup that lag may be its cause, unless the searches are current.
    pub(crate) async fn mention_lag(&self, mut error: CallError) -> CallError {
        if let CallError::Status { status: StatusCode::NOT_FOUND, detail, .. } = &mut error
            && self.searches_lag().await
        {
            detail.push_str("\nsearches may lag, so if it is new, try again later");
        }
        error
    }

    /// Repeats a lookup while the lag of searches may be the reason why it lacks something.
    pub(crate) async fn after_export<T>(
        &self,
        lookup: impl AsyncFn() -> T,
        is_lacking: impl Fn(&T) -> bool,
    ) -> T {
        self.after_export_of(self.began, lookup, is_lacking).await
    }

    /// Like [`Self::after_export`], for what has happened up to a later moment.
    pub(crate) async fn after_export_of<T>(
        &self,
        moment: Instant,
        lookup: impl AsyncFn() -> T,
        is_lacking: impl Fn(&T) -> bool,
    ) -> T {
        let mut found = lookup().await;
        if is_lacking(&found) && self.searches_lag().await {
            while is_lacking(&found) && moment.elapsed() < EXPORT_DELAY {
                tokio::time::sleep(RETRY_DELAY).await;
                found = lookup().await;
            }
        }
        found
    }

    /// Gives a cluster's searches time to show what happened before the command began. That is for
    /// a search whose result does not reveal that it lacks something.
    pub(crate) async fn await_export(&self) -> Result<Export, CallError> {
        let stated = match self.lag().await {
            None => return Ok(Export::Stated),
            Some(Lag::Unknown) => None,
            Some(Lag::AtLeast(stated)) => Some(stated),
        };
        let delay = EXPORT_DELAY.max(stated.unwrap_or_default() + 2 * RETRY_DELAY);
        warn(format!("waiting {delay:?} for the searches to show the latest changes"));
        tokio::time::sleep(delay.saturating_sub(self.began.elapsed())).await;
        if stated.is_none() {
            return Ok(Export::Presumed);
        }
        let status: SearchStatus = self.get("searches/status").await?;
        // Without a lag, only the backlog of a pause keeps the searches behind.
        if status.is_paused || (status.lag_millis == 0 && !status.is_current) {
            let cause = "the searches are still behind; if exporting is paused, resume it first";
            return Err(CallError::Failed(cause.to_owned()));
        }
        Ok(Export::Stated)
    }

    /// Looks up an instance that may just have been started.
    pub(crate) async fn find_instance(&self, key: Key) -> Result<WithRaw<Instance>, CallError> {
        let is_unknown = |found: &Result<_, _>| found.as_ref().is_err_and(CallError::is_not_found);
        let lookup = async || {
            let found = self.get(&format!("process-instances/{key}")).await;
            if is_unknown(&found)
                && let Some(NoSearches { detail, .. }) = self.lacks_searches().await?
            {
                return Err(CallError::Failed(detail));
            }
            found
        };
        match self.after_export(lookup, is_unknown).await {
            Err(error) => Err(self.mention_lag(error).await),
            found => found,
        }
    }

    /// The filter on `processInstanceKey` for instances and those that they have called, at any depth.
    pub(crate) async fn with_called(
        &self,
        roots: impl IntoIterator<Item = Key>,
    ) -> Result<Value, CallError> {
        let mut keys = Vec::from_iter(roots);
        let Some(&key) = keys.first() else { return Ok(Value::Null) };
        let mut searched = 0;
        while searched < keys.len() {
            let end = keys.len().min(searched + INSTANCES_MAX);
            let filter = json!({"parentProcessInstanceKey": {"$in": keys[searched..end]}});
            searched = end;
            let called = self.search(filter, "-startDate", ITEMS_MAX + 1 - keys.len()).await?;
            keys.extend(called.items.iter().map(|item: &Instance| item.process_instance_key));
            if keys.len() > ITEMS_MAX {
                return Err(CallError::Failed(format!(
                    "{key} has called {ITEMS_MAX} instances or more"
                )));
            }
        }
        Ok(if keys.len() == 1 { json!(key) } else { json!({"$in": keys}) })
    }

    /// The time on the brokers' clock. The REST API has no other way to read it than an expression.
    pub(crate) async fn brokers_time(&self, tenant: Option<&str>) -> Result<UtcTime, CallError> {
        let request = object! {"expression": "=now()", "tenantId": tenant}.without_nulls();
        let ExpressionResult { result, .. } = self.post("expression/evaluation", request).await?;
        let now = result.read::<String>().ok().and_then(|now| UtcTime::parse(&now));
        now.ok_or_else(|| CallError::Failed(format!("the brokers' clock shows {result}")))
    }

    /// What the gateway knows about the workers and rules of job types. That only adds to other
    /// output, so a failure is a warning. It is given once, because `run` keeps asking.
    pub(crate) async fn job_statuses(&self, types: &[&str], tenant: &str) -> Vec<JobTypeStatus> {
        static WARNING: Once = Once::new();
        let job_types = types.iter().take(TYPES_MAX).map(ToString::to_string).collect();
        let request = JobTypes { job_types, tenant_id: Some(tenant.to_owned()) };
        match if_served(self.post("job-types/status", request).await) {
            Ok(response) => response.map_or_default(|Items { items }| items),
            Err(error) => {
                WARNING.call_once(|| warn(format!("cannot determine why jobs wait: {error}")));
                Vec::new()
            }
        }
    }

    /// The status of each job type of which a tree has a job that no worker has.
    pub(crate) async fn statuses_of(&self, tree: &Tree) -> Vec<JobTypeStatus> {
        let mut types = BTreeSet::new();
        for wait in tree.items.iter().flat_map(|node| &node.waits) {
            if let WaitKind::Job { job_type, locked_until: None, .. } = &wait.kind {
                types.insert(job_type.as_str());
            }
        }
        let Some(root) = tree.items.first().filter(|_| !types.is_empty()) else {
            return Vec::new();
        };
        self.job_statuses(&Vec::from_iter(types), &root.tenant_id).await
    }
}
