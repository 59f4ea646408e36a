//! Deployed processes and decisions: their lists, and the error for an id that none of them has.

use std::cmp::Reverse;
use std::process::ExitCode;

use clap::Args;
use http::StatusCode;
use serde_json::{Value, json};

use super::listing::{ListOptions, at_least_one, print_list};
use crate::client::{Client, GatewayOptions, TenantOption};
use crate::error::CallError;
use crate::features::did_you_mean;
use crate::output::warn;
use beegate_config::Loader;
use beegate_operations::{ITEMS_MAX, Rest as _};
use beegate_rest_model::items::{Definition, Found};
use beegate_rest_model::{WithRaw, object};

/// How many ids are compared with an unknown one.
const COMPARED_MAX: usize = 1000;

/// A kind of definition, with the names that the REST API has for it.
pub(crate) struct Kind {
    noun: &'static str,
    plural: &'static str,
    path: &'static str,
    id: &'static str,
    /// The column that says where it is defined.
    source: &'static str,
}

pub(crate) const PROCESSES: Kind = Kind {
    noun: "process",
    plural: "processes",
    path: "process-definitions/search",
    id: "processDefinitionId",
    source: "file",
};

pub(crate) const DECISIONS: Kind = Kind {
    noun: "decision",
    plural: "decisions",
    path: "decision-definitions/search",
    id: "decisionDefinitionId",
    source: "requirements",
};

/// Arguments of `beegate processes list` and `beegate decisions list`.
#[derive(Args, Debug)]
pub struct ListArguments {
    /// Includes older versions.
    #[arg(long)]
    all: bool,

    /// The maximum number to list, ordered by id.
    #[arg(long, value_name = "NUMBER", default_value_t = 50, value_parser = at_least_one())]
    limit: usize,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    gateway: GatewayOptions,
}

impl Kind {
    /// Prints the list.
    pub(crate) fn list(&self, arguments: &ListArguments, loader: &Loader) -> ExitCode {
        let ListArguments { all, limit, tenant, gateway } = arguments;
        let Self { noun, plural, source, .. } = self;
        let row = |item: &WithRaw<Definition>| {
            let Definition { id, name, version, key, .. } = &item.known;
            let version = if item.is_deleted() {
                format!("{version} (deleted)")
            } else {
                version.to_string()
            };
            object! {noun: id, "name": name, "version": version, "key": key, source: item.source}
        };
        gateway.run(loader, (), async |(), client| {
            Ok(print_list(client, &self.search(client, *all, tenant, *limit).await?, plural, row))
        })
    }

    /// Rewrites the error of a command for an id that is not deployed.
    pub(crate) async fn unknown_id(
        &self,
        client: &Client,
        error: CallError,
        id: &str,
        tenant: &TenantOption,
    ) -> CallError {
        if !error.is_not_found() {
            return error;
        }
        self.not_deployed(client, id, tenant, "").await.map_or(error, CallError::Failed)
    }

    /// Says so if a list is empty because its `--process` is not deployed.
    pub(crate) async fn explain_empty<T>(&self, client: &Client, list: &ListOptions, items: &[T]) {
        if let (Some(id), []) = (&list.process, items) {
            self.missing(client, id, &list.tenant).await.into_iter().for_each(warn);
        }
    }

    /// The message for an id that the searches lack. They leave out what the caller may not read.
    pub(crate) async fn missing(
        &self,
        client: &Client,
        id: &str,
        tenant: &TenantOption,
    ) -> Option<String> {
        self.not_deployed(client, id, tenant, ", or you may not read it").await
    }

    async fn not_deployed(
        &self,
        client: &Client,
        id: &str,
        tenant: &TenantOption,
        doubt: &str,
    ) -> Option<String> {
        let found = self.search(client, false, tenant, COMPARED_MAX).await.ok()?;
        let ids: Vec<String> = found.items.iter().map(|item| item.id.clone()).collect();
        if ids.iter().any(|known| known == id) || found.is_partial() {
            return None;
        }
        let Self { noun, plural, .. } = self;
        Some(format!(
            "no {noun} with the id {id} is deployed{doubt}{}\n`beegate {plural}` lists those that are",
            did_you_mean(id, &ids)
        ))
    }

    async fn search(
        &self,
        client: &Client,
        all_versions: bool,
        tenant: &TenantOption,
        limit: usize,
    ) -> Result<Found<WithRaw<Definition>>, CallError> {
        let search = async |mut filter: Value, limit| {
            filter["tenantId"] = json!(tenant.named());
            client.search_at::<WithRaw<Definition>>(self.path, filter, self.id, limit).await
        };
        if all_versions {
            return search(json!({}), limit).await;
        }
        let mut found = match search(json!({"isLatestVersion": true}), limit).await {
            // Decisions have that filter from 8.9 on.
            Err(CallError::Status { status: StatusCode::BAD_REQUEST, .. }) => {
                return Ok(newest_versions(search(json!({}), ITEMS_MAX).await?.items, limit));
            }
            found => found?,
        };
        // For this filter, Elasticsearch reports the size of the page as the total.
        if found.items.len() == limit && !found.is_partial() {
            let longer = search(json!({"isLatestVersion": true}), limit.saturating_add(1)).await?;
            found.is_capped = longer.items.len() > limit;
        }
        // A deleted version yields to an older one that can be started.
        if found.items.iter().any(|item| item.is_deleted()) {
            let active = search(json!({"isLatestVersion": true, "state": "ACTIVE"}), limit).await?;
            for older in active.items {
                let wanted = identity(&older);
                let mut deleted = found.items.iter_mut().filter(|item| item.is_deleted());
                if let Some(item) = deleted.find(|item| identity(item) == wanted) {
                    *item = older;
                }
            }
        }
        Ok(found)
    }
}

/// What the versions of a definition have in common.
fn identity(item: &WithRaw<Definition>) -> (String, String) {
    (item.id.clone(), item.json["tenantId"].to_string())
}

/// Keeps the newest version of each id in each tenant.
fn newest_versions(
    mut items: Vec<WithRaw<Definition>>,
    limit: usize,
) -> Found<WithRaw<Definition>> {
    items.sort_by_cached_key(|item| (identity(item), Reverse(item.version)));
    items.dedup_by_key(|item| identity(item));
    let mut found = Found::complete(items);
    found.items.truncate(limit);
    found
}
