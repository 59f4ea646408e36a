//! Takes the place of `embedded.rs` in a build without the feature `broker`.

use std::sync::Arc;

use beegate_actors::gateway::{Gateway, MemberOptions, StartError};
use beegate_admin::{Components, Diagnosis, Observation, TestBroker};
use beegate_api::http::DocumentStore;
use beegate_api::lifecycle::Lifecycle;
use beegate_cli::dev::{Addresses, DevArguments};
use beegate_config::{Config, ReadsApi};

/// The configuration needs the embedded broker.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct EmbeddedError(String);

/// Does nothing, because there is no broker to start.
pub(crate) struct Development;

impl Development {
    pub(crate) fn start(
        config: &Config,
        dev: Option<&DevArguments>,
    ) -> Result<Self, EmbeddedError> {
        beegate_cli::features::check(config, dev.is_some()).map_err(EmbeddedError)?;
        Ok(Self)
    }

    pub(crate) fn reads_api(&self, config: &Config) -> ReadsApi {
        ReadsApi::choose(config, None)
    }

    pub(crate) fn member_options(&self, config: &Config) -> Result<MemberOptions, StartError> {
        MemberOptions::configured(config)
    }

    pub(crate) fn can_cancel(&self, _: &Config) -> bool {
        true
    }

    pub(crate) async fn prepare(&mut self, _: &Config, _: &Gateway) -> Result<(), EmbeddedError> {
        Ok(())
    }

    pub(crate) fn start_background_work(
        &mut self,
        _: &Config,
        _: Addresses,
        _: &Gateway,
        _: &Arc<Diagnosis>,
        _: &Lifecycle,
    ) {
    }

    pub(crate) fn test_broker(&self, _: Option<Arc<DocumentStore>>) -> Option<TestBroker> {
        None
    }

    pub(crate) fn components(&self, _: &Config) -> Components {
        Components::default()
    }

    pub(crate) fn observations(&self, _: &Config) -> Vec<Observation> {
        Vec::new()
    }

    pub(crate) fn stop(self) {}

    pub(crate) fn abandon(self) {}
}
