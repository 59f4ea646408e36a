//! Takes the place of `embedded.rs` in a build without the feature `broker`.

use std::convert::Infallible;
use std::sync::Arc;

use beegate_actors::gateway::{Gateway, MemberOptions};
use beegate_admin::{ClockNotice, Components, Lifecycle, Observation, TestBroker};
use beegate_api::http::DocumentStore;
use beegate_config::Config;
use beegate_tools::dev::{Addresses, DevArguments};

/// The configuration needs the embedded broker.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct EmbeddedError(String);

/// Has no values, because there is no broker to start.
pub(super) struct Embedded(Infallible);

impl Embedded {
    pub(super) fn start(
        config: &mut Config,
        dev: Option<&DevArguments>,
    ) -> Result<Option<Self>, EmbeddedError> {
        beegate_tools::features::check(config, dev.is_some()).map_err(EmbeddedError)?;
        Ok(None)
    }

    pub(super) fn member_options(&self) -> MemberOptions {
        match self.0 {}
    }

    pub(super) async fn prepare(&mut self, _: &Config, _: &Gateway) -> Result<(), EmbeddedError> {
        match self.0 {}
    }

    pub(super) fn announce(&mut self, _: &Config, _: Addresses, _: &Gateway, _: &Lifecycle) {
        match self.0 {}
    }

    pub(super) fn test_broker(&self, _: Option<Arc<DocumentStore>>) -> TestBroker {
        match self.0 {}
    }

    pub(super) fn components(&self, _: &Config) -> Components {
        match self.0 {}
    }

    pub(super) fn clock_notice(&self) -> ClockNotice {
        match self.0 {}
    }

    pub(super) fn observations(&self, _: &Config) -> Vec<Observation> {
        match self.0 {}
    }

    pub(super) fn stop(self) {
        match self.0 {}
    }

    pub(super) fn abandon(self) {
        match self.0 {}
    }
}
