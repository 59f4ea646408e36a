//! The embedded broker's REST API, to which the gateway forwards searches, lookups, batch
//! operations and changes of users.
//!
//! ```text
//! gateway ─▶ server ─▶ api ─▶ row of the table ─▶ permission ─▶ handler ─┬─▶ search (reads)
//!                                     └─▶ schema ─▶ openapi              └─▶ metadata (changes)
//! ```
//!
//! A request is matched once, against [`table::ROUTES`]. Nothing else interprets its path.

mod api;
mod call;
mod entity;
mod handlers;
mod openapi;
mod permissions;
mod request;
mod route;
mod server;
mod table;
#[cfg(test)]
pub mod tests;
mod type_first;

#[cfg(test)]
pub use request::{ApiRequest, ApiResponse};
pub use server::serve;
