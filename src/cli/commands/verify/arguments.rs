//! The arguments of `beegate verify`. Doc comments here are the text of `--help`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::table::{Scenario, TABLE};
use crate::client::{GatewayOptions, TenantOption};
use crate::output::hints::duration_option;

/// Arguments of `beegate verify`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if no check failed, 1 if a check failed, 2 if the gateway was not reached."
)]
pub struct VerifyArguments {
    /// Also runs small processes over gRPC and REST, checks the responses, and deletes them again.
    #[arg(long)]
    run_process: bool,

    /// Like --run-process, and compares the responses with those of this gRPC address.
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) compare: Option<String>,

    /// The REST address of the compared gateway [default: on its host, at port 8080].
    #[arg(long, value_name = "URL", requires = "compare")]
    pub(super) compare_rest: Option<String>,

    /// Like --run-process, but only for this scenario.
    #[arg(long, value_name = "SCENARIO", value_parser = scenario)]
    pub(super) only: Option<String>,

    /// Like --run-process, and this caller must be denied. The file has USER:PASSWORD or a token.
    #[arg(long, value_name = "FILE")]
    pub(super) denied_caller: Option<PathBuf>,

    /// The gateway's admin address. It adds the scenario `breaker`, which sets a job rule there.
    #[arg(
        long,
        value_name = "HOST:PORT",
        required_if_eq("only", "breaker"),
        conflicts_with = "compare"
    )]
    pub(crate) admin_address: Option<String>,

    /// States that the caller may delete decisions, forms, scripts and cluster variables.
    #[arg(long)]
    pub(super) may_delete: bool,

    /// How long --run-process waits for instances, jobs and messages at each step.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration_option)]
    pub(super) wait: Duration,

    #[command(flatten)]
    pub(super) tenant: TenantOption,

    /// The physical tenant to check, instead of the default one.
    #[arg(long, value_name = "ID")]
    pub(super) physical_tenant: Option<String>,

    #[command(flatten)]
    gateway: GatewayOptions,
}

impl VerifyArguments {
    /// A poll visits every partition, and a task's command waits for a poll and a completion. So with
    /// slow brokers, the usual timeout is too short.
    pub(crate) fn gateway(&self) -> GatewayOptions {
        let mut options = self.gateway.clone();
        options.timeout =
            options.timeout.or(self.runs_processes().then_some(Duration::from_secs(30)));
        options
    }

    pub(super) const fn runs_processes(&self) -> bool {
        self.run_process
            || self.compare.is_some()
            || self.only.is_some()
            || self.denied_caller.is_some()
    }

    pub(super) fn scenarios(&self) -> impl Iterator<Item = &'static Scenario> {
        TABLE.scenarios.iter().filter(|scenario| match &self.only {
            Some(name) => *name == scenario.name,
            None => scenario.breaker_after.is_none() || self.admin_address.is_some(),
        })
    }
}

fn scenario(name: &str) -> Result<String, String> {
    let names = Vec::from_iter(TABLE.scenarios.iter().map(|scenario| scenario.name.as_str()));
    let known = names.contains(&name).then(|| name.to_owned());
    known.ok_or_else(|| format!("the scenarios are {}", names.join(", ")))
}
