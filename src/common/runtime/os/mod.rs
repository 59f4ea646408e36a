//! What differs between operating systems: signals, files, ports and child processes.

mod ports;
mod signal;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

pub use ports::require_free_port;
pub use signal::Signal;
pub use system::*;
