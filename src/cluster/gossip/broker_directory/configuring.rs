//! How the directory learns the cluster configuration, and when it gives one up.

use std::sync::Arc;

use super::BrokerDirectory;
use super::configuration::Configuration;
use super::sync::SyncReply;
use beegate_model::{BrokerId, Millis, PartitionRole};
use beegate_wire::configuration::ConfigurationError;
use beegate_wire::swim::Address;

impl BrokerDirectory {
    /// The cluster configuration, once one was received.
    pub fn configuration(&self) -> Option<&Arc<Configuration>> {
        self.configuration.as_ref()
    }

    /// Replaces the configuration without merging.
    pub fn configure(&mut self, now: Millis, configuration: Option<Arc<Configuration>>) {
        if configuration == self.configuration {
            return;
        }
        if let (Some(new), Some(old)) = (&configuration, &self.configuration)
            && new.starts_over(old)
        {
            self.replaced_at = Some(now);
        }
        self.configuration = configuration;
        self.changed();
    }

    /// Merges a configuration that a member sent unasked, and returns whether the view changed. On
    /// an error, nothing changes.
    pub fn learn_configuration(
        &mut self,
        now: Millis,
        payload: &[u8],
    ) -> Result<bool, ConfigurationError> {
        let version = self.version;
        if let Some(received) = Configuration::read(payload)? {
            self.merge(now, &received)?;
        }
        Ok(self.version != version)
    }

    /// When [`BrokerDirectory::begin_sync`] is due.
    pub fn sync_due(&self) -> Option<Millis> {
        self.sync.due()
    }

    /// The broker to request the configuration from now, if a request is due.
    pub fn begin_sync(&mut self, now: Millis) -> Option<(BrokerId, Address)> {
        let id = self.sync.begin(now)?;
        Some((id, self.brokers.get(&id)?.internal_address.clone()))
    }

    /// Handles the outcome of that request. It is repeated if the payload is malformed.
    pub fn end_sync(
        &mut self,
        now: Millis,
        broker: BrokerId,
        reply: SyncReply<'_>,
    ) -> Result<(), ConfigurationError> {
        self.sync.end(now);
        let leads = self.partitions.roles(broker).any(|(_, role)| role == PartitionRole::Leader);
        let received = match reply {
            SyncReply::Failed => return Ok(()),
            // Brokers that have a configuration register their handler before they lead.
            SyncReply::Unsupported if leads => {
                self.lacks_configuration = true;
                self.confirm();
                return Ok(());
            }
            SyncReply::Unsupported => None,
            SyncReply::Payload(payload) => Configuration::read(payload)?,
        };
        if received.as_ref().is_some_and(|received| self.merge(now, received) == Ok(true)) {
            return Ok(());
        }
        self.version += 1;
        if self.sync.dissent(broker) && received.is_some() {
            self.configure(now, received.map(Arc::new));
            self.confirm();
        }
        Ok(())
    }

    /// Merges a configuration into ours, and returns whether the two are then equal.
    fn merge(&mut self, now: Millis, received: &Configuration) -> Result<bool, ConfigurationError> {
        let merged = self.configuration.as_deref().unwrap_or(received).merge(received)?;
        let agrees = merged == *received;
        self.configure(now, Some(Arc::new(merged)));
        if agrees {
            self.confirm();
        }
        Ok(agrees)
    }

    fn confirm(&mut self) {
        self.version += u64::from(!self.sync.unconfirmed().is_empty());
        self.sync.confirm();
    }
}
