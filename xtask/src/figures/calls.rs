//! Measures the gateway's CPU time for each kind of call under full load.

use std::path::Path;

use anyhow::Result;

use crate::load::{Call, Rig};

/// Measures and prints.
pub fn run(binary: &Path) -> Result<()> {
    let rig = Rig::start(binary, 3, 1024, &[])?;
    for call in Call::ALL {
        let mut clients = rig.clients(call, 64, 8)?;
        rig.run(&mut clients, 10)?;
        let cost = rig.cost(&mut clients, if call == Call::Activate { 100 } else { 1_000 })?;
        println!("{:<30} {cost:>6.1} µs", call.name());
    }
    rig.stop()
}
