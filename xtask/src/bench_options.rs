//! The options of `cargo xtask bench`, which it passes on to `gateway-bench`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

/// What to measure, and what to do with the figures.
#[derive(clap::Args)]
pub struct Options {
    /// Measure only these tables or parts of tables.
    pub sections: Vec<String>,
    /// Compare the CPU time per call of another binary with this one.
    #[arg(long, value_name = "BINARY")]
    pub compare: Option<PathBuf>,
    /// How often each side is measured.
    #[arg(long)]
    pub turns: Option<NonZeroUsize>,
    /// Run everything briefly, to check that it works.
    #[arg(long)]
    pub smoke: bool,
    /// Also replace the measured tables in the page.
    #[arg(long, conflicts_with_all = ["smoke", "compare"])]
    pub write: bool,
}
