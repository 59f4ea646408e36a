//! The topology actor's state, and its handling of membership events and leader hints.

use std::collections::BTreeSet;
use std::sync::Arc;

use actix::{Actor, Context, Handler, Supervised};
use arc_swap::ArcSwapOption;

use super::discovery::DiscoveryMonitor;
use super::observe::TopologyState;
use crate::events::Kind;
use crate::leader::{Evidence, LeaderHint, Target};
use crate::paths::Paths;
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::TOPOLOGY;
use crate::runtime::supervise;
use crate::shared::{BrokerEvent, Shared};
use beegate_gossip::{self as gossip, BrokerDirectory, Change, Event};
use beegate_model::{ClusterView, DEFAULT_PHYSICAL_TENANT, MemberState, Millis, Release, event};
use beegate_net::Messenger;
use beegate_net::membership::{Members, Membership};
use beegate_wire::events::JOBS_AVAILABLE;

/// The actor's kind on the admin port.
const KIND: &str = "topology";

/// A newer snapshot of the members is available. It follows gossip, so no timer is needed.
#[derive(Debug)]
pub(super) struct Refresh;

/// A membership event.
#[derive(Debug)]
pub(super) struct Gossip(pub Event);

/// The state that survives a restart of the actor.
#[derive(Clone)]
pub(super) struct TopologyParts {
    pub mailbox: Mailbox<Topology>,
    pub shared: Shared,
    pub membership: Membership,
    pub messenger: Messenger,
    /// Receives the views of the non-default physical tenants.
    pub paths: Paths,
    /// The merged cluster configuration.
    pub configuration: Arc<ArcSwapOption<gossip::Configuration>>,
}

/// The actor that maintains the cluster view.
pub struct Topology {
    pub(super) parts: TopologyParts,
    /// The brokers of the default physical tenant.
    pub(super) directory: BrokerDirectory,
    /// The brokers of the other physical tenants.
    pub(super) physical_tenants: gossip::PhysicalTenants,
    /// The event topics that this gateway subscribes to.
    pub(super) topics: BTreeSet<String>,
    /// The version of the directory that was published last.
    pub(super) published: u64,
    /// The members at the last event.
    members: Arc<Members>,
    alarm: Alarm,
    discovery: DiscoveryMonitor,
    warned_of_release: bool,
}

/// Starts the topology actor. It publishes the view of the default physical tenant to `shared`, and
/// those of the other physical tenants to `paths`.
pub(crate) fn start(
    shared: &Shared,
    membership: Membership,
    messenger: Messenger,
    paths: Paths,
) -> Mailbox<Topology> {
    let state = Arc::new(TopologyState::new(shared.clone(), membership.clone()));
    let cell = shared.register(KIND, &[], state);
    let supervision = shared.supervision(TOPOLOGY);
    let shared = shared.clone();
    supervise::start(shared.spawner().control(), cell, supervision, {
        let shared = shared.clone();
        move |mailbox| {
            let configuration = Arc::default();
            Topology::new(TopologyParts {
                mailbox,
                shared,
                membership,
                messenger,
                paths,
                configuration,
            })
        }
    })
}

impl Topology {
    fn new(parts: TopologyParts) -> Self {
        let (directory, physical_tenants, members, alarm, discovery) = Default::default();
        let topics = BTreeSet::from([JOBS_AVAILABLE.to_owned()]);
        Self {
            parts,
            directory,
            physical_tenants,
            topics,
            published: 0,
            members,
            alarm,
            discovery,
            warned_of_release: false,
        }
    }

