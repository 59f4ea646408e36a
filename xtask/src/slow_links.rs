//! The seeds with slow links, and the scenes in `tests/interop/python/distant`.

use anyhow::Result;
use xtask::program;

use crate::interop::tours::{interpreter, python};
use crate::{gateway, load, run, skipped};

/// Runs the given seeds. If there are none, it runs the default ones and then the scenes.
pub fn run_suite(options: load::slow_links::Options) -> Result<()> {
    let has_seeds = !options.seeds.is_empty();
    load::slow_links::run(options)?;
    if has_seeds || skipped(prerequisites())? {
        return Ok(());
    }
    let mut scenes = interpreter(&python()?);
    scenes.args(["-m", "distant"]);
    // The gateways run in another folder.
    run(scenes.env("TEST_BINARY", gateway::build()?.canonicalize()?))
}

/// The scenes themselves try to make a namespace with a TUN device, because a container may lack
/// the device or the right, and that is never an error.
fn prerequisites() -> Result<()> {
    for name in ["cc", "ip", "python3", "unshare"] {
        program(name)?;
    }
    Ok(())
}
