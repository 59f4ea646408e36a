//! Time, random numbers and tasks for actors and IO code. The feature `simulation` makes them
//! deterministic.

pub mod clock;
pub mod random;
pub mod task;
