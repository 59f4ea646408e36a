//! The arguments that name process instances: by key, by business id or by process.

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args};
use http::StatusCode;
use serde_json::{Value, json};

use crate::client::{Client, TenantOption, not_ended};
use crate::error::{CallError, optional};
use crate::output::{printable, table};
use beegate_operations::{Failure as _, Rest as _};
use beegate_rest_model::items::{Found, Instance};
use beegate_rest_model::{Key, Object, object};

/// Maximum number of matches that are listed.
const LISTED_MAX: usize = 20;
pub(super) const TENANT_HELP: &str =
    "The tenant of the business id [default: $CAMUNDA_DEFAULT_TENANT_ID]";
const SELECTION_TENANT_HELP: &str =
    "The tenant of the process or the business id [default: $CAMUNDA_DEFAULT_TENANT_ID]";

/// The root instances that a business id can name. Called instances inherit their caller's id.
///
/// Tenants may use the same business id, so a command that changes something stays in one tenant.
/// Any other does only if a tenant is named.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Among {
    All,
    /// Those that have not ended.
    Active,
    /// For a command that starts another instance.
    AllOfTenant,
    /// For a command that changes its instance.
    ActiveOfTenant,
}

/// The instance of a command.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("instance").args(["key", "business_id"]).required(true))]
#[command(mut_arg("tenant", |tenant| tenant.help(TENANT_HELP).conflicts_with("key")))]
pub(crate) struct OneInstance {
    /// The key of the process instance.
    key: Option<Key>,

    /// The business id of the process instance, instead of its key.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    business_id: Option<String>,

    #[command(flatten)]
    tenant: TenantOption,
}

impl OneInstance {
    pub(crate) async fn key(&self, among: Among, client: &Client) -> Result<Key, CallError> {
        match self.key {
            Some(key) => Ok(key),
            None => {
                let id = self.business_id.as_deref().unwrap_or_default();
                find(id, among, &self.tenant, client).await
            }
        }
    }
}

/// The instances that a command changes.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("instances").args(["keys", "business_id", "process"]).required(true))]
#[command(mut_arg("tenant", |tenant| tenant.help(SELECTION_TENANT_HELP).conflicts_with("keys")))]
pub(crate) struct SomeInstances {
    /// The keys of the process instances.
    #[arg(value_name = "KEY")]
    keys: Vec<Key>,

    /// The business id of one process instance, instead of keys.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    business_id: Option<String>,

    /// Selects the instances of this process id instead, and asks before it changes them.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(super) process: Option<String>,

    #[command(flatten)]
    pub(super) tenant: TenantOption,

    /// Changes the instances of --process without asking.
    #[arg(long)]
    pub(super) yes: bool,
}

impl SomeInstances {
    /// The instances that are named. With `--process`, there are none.
    pub(crate) async fn keys(&self, client: &Client) -> Result<Vec<Key>, CallError> {
        match &self.business_id {
            Some(id) => Ok(vec![find(id, Among::ActiveOfTenant, &self.tenant, client).await?]),
            None => Ok(self.keys.clone()),
        }
    }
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
        tenant: &TenantOption,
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
    tenant: &TenantOption,
    client: &Client,
) -> Result<Key, CallError> {
    let is_active = matches!(among, Among::Active | Among::ActiveOfTenant);
    let tenant = match among {
        Among::All | Among::Active => tenant.named(),
        Among::AllOfTenant | Among::ActiveOfTenant => Some(tenant.or_default()),
    };
    let filter = json!({
        "businessId": id,
        "parentProcessInstanceKey": {"$exists": false},
        "endDate": is_active.then(not_ended),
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
    let what = if is_active { "active instance" } else { "instance" };
    let shown = printable(id);
    match &found.items[..] {
        // Some databases compare without regard to case.
        [only] if only.business_id.as_deref() == Some(id) => Ok(only.process_instance_key),
        [] | [_] => {
            let advice = advise_tenant(id, filter, client).await.unwrap_or_default();
            Err(CallError::Failed(format!("no {what} has the business id {shown}{advice}")))
        }
        several => Err(CallError::Ambiguous(format!(
            "{} {what}s have the business id {shown}; name one by its key{}",
            found.total(),
            table(several.iter().map(row))
        ))),
    }
}

/// The end of the error for a filter without a match, if only its tenant has prevented one.
async fn advise_tenant(id: &str, mut filter: Value, client: &Client) -> Option<String> {
    let Value::String(tenant) = filter["tenantId"].take() else { return None };
    let found = client.search::<Instance>(filter, "-startDate", LISTED_MAX).await;
    let mut found = optional(found, "cannot search the other tenants")?.items.into_iter();
    let other = found.find(|it| it.business_id.as_deref() == Some(id) && it.tenant_id != tenant)?;
    let other = other.tenant_id;
    Some(printable(&format!(
        " in the tenant {tenant}; for that of {other}, pass --tenant '{other}'"
    )))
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
