//! What depends on the cargo feature `broker`, and the messages of a build without it.

use beegate_config::{CamundaVersion, Config};
use beegate_model::Millis;

/// Deploys files, each a name and its content, to an engine that is then discarded.
pub(crate) type DryRun = fn(Millis, CamundaVersion, Vec<(String, Vec<u8>)>) -> Result<(), String>;

#[cfg(feature = "broker")]
pub(crate) const DRY_RUN: Option<DryRun> = Some(beegate_broker::dry_run);
#[cfg(not(feature = "broker"))]
pub(crate) const DRY_RUN: Option<DryRun> = None;

#[cfg(feature = "broker")]
pub(crate) use beegate_broker::dry_run::{feel_error, unknown_functions};
/// A build without the broker checks no models.
#[cfg(not(feature = "broker"))]
pub(crate) const fn feel_error(_: &str) -> Option<String> {
    None
}
#[cfg(not(feature = "broker"))]
pub(crate) const fn unknown_functions(_: &str, _: beegate_model::Release) -> Vec<(u32, String)> {
    Vec::new()
}

/// The end of an error that suggests the candidate which `name` probably misspells; else empty.
pub(crate) fn did_you_mean(name: &str, candidates: &[String]) -> String {
    let similar = beegate_model::text::similar(name, candidates.iter().map(String::as_str));
    similar.map(|other| format!("; did you mean {other}?")).unwrap_or_default()
}

/// The message for something that needs the embedded broker.
pub(crate) fn needs_broker(what: &str) -> String {
    format!(
        "{what} needs the embedded broker, and this beegate was built without it (cargo feature \
         `broker`)"
    )
}

/// Checks that this build can serve with the configuration; as `beegate dev` if `is_dev`.
///
/// # Errors
/// A message that names what needs the embedded broker.
pub fn check(config: &Config, is_dev: bool) -> Result<(), String> {
    if cfg!(feature = "broker") {
        Ok(())
    } else if is_dev {
        Err(needs_broker("`beegate dev`"))
    } else if config.brokers().is_embedded() {
        let missing = needs_broker("serving without a cluster");
        Err(format!("{missing}: set `cluster.initial_contact_points`"))
    } else if !config.broker.seed.is_empty() {
        Err(needs_broker("`broker.seed`"))
    } else {
        Ok(())
    }
}
