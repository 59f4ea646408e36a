//! The work that a profile-guided build is optimised for.
//!
//! Calls are counted and not timed, so that their shares of the profile do not depend on the
//! machine.

use anyhow::Result;
use xtask::load::{Call, JsonServer, Load, Rig, Security, Setup, search_result};

use crate::run::Run;
use crate::sections::broker::{self, Generator};
use crate::sections::growth;

/// Makes each kind of call, and then gives the embedded broker each kind of work.
pub fn run(run: &Run) -> Result<()> {
    let security = Security::new()?;
    for security in [None, Some(&security)] {
        calls(run, security)?;
    }
    for persistent in [false, true] {
        broker::instance_cost(run, Generator::Own, persistent)?;
    }
    broker::backlog(run)?;
    broker::long_loop(run)?;
    growth::rows(run).map(drop)
}

/// One at a time, and under full load.
fn calls(run: &Run, security: Option<&Security>) -> Result<()> {
    let upstream = JsonServer::start(search_result())?;
    // An instrumented binary is slow, and must not shed load.
    let settings = &[&upstream.reads_from(), "limits.max_queue_time=0s"];
    let rig = Rig::start(&run.binary, Setup { security, settings, ..Setup::default() })?;
    for call in Call::ALL {
        let calls = run.count(if call.documents() > 1 { 2_000 } else { 20_000 });
        for load in [Load::sequential(call), Load::full(call)] {
            rig.clients(load)?.run(calls.div_ceil(load.in_flight))?;
        }
    }
    rig.stop()
}
