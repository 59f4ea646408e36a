//! The options of `cargo xtask faults` and `cargo xtask soak`, which they pass on to `beegate-faults`.

use std::num::NonZeroU16;
use std::ops::RangeInclusive;

const FIRST_PORT: u16 = 30_000;

/// Which cases of the fault suite to run.
#[derive(clap::Args)]
pub struct Options {
    /// Run fewer and shorter cases, as CI does.
    #[arg(long)]
    pub short: bool,
    /// Run only the cases whose names begin with this, such as `histories`.
    #[arg(long, value_name = "NAME")]
    pub only: Option<String>,
    /// The seeds of the histories, as FIRST-LAST. The default is 1-6, or 1 with --short.
    #[arg(long, value_parser = crate::seed_range)]
    pub seeds: Option<RangeInclusive<u64>>,
    /// How many histories run at once.
    #[arg(long, default_value = "3")]
    pub parallel: NonZeroU16,
    /// A further setting for the clusters of the histories.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub settings: Vec<String>,
    /// The first port of the clusters.
    #[arg(long, default_value_t = FIRST_PORT)]
    pub ports: u16,
}

impl Options {
    /// Whether a case is selected.
    pub fn wants(&self, name: &str, in_short: bool) -> bool {
        match &self.only {
            Some(only) => name.starts_with(only.as_str()),
            None => in_short || !self.short,
        }
    }
}

/// How to run the soak test.
#[derive(clap::Args)]
pub struct SoakOptions {
    /// How long the load runs.
    #[arg(long, default_value_t = 10)]
    pub minutes: u64,
    /// The first port of the cluster.
    #[arg(long, default_value_t = FIRST_PORT)]
    pub ports: u16,
}
