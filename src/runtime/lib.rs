//! Time, random numbers and tasks for actors and IO code. The feature `simulation` makes them
//! deterministic. [`os`] has what differs between operating systems.

pub mod clock;
pub mod os;
pub mod random;
pub mod task;
