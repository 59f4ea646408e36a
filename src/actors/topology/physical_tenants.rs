//! The topology's handling of non-default physical tenants, each of which has its own directory.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::actor::Topology;
use crate::shared::BrokerEvent;
use beegate_gossip::{BrokerDirectory, Event};
use beegate_model::{ClusterView, DEFAULT_PHYSICAL_TENANT, Release, event};
use beegate_wire::events::{JOBS_AVAILABLE, TOPICS_PROPERTY, topics_to_property};

impl Topology {
    /// Applies a membership event.
    pub(super) fn learn_physical_tenants(&mut self, event: &Event) {
        let now = self.now();
        let changed = self.physical_tenants.apply(now, event);
        // Every view lists the members, so all are published.
        self.publish_physical_tenants();
        self.subscribe();
        for (physical_tenant, changes) in changed {
            let changes = changes.unwrap_or_else(|error| {
                event!(
                    Warn,
                    "broker_info_unreadable",
                    group = escaped(physical_tenant),
                    cause = quoted(error)
                );
                Vec::new()
            });
            for event in changes.into_iter().filter_map(BrokerEvent::of) {
                self.parts.paths.publish_broker_event(&physical_tenant, &event);
            }
        }
    }

    pub(super) fn publish_physical_tenants(&self) {
        for (physical_tenant, directory) in self.physical_tenants.iter() {
            self.parts.paths.publish(physical_tenant, Arc::new(self.view_of(directory)));
        }
    }

    /// Publishes a physical tenant's view, if the physical tenant exists.
    pub(super) fn publish_physical_tenant(&self, name: &str) {
        if let Some((physical_tenant, directory)) =
            self.physical_tenants.iter().find(|(physical_tenant, _)| &***physical_tenant == name)
        {
            self.parts.paths.publish(physical_tenant, Arc::new(self.view_of(directory)));
        }
    }

    /// Updates the members' last-seen times, and removes physical tenants that no longer exist.
    pub(super) fn refresh_physical_tenants(&mut self) {
        let any_broker = !self.parts.shared.view().brokers.is_empty();
        if !self.physical_tenants.prune(self.now(), any_broker).is_empty() {
            self.retain_physical_tenants();
        }
        for (physical_tenant, directory) in self.physical_tenants.iter() {
            self.parts.paths.refresh(physical_tenant, Arc::new(self.view_of(directory)));
        }
    }

    /// Stops routing calls to physical tenants that no longer exist.
    pub(super) fn retain_physical_tenants(&mut self) {
        let names: BTreeSet<&str> =
            self.physical_tenants.iter().map(|(physical_tenant, _)| &**physical_tenant).collect();
        self.parts.paths.retain(|physical_tenant| names.contains(physical_tenant));
        self.subscribe();
    }

    /// Restores leaders whose suspension has expired.
    pub(super) fn handle_physical_tenant_timeouts(&mut self) {
        let now = self.now();
        for physical_tenant in self.physical_tenants.handle_timeout(now) {
            self.publish_physical_tenant(&physical_tenant);
        }
    }

    pub(super) fn view_of(&self, directory: &BrokerDirectory) -> ClusterView {
        let members = self.parts.membership.members();
        ClusterView {
            unconfirmed_brokers: self.directory.unconfirmed_brokers(),
            ..directory.view(self.now(), members.own.as_ref(), &members.others)
        }
    }

    /// Subscribes to job notifications. Each physical tenant has its own topic. Brokers of 8.10
    /// notify the default physical tenant with and without its prefix, so the prefix is needed only
    /// for later ones.
    fn subscribe(&mut self) {
        let view = self.parts.shared.view();
        let is_prefixed = view.brokers.iter().any(|broker| broker.release() > Release::V8_10);
        let physical_tenants =
            self.physical_tenants.iter().map(|(physical_tenant, _)| &**physical_tenant);
        let physical_tenants =
            physical_tenants.chain(is_prefixed.then_some(DEFAULT_PHYSICAL_TENANT));
        let physical_tenants =
            physical_tenants.map(|physical_tenant| format!("{physical_tenant}-{JOBS_AVAILABLE}"));
        let topics: BTreeSet<String> =
            physical_tenants.chain([JOBS_AVAILABLE.to_owned()]).collect();
        if topics != self.topics {
            let property = topics_to_property(&topics);
            self.parts.membership.set_property(TOPICS_PROPERTY, Some(property));
            self.topics = topics;
        }
    }
}
