//! What the commands that list the results of a search share.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde::Serialize;

use crate::client::{Client, GatewayOptions, TenantOption};
use crate::output::{print_result, table, warn};
use beegate_model::DEFAULT_TENANT;
use beegate_rest_model::items::Found;
use beegate_rest_model::{Json, Object};

/// Says so if a limit has cut off results.
pub(crate) fn report_omitted<T>(found: &Found<T>, what: &str) {
    if found.is_partial() {
        warn(format!("showing {} of {} {what}", found.items.len(), found.total()));
    }
}

/// Prints a JSON array or a table. The table names the tenants, unless all are the default one.
pub(crate) fn print_list<T: Serialize>(
    client: &Client,
    found: &Found<T>,
    what: &str,
    row: impl Fn(&T) -> Object,
) -> ExitCode {
    let mut rows = Vec::from_iter(found.items.iter().map(row));
    let tenants = Vec::from_iter(found.items.iter().map(tenant_of));
    if tenants.iter().flatten().any(|tenant| tenant != DEFAULT_TENANT) {
        for (row, tenant) in rows.iter_mut().zip(&tenants) {
            row.0.shift_insert(1, "tenant".to_owned(), Json::of(tenant));
        }
    }
    let table = table(rows);
    let none = format!("there are no {what}");
    print_result(client.json, &found.items, table.strip_prefix('\n').unwrap_or(&none));
    report_omitted(found, &format!("{what}; --limit shows more"));
    ExitCode::SUCCESS
}

fn tenant_of(item: &impl Serialize) -> Option<String> {
    Json::of(item).read::<Object>().ok()?.member("tenantId")
}

/// The options of every list.
#[derive(Args, Debug)]
pub(crate) struct ListOptions {
    /// Only those of this process id.
    #[arg(long, value_name = "ID")]
    pub(crate) process: Option<String>,

    /// The maximum number to list [default: 50].
    #[arg(long, value_name = "NUMBER", value_parser = at_least_one())]
    pub(crate) limit: Option<usize>,

    #[command(flatten)]
    pub(crate) tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

impl ListOptions {
    pub(crate) fn limit(&self) -> usize {
        self.limit.unwrap_or(50)
    }
}

pub(crate) fn at_least_one() -> clap::builder::RangedU64ValueParser<usize> {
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
    pub(crate) const fn arguments(&self) -> &T {
        match &self.action {
            Some(ListAction::List(arguments)) => arguments,
            _ => &self.list,
        }
    }

    /// The action, unless it is `list`.
    pub(crate) const fn action(&self) -> Option<&A> {
        match &self.action {
            Some(ListAction::Other(action)) => Some(action),
            _ => None,
        }
    }
}
