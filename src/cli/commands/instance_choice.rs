//! The arguments that name a process instance, by its key or by its business id.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use http::StatusCode;
use serde_json::json;

use crate::client::{Client, TenantOption, not_ended};
use crate::error::CallError;
use crate::output::{printable, table};
use beegate_operations::{Failure as _, Rest as _};
use beegate_rest_model::items::{Found, Instance};
use beegate_rest_model::{Key, Object, object};

/// Maximum number of matches that are listed.
const LISTED_MAX: usize = 20;

/// The root instances that a business id can name. Called instances inherit their caller's id.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Among {
    All,
    /// Those that have not ended, because the command changes its instance.
    Active,
}

/// The instance of a command.
#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct OneInstance {
    /// The key of the process instance.
    key: Option<Key>,

    /// The business id of the process instance, instead of its key.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    business_id: Option<String>,
}

impl OneInstance {
    pub(crate) async fn key(&self, among: Among, client: &Client) -> Result<Key, CallError> {
        match self.key {
            Some(key) => Ok(key),
            None => {
                let id = self.business_id.as_deref().unwrap_or_default();
                find(id, among, default_tenant(), client).await
            }
        }
    }
}

/// The instances that a command changes.
#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct SomeInstances {
    /// The keys of the process instances.
    #[arg(value_name = "KEY")]
    keys: Vec<Key>,

    /// The business id of one process instance, instead of keys.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    business_id: Option<String>,
}

impl SomeInstances {
    pub(crate) async fn keys(&self, client: &Client) -> Result<Vec<Key>, CallError> {
        match &self.business_id {
            Some(id) => Ok(vec![find(id, Among::Active, default_tenant(), client).await?]),
            None => Ok(self.keys.clone()),
        }
    }
}

/// The tenant of the environment. Another tenant may use the same business id.
pub(super) fn default_tenant() -> Option<String> {
    TenantOption::default().named()
}

/// The instance to which a command may be limited.
#[derive(Args, Debug)]
#[group(multiple = false)]
pub(crate) struct InstanceFilter {
    /// Only those of this process instance and of the instances that it has called.
    #[arg(long, value_name = "KEY")]
    instance: Option<Key>,

    /// Like --instance, for the instance with this business id.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    business_id: Option<String>,
}

impl InstanceFilter {
    /// The key or business id that was given.
    pub(crate) fn name(&self) -> Option<String> {
        self.instance.map(|key| key.to_string()).or(self.business_id.as_deref().map(printable))
    }

    pub(crate) async fn key(
        &self,
        among: Among,
        tenant: Option<String>,
        client: &Client,
    ) -> Result<Option<Key>, CallError> {
        match &self.business_id {
            Some(id) => find(id, among, tenant, client).await.map(Some),
            None => Ok(self.instance),
        }
    }
}

/// The key of the only root instance with this business id.
pub(super) async fn find(
    id: &str,
    among: Among,
    tenant: Option<String>,
    client: &Client,
) -> Result<Key, CallError> {
    let filter = json!({
        "businessId": id,
        "parentProcessInstanceKey": {"$exists": false},
        "endDate": (among == Among::Active).then(not_ended),
        "tenantId": tenant,
    });
    let search = async || client.search::<Instance>(filter.clone(), "-startDate", LISTED_MAX).await;
    let is_empty = |found: &Result<Found<_>, _>| found.as_ref().is_ok_and(|it| it.items.is_empty());
    let found = match client.after_export(search, is_empty).await {
        Err(error) if error.has_status(StatusCode::BAD_REQUEST) => {
            let message = format!("--business-id needs Camunda 8.9 or later\n{error}");
            return Err(CallError::Failed(message));
        }
        found => found?,
    };
    let what = if among == Among::Active { "active instance" } else { "instance" };
    let shown = printable(id);
    match &found.items[..] {
        // Some databases compare without regard to case.
        [only] if only.business_id.as_deref() == Some(id) => Ok(only.process_instance_key),
        [] | [_] => Err(CallError::Failed(format!("no {what} has the business id {shown}"))),
        several => Err(CallError::Ambiguous(format!(
            "{} {what}s have the business id {shown}; name one by its key{}",
            found.total(),
            table(several.iter().map(row))
        ))),
    }
}

fn row(instance: &Instance) -> Object {
    object! {
        "instance": instance.process_instance_key,
        "process": instance.process_definition_id,
        "tenant": instance.tenant_id,
        "state": instance.state,
        "started": instance.start_date,
    }
}