    pub(super) fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }

    /// Rebuilds the directories from the current members, after a start or restart.
    fn rebuild(&mut self) {
        if let Some(configuration) = self.parts.configuration.load_full() {
            self.physical_tenants.configure(self.now(), &configuration);
            self.directory.configure(self.now(), Some(configuration));
        }
        for known in &self.parts.membership.members().others {
            if known.member.state != Some(MemberState::Dead) {
                let event = Event::MemberAdded(known.member.clone());
                self.learn(&event);
                self.learn_physical_tenants(&event);
            }
        }
        self.retain_physical_tenants();
    }

    fn learn(&mut self, event: &Event) -> Vec<Change> {
        let now = self.now();
        self.directory.apply(now, event).unwrap_or_else(|error| {
            event!(
                Warn,
                "broker_info_unreadable",
                cause = quoted(error),
                in = quoted(format!("{event:?}"))
            );
            Vec::new()
        })
    }

    fn gossip(&mut self, event: &Event, context: &mut Context<Self>) {
        log_event(event);
        self.record_event(event);
        let changes = self.learn(event);
        // One datagram can add hundreds of members. The view after its first event has them all.
        let members = self.parts.membership.members();
        if self.directory.version() != self.published || !Arc::ptr_eq(&members, &self.members) {
            self.members = members;
            self.publish(context);
        }
        for change in changes {
            let Some(event) = BrokerEvent::of(change) else { continue };
            match &event {
                BrokerEvent::Added(broker) => event!(Info, "broker_seen", broker, change = "added"),
                BrokerEvent::Removed(broker) => {
                    event!(Info, "broker_seen", broker, change = "removed")
                }
            }
            self.parts.shared.publish_broker_event(&event);
        }
        self.learn_physical_tenants(event);
        self.arm(context);
    }

    fn record_event(&self, event: &Event) {
        let (kind, verb, member) = match event {
            Event::MemberAdded(member) => (Kind::MemberJoined, "joined", member),
            Event::MemberRemoved(member) => (Kind::MemberLeft, "left", member),
            _ => return,
        };
        let is_broker = member.id.is_of_broker();
        // The fleet records its gateways, under the names that operators know.
        if is_broker || self.parts.shared.config().fleet.cluster_id.is_empty() {
            let role = if is_broker { "Broker" } else { "Gateway" };
            let summary = format!("{role} {} at {} {verb}", member.id, member.address);
            self.parts.shared.events().record(kind, member.id.as_str(), summary);
        }
    }

    pub(super) fn publish(&mut self, context: &mut Context<Self>) {
        self.parts.mailbox.cell().sent();
        self.published = self.directory.version();
        let view = self.view();
        self.log_changes(&view);
        self.parts.shared.publish(Arc::new(view));
        self.arm(context);
    }

    fn log_changes(&mut self, view: &ClusterView) {
        if view.replaced_at > self.parts.shared.view().replaced_at {
            event!(
                Info,
                "cluster_replaced",
                cluster_id = escaped(view.cluster_id.as_deref().unwrap_or_default()),
                partitions = view.partitions_count
            );
        }
        if let Some(broker) = view.newer_broker().filter(|_| !self.warned_of_release) {
            self.warned_of_release = true;
            event!(
                Warn,
                "newer_broker",
                version = escaped(broker.version),
                supported = Release::SUPPORTED,
                hint = quoted(
                    "upgrade beegate; until then, new fields take effect only \
                     over REST and with rest.reads_from"
                )
            );
        }
    }

    fn view(&self) -> ClusterView {
        self.view_of(&self.directory)
    }

    fn refresh(&mut self) {
        let members = self.parts.membership.members();
        let any = !self.parts.shared.view().brokers.is_empty();
        let now = self.now();
        if let Some(warning) = self.discovery.check(now, any, &members.contacts) {
            log::warn!("event=no_broker_found {warning}");
        }
        self.parts.shared.refresh(Arc::new(self.view()));
        self.refresh_physical_tenants();
        self.drop_former_series(&members);
    }

    /// Drops the metrics of members that have left. Their successors often have new addresses.
    fn drop_former_series(&self, members: &Members) {
        let view = self.parts.shared.view();
        let contacts: Vec<_> = members.contacts.iter().map(|one| one.address.to_string()).collect();
        let mut current: BTreeSet<&str> = contacts.iter().map(String::as_str).collect();
        current.extend(view.members.iter().map(|member| member.address.as_str()));
        current.extend(view.brokers.iter().map(|broker| broker.command_address.as_str()));
        self.parts.messenger.endpoint().traffic().retain(|address| current.contains(address));
    }

    /// Sets the alarm to the next timeout of a directory or the next configuration request.
    pub(super) fn arm(&mut self, context: &mut Context<Self>) {
        let due = [
            self.directory.poll_timeout(),
            self.physical_tenants.poll_timeout(),
            self.directory.sync_due(),
        ];
        let Some(due) = due.into_iter().flatten().min() else { return };
        self.alarm.set_by(due, self.parts.shared.clock(), context, Self::timeout);
    }

    fn timeout(&mut self, context: &mut Context<Self>) {
        self.alarm.fired();
        self.request_configuration();
        self.handle_physical_tenant_timeouts();
        let now = self.now();
        if self.directory.handle_timeout(now) {
            self.publish(context);
        } else {
            self.arm(context);
        }
    }

    fn leader_hint(&mut self, hint: &LeaderHint, context: &mut Context<Self>) {
        let Target { partition, broker, ref address, term, .. } = hint.target;
        let now = self.now();
        let is_default = &*hint.physical_tenant == DEFAULT_PHYSICAL_TENANT;
        let directory = match is_default {
            true => Some(&mut self.directory),
            false => self.physical_tenants.get_mut(&hint.physical_tenant),
        };
        let Some(directory) = directory else { return };
        let changed = match &hint.evidence {
            Evidence::Responded => directory.leader_confirmed(now, partition, broker, term),
            Evidence::Lost(cause) => {
                let doubted = directory.leader_lost(now, partition, broker, term);
                if doubted {
                    event!(
                        Debug,
                        "leader_doubted",
                        partition,
                        broker,
                        term,
                        address,
                        group = hint.physical_tenant,
                        cause = quoted(cause)
                    );
                }
                doubted
            }
        };
        match (changed, is_default) {
            (true, true) => {
                self.publish_physical_tenants();
                self.publish(context);
            }
            (true, false) => {
                self.publish_physical_tenant(&hint.physical_tenant);
                self.arm(context);
            }
            (false, _) => {}
        }
    }
}

