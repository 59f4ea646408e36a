//! The arguments of `beegate verify`. Doc comments here are the text of `--help`.

use std::time::Duration;

use clap::Args;

use crate::client::{GatewayOptions, TenantOption};
use beegate_config::parse_duration;

/// Arguments of `beegate verify`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if no check failed, 1 if a check failed, 2 if the gateway was not reached."
)]
pub struct VerifyArguments {
    /// Also deploys and runs a small process and stores a document, then deletes both.
    #[arg(long)]
    pub(super) run_process: bool,

    /// How long --run-process waits for instances, jobs and messages at each step.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = parse_duration)]
    pub(super) wait: Duration,

    #[command(flatten)]
    pub(super) tenant: TenantOption,

    /// The physical tenant to check, instead of the default one.
    #[arg(long, value_name = "ID")]
    pub(super) physical_tenant: Option<String>,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}
