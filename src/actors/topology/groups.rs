//! What the topology does for the partition groups besides the default one: the same, with a directory each.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Topology;
use crate::shared::BrokerEvent;
use beegate_gossip::{BrokerDirectory, Event};
use beegate_model::ClusterView;
use beegate_wire::events::{JOBS_AVAILABLE, TOPICS_PROPERTY, topics_to_property};

impl Topology {
    /// Takes a change of the membership.
    pub(super) fn learn_groups(&mut self, event: &Event) {
        let now = self.now();
        let changed = self.groups.apply(now, event);
        // The members of each view changed in any case.
        for (group, directory) in self.groups.iter() {
            self.parts.paths.publish(group, Arc::new(self.view_of(directory)));
        }
        self.subscribe();
        for (group, changes) in changed {
            let changes = changes.unwrap_or_else(|error| {
                log::warn!("event=broker_info_unreadable group={group:?} cause=\"{error}\"");
                Vec::new()
            });
            for event in changes.into_iter().filter_map(BrokerEvent::of) {
                self.parts.paths.publish_broker_event(&group, &event);
            }
        }
    }

    /// Takes what a cluster configuration says of them.
    pub(super) fn configure_groups(&mut self, payload: &[u8]) {
        let changed = self.groups.learn_configuration(payload).unwrap_or_else(|error| {
            log::warn!("event=group_configuration_refused cause=\"{error}\"");
            Vec::new()
        });
        self.parts.routing.store(Arc::clone(self.groups.routing()));
        for group in changed {
            self.publish_group(&group);
        }
    }

    /// Publishes a group, if it is to be served.
    pub(super) fn publish_group(&mut self, name: &str) {
        let found = self.groups.iter().find(|(group, _)| &***group == name);
        let Some((group, view)) = found.map(|(group, one)| (group, self.view_of(one))) else {
            return;
        };
        self.parts.paths.publish(group, Arc::new(view));
        self.subscribe();
    }

    /// Brings up to date when members were last heard of, and forgets groups that are gone.
    pub(super) fn refresh_groups(&mut self) {
        let any_broker = !self.parts.shared.view().brokers.is_empty();
        if !self.groups.forget(self.now(), any_broker).is_empty() {
            self.keep_groups();
        }
        for (group, directory) in self.groups.iter() {
            self.parts.paths.refresh(group, Arc::new(self.view_of(directory)));
        }
    }

    /// Lets calls find those groups only that are known.
    pub(super) fn keep_groups(&mut self) {
        let names: BTreeSet<&str> = self.groups.iter().map(|(group, _)| &**group).collect();
        self.parts.paths.retain(|group| names.contains(group));
        self.subscribe();
    }

    /// Ends doubts that are old enough.
    pub(super) fn end_doubts_in_groups(&mut self) {
        let now = self.now();
        for group in self.groups.handle_timeout(now) {
            self.publish_group(&group);
        }
    }

    pub(super) fn view_of(&self, directory: &BrokerDirectory) -> ClusterView {
        let members = self.parts.membership.members();
        directory.view(self.now(), members.own.as_ref(), &members.others)
    }

    /// Asks brokers to tell of jobs in all groups: each has a topic of its own.
    fn subscribe(&mut self) {
        if !self.parts.shared.config().long_polling.enabled {
            return;
        }
        let groups = self.groups.iter().map(|(group, _)| format!("{group}-{JOBS_AVAILABLE}"));
        let topics: BTreeSet<String> = groups.chain([JOBS_AVAILABLE.to_owned()]).collect();
        if topics != self.topics {
            let property = topics_to_property(&topics);
            self.parts.membership.set_property(TOPICS_PROPERTY, Some(property));
            self.topics = topics;
        }
    }
}
