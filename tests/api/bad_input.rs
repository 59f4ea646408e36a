//! End-to-end tests of bad input, disappearing clients and brokers, and overload. Each case must
//! produce one precise error, leak nothing and lose no accepted work. All use the full path:
//! client, frontend, actors, gossip, transport and embedded broker.

mod broker_gone;
mod client_gone;
mod definitions;
mod leaving;
mod overload;
mod replies;
mod requests;
mod soak;
