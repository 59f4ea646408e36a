//! The work that a profile-guided build is optimised for.
//!
//! Calls are counted and not timed, so that their shares of the profile do not depend on the
//! machine.

use anyhow::Result;
use xtask::load::{Call, JsonServer, Load, Mode, Rig, Security, Setup, Variables, search_result};

use crate::run::Run;
use crate::sections::broker::{self, Generator};
use crate::sections::growth;

/// An instrumented binary is slow, and must not shed load.
const NO_SHEDDING: &str = "limits.max_queue_time=0s";

/// Makes each kind of call, and then gives the embedded broker each kind of work.
pub fn run(run: &Run) -> Result<()> {
    let cluster = Security::new(Mode::Cluster)?;
    let oidc = Security::new(Mode::Oidc)?;
    calls(run, Setup { security: Some(&cluster), ..Setup::default() })?;
    // Otherwise the paths of other modes, releases and clients would be compiled as cold.
    // Together, these two weigh as much as production's calls.
    for security in [None, Some(&oidc)] {
        calls(&run.halved(), Setup { security, is_older: true, ..Setup::default() })?;
    }
    for (variables, _) in Variables::OTHERS {
        conversions(run, variables)?;
    }
    for persistent in [false, true] {
        broker::instance_cost(run, Generator::Own, persistent)?;
    }
    broker::backlog(run)?;
    broker::long_loop(run)?;
    growth::rows(run).map(drop)
}

/// One at a time, and under full load. Under that, newer gRPC clients index their token.
fn calls(run: &Run, setup: Setup) -> Result<()> {
    let upstream = JsonServer::start(search_result())?;
    let settings = &[&upstream.reads_from(), NO_SHEDDING];
    let rig = Rig::start(&run.binary, Setup { settings, ..setup })?;
    for call in Call::ALL {
        repeat(run, &rig, Load::sequential(call))?;
        repeat(run, &rig, Load { indexes_token: !setup.is_older, ..Load::full(call) })?;
    }
    rig.stop()
}

/// Without these calls, the compiler would treat every branch that the order does not take as cold.
fn conversions(run: &Run, variables: Variables) -> Result<()> {
    let setup = Setup { variables, settings: &[NO_SHEDDING], ..Setup::default() };
    let rig = Rig::start(&run.binary, setup)?;
    for call in Call::CONVERTING {
        repeat(run, &rig, Load { variables, ..Load::full(call) })?;
    }
    rig.stop()
}

fn repeat(run: &Run, rig: &Rig, load: Load) -> Result<()> {
    let calls = run.count(if load.call.documents() > 1 { 2_000 } else { 20_000 });
    rig.clients(load)?.run(calls.div_ceil(load.in_flight))?;
    Ok(())
}
