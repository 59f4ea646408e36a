//! The searches of the REST API, and what the commands that list their results share.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use http::StatusCode;
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions, TenantOption};
use super::error::CallError;
use super::output::{field, field_table, list, print, print_json, warn};

/// Items per request.
const PAGE: usize = 100;
/// The maximum number of called instances in a filter.
const CALLED_MAX: usize = 500;

/// The filter on `endTime` for jobs that are neither completed nor canceled. A list of states would
/// not do: each release has more, and refuses those that it does not know.
pub(super) fn not_ended() -> Value {
    json!({"$exists": false})
}

/// The filter for user tasks that are neither completed nor canceled.
pub(super) fn open_tasks() -> Value {
    json!({"$in": ["CREATING", "CREATED", "ASSIGNING", "UPDATING", "COMPLETING", "CANCELING"]})
}

/// A key of a REST response, which a gateway writes as a string or as a number.
pub(super) fn key(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

/// The result of a call that only the embedded broker serves; `None` in front of a cluster.
pub(super) fn if_served<T>(result: Result<T, CallError>) -> Result<Option<T>, CallError> {
    const UNKNOWN_PATH: [StatusCode; 3] =
        [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED, StatusCode::NOT_IMPLEMENTED];
    match result {
        Err(CallError::Status { status, .. }) if UNKNOWN_PATH.contains(&status) => Ok(None),
        result => result.map(Some),
    }
}

/// The filter on `processInstanceKey` for an instance and those that it has called, at any depth.
pub(super) async fn with_called(client: &Client, key: Option<i64>) -> Result<Value, CallError> {
    let Some(key) = key else { return Ok(Value::Null) };
    let (mut keys, mut searched) = (vec![key.to_string()], 0);
    while searched < keys.len() && keys.len() <= CALLED_MAX {
        let filter = json!({"parentProcessInstanceKey": {"$in": keys[searched..]}});
        searched = keys.len();
        let (path, limit) = ("process-instances/search", CALLED_MAX + 1 - keys.len());
        let called = Search { path, filter, sort: "-startDate", limit }.send(client).await?;
        keys.extend(called.items.iter().map(|item| field(item, "processInstanceKey")));
    }
    if keys.len() > CALLED_MAX {
        warn(format!("only {CALLED_MAX} of the instances that {key} has called are searched"));
    }
    Ok(if keys.len() == 1 { json!(keys[0]) } else { json!({"$in": keys}) })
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
#[derive(Clone)]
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
        let mut found = Found::default();
        let instances = list(&self.filter["processInstanceKey"]["$in"]);
        match self.clone().send_after(client, None).await {
            // Some searches of 8.8 take only a single key.
            Err(CallError::Status { status: StatusCode::BAD_REQUEST, .. })
                if !instances.is_empty() => {}
            result => return result,
        }
        for instance in instances {
            let mut search = self.clone();
            search.filter["processInstanceKey"] = instance.clone();
            let part = search.send_after(client, None).await?;
            found.total += part.total;
            found.items.extend(part.items);
        }
        found.items.truncate(self.limit);
        Ok(found)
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

    /// The maximum number to list.
    #[arg(long, value_name = "NUMBER", default_value_t = 50, value_parser = at_least_one())]
    pub(super) limit: usize,

    #[command(flatten)]
    pub(super) tenant: TenantOption,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

pub(super) fn at_least_one() -> clap::builder::RangedU64ValueParser<usize> {
    clap::builder::RangedU64ValueParser::new().range(1..)
}

/// A command whose action is `list`, which may be omitted, or one of `A`.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Listing<T: Args, A: Subcommand = NoAction> {
    #[command(subcommand)]
    action: Option<ListAction<T, A>>,

    #[command(flatten)]
    list: T,
}

#[derive(Debug, Subcommand)]
enum ListAction<T: Args, A: Subcommand> {
    /// Lists them; the default.
    #[command(visible_alias = "ls")]
    List(T),
    #[command(flatten)]
    Other(A),
}

/// The other actions of a command that only lists.
#[derive(Debug, Subcommand)]
pub enum NoAction {}

impl<T: Args, A: Subcommand> Listing<T, A> {
    /// The arguments of `list`.
    pub(super) const fn arguments(&self) -> &T {
        match &self.action {
            Some(ListAction::List(arguments)) => arguments,
            _ => &self.list,
        }
    }

    /// The action, unless it is `list`.
    pub(super) const fn action(&self) -> Option<&A> {
        match &self.action {
            Some(ListAction::Other(action)) => Some(action),
            _ => None,
        }
    }
}
