//! Gateways as processes of their own, in front of an embedded broker: asked for more than they
//! have memory for, by clients that abuse HTTP, and stopped under load.

mod abuse;
mod budget;
mod drain;
mod fleet;
mod hostile;
#[path = "../support/process.rs"]
mod process;
mod proxies;
#[path = "../support/raw.rs"]
mod raw;
mod rest;
mod restart;
