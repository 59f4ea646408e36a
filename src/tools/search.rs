//! The searches of the REST API, and what the commands that list their results share.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions, TenantOption};
use super::error::CallError;
use super::output::{field_table, print, print_json, warn};

/// Items per request.
const PAGE: usize = 100;

/// The filter on `endTime` for jobs that are neither completed nor canceled. A list of states would
/// not do: each release has more, and refuses those that it does not know.
pub(super) fn not_ended() -> Value {
    json!({"$exists": false})
}

/// The filter for user tasks that are neither completed nor canceled.
pub(super) fn open_tasks() -> Value {
    json!({"$in": ["CREATING", "CREATED", "ASSIGNING", "UPDATING", "COMPLETING", "CANCELING"]})
}

/// The result of a search.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) items: Vec<Value>,
    /// The number of matches, which may exceed the items.
    pub(super) total: u64,
    /// The cursor after the last item.
    pub(super) end: Option<Value>,
}

/// A search request.
pub(super) struct Search<'a> {
    /// The path below `/v2`, such as `jobs/search`.
    pub(super) path: &'a str,
    /// Fields that are null are left out.
    pub(super) filter: Value,
    /// The field to sort by; descending with a leading `-`.
    pub(super) sort: &'a str,
    pub(super) limit: usize,
}

impl Search<'_> {
    /// Fetches pages up to the limit.
    pub(super) async fn send(self, client: &Client) -> Result<Found, CallError> {
        self.send_after(client, None).await
    }

    /// Continues after the end of an earlier result.
    pub(super) async fn send_after(
        mut self,
        client: &Client,
        cursor: Option<Value>,
    ) -> Result<Found, CallError> {
        if let Some(fields) = self.filter.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        let sort = match self.sort.strip_prefix('-') {
            Some(field) => json!([{"field": field, "order": "DESC"}]),
            None => json!([{"field": self.sort, "order": "ASC"}]),
        };
        let mut found = Found { end: cursor, ..Found::default() };
        while found.items.len() < self.limit {
            let limit = PAGE.min(self.limit - found.items.len());
            let mut query = json!({"filter": self.filter, "sort": sort, "page": {"limit": limit}});
            if let Some(after) = &found.end {
                query["page"]["after"] = after.clone();
            }
            let response = client.post(&format!("/v2/{}", self.path), &query).await?;
            let items = response["items"].as_array();
            let items = items.ok_or(CallError::Failed("a search returned no `items`".into()))?;
            found.items.extend_from_slice(items);
            found.total = response["page"]["totalItems"].as_u64().unwrap_or_default();
            let end = &response["page"]["endCursor"];
            if !end.is_null() {
                found.end = Some(end.clone());
            }
            if items.len() < limit || end.is_null() {
                break;
            }
        }
        Ok(found)
    }
}

impl Found {
    /// Says so if the limit has cut off results.
    pub(super) fn report_omitted(&self, what: &str, advice: &str) {
        if self.total > self.items.len() as u64 {
            warn(format!("showing {} of {} {what}{advice}", self.items.len(), self.total));
        }
    }

    /// Prints a JSON array or a table. A column is a header and a field.
    pub(super) fn print<const N: usize>(
        &self,
        client: &Client,
        what: &str,
        columns: [(&str, &str); N],
    ) -> ExitCode {
        let mut out = String::new();
        field_table(&mut out, columns, &self.items);
        match out.trim_start_matches('\n') {
            _ if client.json => print_json(&self.items),
            "" => print(format!("there are no {what}")),
            table => print(table),
        }
        self.report_omitted(what, "; --limit shows more");
        ExitCode::SUCCESS
    }
}

/// The options of every list.
#[derive(Args, Debug)]
pub(super) struct ListOptions {
    /// Only those of this process id.
    #[arg(long, value_name = "ID")]
    pub(super) process: Option<String>,

    /// The maximum number to list, newest first.
    #[arg(long, value_name = "NUMBER", default_value_t = 50, value_parser = at_least_one())]
    pub(super) limit: usize,

    #[command(flatten)]
    pub(super) tenant: TenantOption,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

fn at_least_one() -> clap::builder::RangedU64ValueParser<usize> {
    clap::builder::RangedU64ValueParser::new().range(1..)
}

/// A command whose only action is `list`, which may be omitted.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Listing<T: Args> {
    #[command(subcommand)]
    action: Option<ListAction<T>>,

    #[command(flatten)]
    list: T,
}

#[derive(Debug, Subcommand)]
enum ListAction<T: Args> {
    /// Lists them; the default.
    #[command(visible_alias = "ls")]
    List(T),
}

impl<T: Args> Listing<T> {
    pub(super) fn arguments(&self) -> &T {
        self.action.as_ref().map_or(&self.list, |ListAction::List(arguments)| arguments)
    }
}
