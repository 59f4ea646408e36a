//! The topology's handling of non-default partition groups, each of which has its own directory.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::actor::Topology;
use crate::shared::BrokerEvent;
use beegate_gossip::{BrokerDirectory, Event};
use beegate_model::{ClusterView, DEFAULT_GROUP, Release, event};
use beegate_wire::events::{JOBS_AVAILABLE, TOPICS_PROPERTY, topics_to_property};

impl Topology {
    /// Applies a membership event.
    pub(super) fn learn_groups(&mut self, event: &Event) {
        let now = self.now();
        let changed = self.groups.apply(now, event);
        // Every view lists the members, so all are published.
        self.publish_groups();
        self.subscribe();
        for (group, changes) in changed {
            let changes = changes.unwrap_or_else(|error| {
                event!(
                    Warn,
                    "broker_info_unreadable",
                    group = escaped(group),
                    cause = quoted(error)
                );
                Vec::new()
            });
            for event in changes.into_iter().filter_map(BrokerEvent::of) {
                self.parts.paths.publish_broker_event(&group, &event);
            }
        }
    }

    pub(super) fn publish_groups(&self) {
        for (group, directory) in self.groups.iter() {
            self.parts.paths.publish(group, Arc::new(self.view_of(directory)));
        }
    }

    /// Publishes a group's view, if the group exists.
    pub(super) fn publish_group(&self, name: &str) {
        if let Some((group, directory)) = self.groups.iter().find(|(group, _)| &***group == name) {
            self.parts.paths.publish(group, Arc::new(self.view_of(directory)));
        }
    }

    /// Updates the members' last-seen times, and removes groups that no longer exist.
    pub(super) fn refresh_groups(&mut self) {
        let any_broker = !self.parts.shared.view().brokers.is_empty();
        if !self.groups.prune(self.now(), any_broker).is_empty() {
            self.retain_groups();
        }
        for (group, directory) in self.groups.iter() {
            self.parts.paths.refresh(group, Arc::new(self.view_of(directory)));
        }
    }

    /// Stops routing calls to groups that no longer exist.
    pub(super) fn retain_groups(&mut self) {
        let names: BTreeSet<&str> = self.groups.iter().map(|(group, _)| &**group).collect();
        self.parts.paths.retain(|group| names.contains(group));
        self.subscribe();
    }

    /// Restores leaders whose suspension has expired.
    pub(super) fn handle_group_timeouts(&mut self) {
        let now = self.now();
        for group in self.groups.handle_timeout(now) {
            self.publish_group(&group);
        }
    }

    pub(super) fn view_of(&self, directory: &BrokerDirectory) -> ClusterView {
        let members = self.parts.membership.members();
        ClusterView {
            unconfirmed_brokers: self.directory.unconfirmed_brokers(),
            ..directory.view(self.now(), members.own.as_ref(), &members.others)
        }
    }

    /// Subscribes to job notifications. Each group has its own topic. Brokers of 8.10 notify the
    /// default group with and without its prefix, so the prefix is needed only for later ones.
    fn subscribe(&mut self) {
        let view = self.parts.shared.view();
        let is_prefixed = view.brokers.iter().any(|broker| broker.release() > Release::V8_10);
        let groups = self.groups.iter().map(|(group, _)| &**group);
        let groups = groups.chain(is_prefixed.then_some(DEFAULT_GROUP));
        let groups = groups.map(|group| format!("{group}-{JOBS_AVAILABLE}"));
        let topics: BTreeSet<String> = groups.chain([JOBS_AVAILABLE.to_owned()]).collect();
        if topics != self.topics {
            let property = topics_to_property(&topics);
            self.parts.membership.set_property(TOPICS_PROPERTY, Some(property));
            self.topics = topics;
        }
    }
}
