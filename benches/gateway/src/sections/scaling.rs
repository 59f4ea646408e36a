//! How the CPU time of a creation depends on calls in flight, connections, partitions and size.

use anyhow::Result;
use xtask::load::{Call, Load, Rig, Setup, Variables};

use crate::run::{Run, median, ratios, rounded};

pub const HEADER: &str = "\
| what varies | | | | |
|---|---|---|---|---|";

/// The clients share the gateway's cores, so 10,000 calls wait longer than the defaults allow.
const SETTINGS: &[&str] =
    &["limits.max_queue_time=0s", "limits.in_flight=20000", "limits.in_flight_per_partition=20000"];

/// What varies, its values, and the partitions and the load for a value.
type Series = (&'static str, [usize; 4], fn(usize, Load) -> (usize, Load));

const SERIES: [Series; 4] = [
    ("calls in flight", [1, 10, 1_000, 10_000], |in_flight, usual| {
        (3, Load { in_flight, connections: (in_flight / 500).max(8), ..usual })
    }),
    ("connections", [1, 10, 100, 500], |connections, usual| {
        (3, Load { connections, in_flight: 500, ..usual })
    }),
    ("partitions", [1, 8, 32, 254], |partitions, usual| (partitions, usual)),
    ("KB of variables", [0, 10, 100, 1_000], |kb, usual| {
        let variables = Variables::Order(kb * 1_000);
        (3, Load { variables, in_flight: if kb < 1_000 { 128 } else { 16 }, ..usual })
    }),
];

/// Each value is measured in turns with the usual full load.
pub fn rows(run: &Run) -> Result<Vec<String>> {
    let usual = Load::full(Call::Create);
    let setup = Setup { settings: SETTINGS, ..Setup::default() };
    let reference = Rig::start(&run.binary, setup)?;
    let mut rows = Vec::new();
    for (name, values, vary) in SERIES {
        let mut cells = Vec::new();
        for value in values {
            let (partitions, load) = vary(value, usual);
            let rig =
                Rig::start(&run.binary, Setup { partitions: partitions.try_into()?, ..setup })?;
            let mut sides = [rig.clients(load)?, reference.clients(usual)?];
            for clients in &mut sides {
                clients.run_for(run.seconds(0.1))?;
            }
            let [varied, usual] =
                run.alternate(3, &mut sides, |c| c.cost(None, run.seconds(0.25)))?;
            cells.push(format!("{value}: **{}**", rounded(median(&ratios(&varied, &usual)))));
            drop(sides);
            rig.stop()?;
        }
        rows.push(format!("| {name} | {} |", cells.join(" | ")));
    }
    reference.stop()?;
    Ok(rows)
}
