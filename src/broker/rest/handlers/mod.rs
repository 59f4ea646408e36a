//! The handlers of the routes. They read a request and shape its response; the SQL is in `search`.

pub mod agents;
pub mod batches;
pub mod explanations;
pub mod members;
pub mod parts;
pub mod searches;
pub mod secrets;
pub mod statistics;
pub mod system;
pub mod users;
