//! Time, random numbers and tasks for everything that is not pure. With the feature `simulation` a run
//! can be repeated.

pub mod clock;
pub mod random;
pub mod task;
