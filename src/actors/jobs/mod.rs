//! Job activation: long polls, job streams, and the delivery of jobs to clients.

pub mod caller;
pub(crate) mod deliveries;
pub(crate) mod delivery;
pub mod give_back;
mod handle;
pub mod polling;
pub mod streams;

pub use handle::Jobs;
