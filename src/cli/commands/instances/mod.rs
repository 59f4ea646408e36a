//! `beegate instances`: its actions, of which this file has `test-case`.

mod changes;
mod late_searches;
mod list;
mod migrate;
mod modify;
mod rerun;
mod selection;
mod state;
mod version_plan;
mod versions;

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::describe;
use super::instance_choice::{Among, OneInstance};
use super::listing::Listing;
use crate::client::{Client, GatewayOptions};
use crate::error::CallError;
use crate::output::print_json;

use beegate_config::Loader;
use beegate_operations::{Rest as _, if_served};
use beegate_rest_model::Json;

/// Arguments of `beegate instances`.
pub type InstancesArguments = Listing<list::ListArguments, Action>;

#[derive(Debug, Subcommand)]
pub enum Action {
    /// Shows an instance and those that it has called: elements, waits, incidents and variables.
    #[command(visible_alias = "get")]
    Describe(InstanceArguments),
    /// Sets variables of an instance or of one of its elements.
    Set(modify::SetArguments),
    /// Terminates an active element and continues at another, or adds a token.
    Move(modify::MoveArguments),
    /// Runs the newest version with the variables that an instance was started with, and leaves that as it is.
    ///
    /// A cluster does not record them. There, pass each with --variables, and null to leave out one
    /// that was set later.
    Rerun(rerun::RerunArguments),
    /// Moves instances to the newest version of their process, mapping elements by id.
    ///
    /// With --process, it first prints a plan for the active instances of the older versions. If an
    /// occupied element has no target, nothing moves.
    Migrate(migrate::MigrateArguments),
    /// Prints a completed instance as a JSON test case for `beegate test`.
    TestCase(InstanceArguments),
    /// Cancels instances, with the processes that they have called.
    Cancel(state::StateArguments),
    /// Stops instances until they are resumed.
    Suspend(state::StateArguments),
    /// Continues suspended instances.
    Resume(state::StateArguments),
}

#[derive(Args, Debug)]
pub struct InstanceArguments {
    #[command(flatten)]
    instance: OneInstance,

    #[command(flatten)]
    gateway: GatewayOptions,
}

pub(crate) fn run(arguments: &InstancesArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => {
            let args = arguments.arguments();
            args.list.gateway.run(loader, args, list::run)
        }
        Some(Action::Describe(args)) => args.gateway.run(loader, (), async |(), client| {
            describe::run(args.instance.key(Among::All, client).await?, client).await
        }),
        Some(Action::Set(args)) => args.gateway.run(loader, args, modify::set),
        Some(Action::Move(args)) => args.gateway.run(loader, args, modify::move_token),
        Some(Action::Rerun(args)) => args.gateway.run(loader, args, rerun::run),
        Some(Action::Migrate(args)) => args.gateway.run(loader, args, migrate::run),
        Some(Action::TestCase(args)) => args.gateway.run(loader, &args.instance, test_case),
        Some(Action::Cancel(args)) => state::run(&state::CANCEL, args, loader),
        Some(Action::Suspend(args)) => state::run(&state::SUSPEND, args, loader),
        Some(Action::Resume(args)) => state::run(&state::RESUME, args, loader),
    }
}

async fn test_case(instance: &OneInstance, client: &Client) -> Result<ExitCode, CallError> {
    let key = instance.key(Among::All, client).await?;
    client.find_instance(key).await?;
    let file = if_served(client.get::<Json>(&format!("process-instances/{key}/test-case")).await)?;
    let missing = || CallError::Failed("only the embedded broker writes test cases".to_owned());
    print_json(&file.ok_or_else(missing)?);
    Ok(ExitCode::SUCCESS)
}
