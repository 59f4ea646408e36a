//! Compares the CPU time per call of two binaries, such as those of two commits or build profiles.

use std::path::Path;

use anyhow::Result;
use xtask::load::{Call, Load, Rig, Security, Setup};

use crate::run::{Run, median, ratios, rounded, spread};

const HEADER: &str = "\
| CPU time per call | this binary, µs | the other, µs | other to this |
|---|---:|---:|---:|";

/// Measures each typical call under full load, and creations also at a low rate.
pub fn table(run: &Run, other: &Path) -> Result<String> {
    let security = Security::new()?;
    let mut lines = vec![HEADER.to_owned()];
    for (calls, security, rate, suffix) in [
        (&Call::TYPICAL[..], None, None, ""),
        (&Call::SECURED[..], Some(&security), None, ", TLS and token"),
        (&[Call::Create][..], None, Some(500), ", 500 a second"),
    ] {
        let setup = Setup { security, ..Setup::default() };
        let (ours, theirs) = (Rig::start(&run.binary, setup)?, Rig::start(other, setup)?);
        for &call in calls {
            let load = Load::full(call);
            let [this, other] = run.costs([ours.clients(load)?, theirs.clients(load)?], rate)?;
            let ratio = spread(&ratios(&other, &this));
            let [this, other] = [this, other].map(|turns| rounded(median(&turns)));
            lines.push(format!("| {}{suffix} | {this} | {other} | {ratio} |", call.name()));
        }
        ours.stop()?;
        theirs.stop()?;
    }
    Ok(lines.join("\n"))
}
