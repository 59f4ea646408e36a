//! Tests of gateway processes in front of an embedded broker: under memory pressure, with clients
//! that abuse HTTP, and shutting down under load. Memory is measured only on Linux.

mod abuse;
#[cfg(target_os = "linux")]
mod budget;
mod drain;
mod fleet;
#[cfg(target_os = "linux")]
mod hostile;
mod open_files;
mod proxies;
mod rest;
mod restart;
mod strangers;
mod unread;
