//! Takes the place of `embedded.rs` in a build without the feature `broker`.

use std::sync::Arc;

use beegate_actors::gateway::{Gateway, MemberOptions, StartError};
use beegate_admin::{Components, Diagnosis, Lifecycle, Observation, TestBroker};
use beegate_api::http::DocumentStore;
use beegate_config::Config;
use beegate_tools::dev::{Addresses, DevArguments};

/// The configuration needs the embedded broker.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct EmbeddedError(String);

/// Does nothing, because there is no broker to start.
pub(super) struct Development;

impl Development {
    pub(super) fn start(
        config: &mut Config,
        dev: Option<&DevArguments>,
    ) -> Result<Self, EmbeddedError> {
        beegate_tools::features::check(config, dev.is_some()).map_err(EmbeddedError)?;
        Ok(Self)
    }

    pub(super) fn member_options(&self, config: &Config) -> Result<MemberOptions, StartError> {
        MemberOptions::configured(config)
    }

    pub(super) fn can_cancel(&self, _: &Config) -> bool {
        true
    }

    pub(super) async fn prepare(&mut self, _: &Config, _: &Gateway) -> Result<(), EmbeddedError> {
        Ok(())
    }

    pub(super) fn start_background_work(
        &mut self,
        _: &Config,
        _: Addresses,
        _: &Gateway,
        _: &Arc<Diagnosis>,
        _: &Lifecycle,
    ) {
    }

    pub(super) fn test_broker(&self, _: Option<Arc<DocumentStore>>) -> Option<TestBroker> {
        None
    }

    pub(super) fn components(&self, _: &Config) -> Components {
        Components::default()
    }

    pub(super) fn observations(&self, _: &Config) -> Vec<Observation> {
        Vec::new()
    }

    pub(super) fn stop(self) {}

    pub(super) fn abandon(self) {}
}
