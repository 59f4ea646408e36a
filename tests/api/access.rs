//! Tenants and permissions on the embedded broker, through both frontends.

mod behaviours;
mod breaker;
mod cases;
mod data;
mod keys;
mod logins;
mod paths;
mod permissions;
mod rules;
mod system;
mod tenants;
mod usage;
mod withheld;
