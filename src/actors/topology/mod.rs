//! The cluster as gossip tells it, published as one immutable view.
//!
//! Beside the path of a command: membership events, cluster configurations and hints of leader
//! connections come in; each change goes out as a new [`ClusterView`](beegate_model::ClusterView),
//! which everybody reads without asking. Rules: [`BrokerDirectory`].
//!
//! Invariant: what is published follows from the members and configurations alone, so a restarted
//! topology publishes the same again.

mod groups;
mod join;
mod lookout;
mod observe;

use std::collections::BTreeSet;
use std::sync::Arc;

use actix::{Actor, Context, Handler, Supervised};
use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;

pub use join::{Joined, MemberOptions, StartError, join, serve};
use lookout::Lookout;
pub(super) use lookout::failures;
use observe::TopologyState;

use crate::leader::{Evidence, LeaderHint, Target};
use crate::paths::Paths;
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::TOPOLOGY;
use crate::runtime::supervise;
use crate::shared::{BrokerEvent, Shared};
use beegate_gossip::{self as gossip, BrokerDirectory, Change, Event};
use beegate_model::{DEFAULT_GROUP, MemberState, Millis, Release};
use beegate_net::membership::{Members, Membership};
use beegate_net::{Message, Responder};
use beegate_wire::configuration::groups::Routing;
use beegate_wire::events::JOBS_AVAILABLE;
use beegate_wire::swim::Version;

/// Kind of this actor.
pub const KIND: &str = "topology";

/// There is a newer snapshot of the members. It comes with gossip, so the topology needs no timer for it.
#[derive(Debug)]
pub struct Refresh;

/// A change of the membership.
#[derive(Debug)]
pub struct Gossip(pub Event);

/// A member tells its cluster configuration and, with a responder, waits for an answer.
#[derive(Debug)]
pub struct Configuration {
    /// What it says.
    pub message: Message,
    /// Where the answer goes.
    pub responder: Option<Responder>,
}

/// What outlives restarts of the actor.
#[derive(Clone)]
struct TopologyParts {
    mailbox: Mailbox<Topology>,
    shared: Shared,
    membership: Membership,
    /// Who hears of the other partition groups.
    paths: Paths,
    /// The cluster configuration as last merged.
    configuration: Arc<ArcSwapOption<gossip::Configuration>>,
    /// What it says of the other partition groups.
    routing: Arc<ArcSwap<Routing>>,
}

/// See the module.
pub struct Topology {
    parts: TopologyParts,
    /// Of the default partition group.
    directory: BrokerDirectory,
    /// The other ones.
    groups: gossip::Groups,
    /// What brokers are asked to tell of.
    topics: BTreeSet<String>,
    published: u64,
    /// As they were at the last event.
    members: Arc<Members>,
    alarm: Alarm,
    lookout: Lookout,
}

/// Starts the topology over a membership. It publishes the default partition group, and the others to `paths`.
#[must_use]
pub(super) fn start(shared: &Shared, membership: Membership, paths: Paths) -> Mailbox<Topology> {
    let state = Arc::new(TopologyState::new(shared.clone(), membership.clone()));
    let cell = shared.register(KIND, &[], state);
    let supervision = shared.supervision(TOPOLOGY);
    let shared = shared.clone();
    supervise::start(shared.spawner().control(), cell, supervision, {
        let shared = shared.clone();
        move |mailbox| {
            let (configuration, routing) = Default::default();
            Topology::new(TopologyParts {
                mailbox,
                shared,
                membership,
                paths,
                configuration,
                routing,
            })
        }
    })
}

impl Topology {
    fn new(parts: TopologyParts) -> Self {
        let (directory, groups, members, alarm, lookout) = Default::default();
        let topics = BTreeSet::from([JOBS_AVAILABLE.to_owned()]);
        Self { parts, directory, groups, topics, published: 0, members, alarm, lookout }
    }

    fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }

    /// Learns again what the members say: all of it after a start.
    fn relearn(&mut self) {
        if let Some(configuration) = self.parts.configuration.load_full() {
            self.directory.configure(configuration);
        }
        self.groups.configure(self.parts.routing.load_full());
        for known in &self.parts.membership.members().others {
            if known.member.state != Some(MemberState::Dead) {
                let event = Event::MemberAdded(known.member.clone());
                self.learn(&event);
                self.learn_groups(&event);
            }
        }
        self.keep_groups();
    }

    fn learn(&mut self, event: &Event) -> Vec<Change> {
        let now = self.now();
        self.directory.apply(now, event).unwrap_or_else(|error| {
            log::warn!("event=broker_info_unreadable cause=\"{error}\" in=\"{event:?}\"");
            Vec::new()
        })
    }

    fn gossip(&mut self, event: &Event, context: &mut Context<Self>) {
        log_event(event);
        let changes = self.learn(event);
        // A datagram may tell of hundreds of members; the view after its first event has them all.
        let members = self.parts.membership.members();
        if self.directory.version() != self.published || !Arc::ptr_eq(&members, &self.members) {
            self.members = members;
            self.publish(context);
        }
        for change in changes {
            let Some(event) = BrokerEvent::of(change) else { continue };
            log::info!("event=broker_seen change=\"{change:?}\"");
            self.parts.shared.publish_broker_event(&event);
        }
        self.learn_groups(event);
        self.arm(context);
    }

    fn publish(&mut self, context: &mut Context<Self>) {
        self.parts.mailbox.cell().sent();
        self.published = self.directory.version();
        self.parts.shared.publish(Arc::new(self.view()));
        self.arm(context);
    }

    fn view(&self) -> beegate_model::ClusterView {
        self.view_of(&self.directory)
    }

    fn refresh(&mut self, context: &mut Context<Self>) {
        let members = self.parts.membership.members();
        let any = !self.parts.shared.view().brokers.is_empty();
        let now = self.now();
        if let Some(warning) = self.lookout.look(now, any, &members.contacts) {
            log::warn!("event=no_broker_found {warning}");
        }
        if self.directory.version() == self.published {
            self.parts.shared.refresh(Arc::new(self.view()));
        } else {
            self.publish(context);
        }
        self.refresh_groups();
    }

    /// Wakes when a directory has something to end by itself.
    fn arm(&mut self, context: &mut Context<Self>) {
        let due = [self.directory.poll_timeout(), self.groups.poll_timeout()];
        let Some(due) = due.into_iter().flatten().min() else { return };
        self.alarm.set_by(due, self.parts.shared.clock(), context, Self::timeout);
    }

    fn timeout(&mut self, context: &mut Context<Self>) {
        self.alarm.fired();
        self.end_doubts_in_groups();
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
        let by_default = &*hint.group == DEFAULT_GROUP;
        let directory = match by_default {
            true => Some(&mut self.directory),
            false => self.groups.get_mut(&hint.group),
        };
        let Some(directory) = directory else { return };
        let changed = match &hint.evidence {
            Evidence::Responded => directory.leader_confirmed(now, partition, broker, term),
            Evidence::Lost(cause) => {
                let doubted = directory.leader_lost(now, partition, broker, term);
                if doubted {
                    log::info!(
                        "event=leader_doubted partition={partition} broker={broker} term={term} \
                         address={address} group={} cause=\"{cause}\"",
                        hint.group
                    );
                }
                doubted
            }
        };
        match (changed, by_default) {
            (true, true) => self.publish(context),
            (true, false) => {
                self.publish_group(&hint.group);
                self.arm(context);
            }
            (false, _) => {}
        }
    }

    fn configuration(&mut self, told: Configuration, context: &mut Context<Self>) {
        let Configuration { message, responder } = told;
        let members = self.parts.membership.members();
        let Some(teller) = members.by_address(&message.sender) else {
            let text = format!(
                "Failed to handle message, host {} is not a known cluster member",
                message.sender
            );
            return responder.into_iter().for_each(|responder| responder.error(text.clone()));
        };
        let release = teller.member.version.as_ref().map_or(Release::NEWEST, Version::release);
        match self.directory.learn_configuration(&message.payload, release) {
            Ok(changed) => {
                if changed {
                    self.parts.configuration.store(self.directory.configuration().cloned());
                    self.publish(context);
                }
                self.configure_groups(&message.payload);
                // An empty answer: a gateway has no configuration of its own to tell.
                responder.into_iter().for_each(|to| to.reply(Bytes::new()));
            }
            Err(error) => {
                log::warn!("event=configuration_refused from={} cause=\"{error}\"", message.sender);
                responder.into_iter().for_each(|responder| responder.error(error.to_string()));
            }
        }
    }
}

fn log_event(event: &Event) {
    match event {
        Event::MemberAdded(member) => {
            log::info!("event=member_added id={} address={}", member.id, member.address);
        }
        Event::MemberRemoved(member) => {
            log::info!("event=member_removed id={} address={}", member.id, member.address);
        }
        Event::ReachabilityChanged(member) => {
            // Busy members are suspected all the time. One that stays so is removed within seconds.
            log::debug!("event=member_reachability id={} state={:?}", member.id, member.state)
        }
        Event::MetadataChanged(member) => {
            log::debug!("event=member_changed id={}", member.id);
        }
        Event::IdentityConflict(member) => log::error!(
            "event=member_id_conflict id={} address={} hint=\"set cluster.member_id\"",
            member.id,
            member.address
        ),
    }
}

impl Actor for Topology {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.relearn();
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

    fn handle(&mut self, mail: Mail<Refresh>, context: &mut Self::Context) {
        let Refresh = mail.open();
        self.refresh(context);
    }
}

impl Handler<Mail<LeaderHint>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<LeaderHint>, context: &mut Self::Context) {
        self.leader_hint(&mail.open(), context);
    }
}

impl Handler<Mail<Configuration>> for Topology {
    type Result = ();

    fn handle(&mut self, mail: Mail<Configuration>, context: &mut Self::Context) {
        self.configuration(mail.open(), context);
    }
}
