//! Job streams, job pushes and job notifications for gateways.

mod delivery;
mod streams;

pub use delivery::Jobs;