fn log_event(event: &Event) {
    match event {
        Event::MemberAdded(member) => {
            event!(Info, "member_added", id = member.id, address = member.address);
        }
        Event::MemberRemoved(member) => {
            event!(Info, "member_removed", id = member.id, address = member.address);
        }
        Event::ReachabilityChanged(member) => {
            // Busy members are often suspected. One that stays suspect is removed within seconds.
            event!(
                Debug,
                "member_reachability",
                id = member.id,
                state = format!("{:?}", member.state)
            )
        }
        Event::MetadataChanged(member) => {
            event!(Debug, "member_changed", id = member.id);
        }
        Event::IdentityConflict(member) => event!(
            Error,
            "member_id_conflict",
            id = member.id,
            address = member.address,
            hint = quoted("set cluster.member_id")
        ),
    }
}

impl Actor for Topology {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.rebuild();
        self.publish(context);
    }
}

impl Supervised for Topology {
    fn restarting(&mut self, _: &mut Self::Context) {
        *self = Self::new(self.parts.clone());
    }
}

impl Handler<Mail<Gossip>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<Gossip>, context: &mut Self::Context) {
        self.gossip(&mail.open().0, context);
    }
}

impl Handler<Mail<Refresh>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<Refresh>, _: &mut Self::Context) {
        let Refresh = mail.open();
        self.refresh();
    }
}

impl Handler<Mail<LeaderHint>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<LeaderHint>, context: &mut Self::Context) {
        self.leader_hint(&mail.open(), context);
    }
}
