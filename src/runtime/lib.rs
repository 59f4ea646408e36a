//! Time, random numbers, tasks and name lookups for actors and IO code. The feature `simulation`
//! makes the first three deterministic.

pub mod clock;
pub mod dns;
pub mod random;
pub mod task;
