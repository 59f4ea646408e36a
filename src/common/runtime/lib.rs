//! Time, random numbers, tasks and name lookups for actors and IO code. The feature `simulation`
//! makes the first three deterministic. [`os`] has what differs between operating systems.

pub mod build_id;
pub mod clock;
pub mod dns;
pub mod os;
pub mod random;
pub mod subsystem;
pub mod task;
