//! Simulates the life of jobs in a fleet of three gateways with skewed clocks.
//!
//! Workers stream or poll, send their results to any gateway, and sit behind proxies. Workers,
//! gateways and the broker freeze, die and return, while backlogs arise and rules change. `ledger`
//! has the invariants.

mod hosts;
mod ledger;
mod worker;
mod world;

pub use world::run;

const GATEWAYS: usize = 3;
/// This gateway's clock is off by up to a minute, and the others' by up to 600 ms.
const WRONG_CLOCK: usize = 2;
/// The process id and job type.
const WORK: &str = "work";
/// The job timeout, in milliseconds like all times here.
const TIMEOUT: i64 = 20_000;
/// A frozen host or link holds messages for less than the 10 s that a return allows for.
const HOLD_MAX: i64 = 9_000;
/// What the broker's clock shows when the simulation starts.
const EPOCH: i64 = 1_700_000_000_000;

/// Identifies a job across restarts of the broker: the tag of its deployment, and its key.
type JobId = (u64, i64);
