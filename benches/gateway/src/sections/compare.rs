//! Compares the CPU time per call of two binaries, such as those of two commits or build profiles.

use std::path::Path;

use anyhow::Result;
use xtask::load::{Call, JsonServer, Load, Mode, Rig, Security, Setup, search_result};

use super::broker::{Generator, instance_cost};
use crate::run::{Run, median, ratios, rounded, spread};

const HEADER: &str = "\
| CPU time per call | this binary, µs | the other, µs | other to this |
|---|---:|---:|---:|";

/// Measures each typical call under full load, creations also at a low rate, and whole instances.
pub fn table(run: &Run, other: &Path) -> Result<String> {
    let cluster = Security::new(Mode::Cluster)?;
    let oidc = Security::new(Mode::Oidc)?;
    let upstream = JsonServer::start(search_result())?;
    let plain = Setup::default();
    let [cluster, oidc] = [&cluster, &oidc].map(|it| Setup { security: Some(it), ..plain });
    let forwarding = Setup { settings: &[&upstream.reads_from()], ..plain };
    let mut lines = vec![HEADER.to_owned()];
    for (calls, setup, rate, suffix) in [
        (&Call::TYPICAL[..], plain, None, ""),
        (&[Call::Create, Call::RestCreate, Call::RestActivate], cluster, None, ", TLS, cluster"),
        (&[Call::Create, Call::RestCreate], oidc, None, ", TLS, oidc"),
        (&[Call::Search], forwarding, None, ""),
        (&[Call::Create], plain, Some(500), ", 500 a second"),
    ] {
        let ours = Rig::start(&run.binary, setup)?;
        let theirs = Rig::start(other, setup)?;
        for &call in calls {
            let load = Load::full(call);
            let costs = run.costs([ours.clients(load)?, theirs.clients(load)?], rate)?;
            lines.push(row(&format!("{}{suffix}", call.name()), costs));
        }
        ours.stop()?;
        theirs.stop()?;
    }
    let mut sides = [run, &run.with_binary(other)];
    let costs = run.alternate(3, &mut sides, |run| instance_cost(run, Generator::Own, false))?;
    lines.push(row("an instance on the embedded broker", costs));
    Ok(lines.join("\n"))
}

fn row(name: &str, [this, other]: [Vec<f64>; 2]) -> String {
    let ratio = spread(&ratios(&other, &this));
    let [this, other] = [this, other].map(|turns| rounded(median(&turns)));
    format!("| {name} | {this} | {other} | {ratio} |")
}
