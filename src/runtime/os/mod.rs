//! What differs between Unix and Windows: signals, files and child processes.

mod signal;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

pub use signal::Signal;
pub use system::*;
