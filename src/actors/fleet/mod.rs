//! Fleet membership: announces this gateway to the others and tracks them.
//!
//! This is off the command path. The members' properties come from gossip, and this gateway's
//! addresses and load from the frontends and sessions. The view is published through
//! [`FleetHandle`], and our announcement as a property of our gossip member. The rules are in
//! [`beegate_fleet`]. Other actors send the requests of `subjects` through `peers`.
//!
//! Invariant: the view is derived from the members' properties, so a restarted actor rebuilds it.
//! It loses only what it knew of departed gateways.

mod board;
pub(crate) mod client;
mod handle;
pub(crate) mod peers;
pub(crate) mod subjects;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Relaxed};

use actix::{Actor, Context, Handler, Supervised};

pub use board::Listeners;
pub use handle::FleetHandle;

use crate::events::{Events, Kind};
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::FLEET;
use crate::runtime::supervise;
use crate::shared::Shared;
use beegate_fleet::{Announcement, Fleet, Load, PROPERTY, Pace, Peer, Secret, seal_context};
use beegate_model::{Frontend, MemberId, Millis, Significance, event};
use beegate_net::membership::Membership;
use beegate_runtime::clock::{wall, whole_millis};
use board::FleetState;

/// The kind of this actor.
pub const KIND: &str = "fleet";
/// How often the load is sampled. Membership changes arrive as messages.
const INTERVAL: Millis = Millis(1_000);
/// The interval without a fleet and without clients.
const IDLE_INTERVAL: Millis = Millis(30_000);
/// A step of the wall clock by this much is announced at once. Seals tolerate smaller ones.
const STEP_MIN: Millis = Millis(5_000);
/// A restarted gateway has the name of its predecessor, which gossip removes within this time.
const DUPLICATE_DELAY: Millis = Millis(30_000);
/// How often a name that stays taken twice is logged.
const DUPLICATE_INTERVAL: Millis = Millis(15_000);

/// Makes the actor refresh its view.
#[derive(Clone, Copy, Debug)]
pub struct Refresh;

#[derive(Clone)]
struct FleetParts {
    mailbox: Mailbox<FleetActor>,
    shared: Shared,
    /// `None` if the cluster view is fixed.
    membership: Option<Membership>,
    board: Arc<FleetState>,
    /// When this process started.
    started: Millis,
    secret: Secret,
}

/// The fleet actor.
pub struct FleetActor {
    parts: FleetParts,
    fleet: Fleet,
    pace: Pace,
    /// Our latest announcement. Without a fleet it is computed but not sent.
    announced: Option<Announcement>,
    alarm: Alarm,
    /// When to warn that two gateways have the same name, while they do.
    duplicate_warning_at: Option<Millis>,
}

/// Starts the actor. Until [`FleetHandle::serve`] is called, the view contains only other gateways.
/// `advertised_host` is our host as the cluster knows it.
pub fn start(
    shared: &Shared,
    membership: Option<Membership>,
    advertised_host: &str,
) -> FleetHandle {
    let board = Arc::new(FleetState::new(&shared.config().fleet.cluster_id));
    let observed: Arc<FleetState> = Arc::clone(&board);
    let cell = shared.register(KIND, &[], observed);
    let supervision = shared.supervision(FLEET);
    let started = shared.clock().now();
    let actor_board = Arc::clone(&board);
    let actor_shared = shared.clone();
    let mailbox = supervise::start(shared.spawner().control(), cell, supervision, move |mailbox| {
        let secret = secret(&actor_shared.config().fleet);
        let parts = FleetParts {
            mailbox,
            shared: actor_shared,
            membership,
            board: actor_board,
            started,
            secret,
        };
        FleetActor::new(parts)
    });
    let follower = mailbox.clone();
    shared.on_view(move |_| follower.send(Refresh));
    let refresh = move || mailbox.send(Refresh);
    FleetHandle::new(shared.clone(), board, refresh, advertised_host)
}

/// The secret of a configuration.
fn secret(config: &beegate_config::Fleet) -> Secret {
    Secret::new(&config.secret, config.admit_unauthenticated).replacing(&config.previous_secret)
}

/// Whether this gateway serves the responses for its idempotency keys to the others of a fleet.
pub(crate) fn shares_keys(config: &beegate_config::Config) -> bool {
    let fleet = &config.fleet;
    config.idempotency.enabled && !fleet.cluster_id.is_empty() && !fleet.secret.is_empty()
}

impl FleetActor {
    fn new(parts: FleetParts) -> Self {
        let (fleet, pace) = {
            let config = parts.shared.config();
            let interval = Millis(whole_millis(config.fleet.load_interval));
            let fleet = Fleet::new(&config.fleet.cluster_id, parts.secret.clone());
            (fleet, Pace::new(interval))
        };
        Self {
            parts,
            fleet,
            pace,
            announced: None,
            alarm: Alarm::default(),
            duplicate_warning_at: None,
        }
    }

    fn refresh(&mut self, context: &mut Context<Self>) {
        let FleetParts { shared, membership, board, .. } = &self.parts;
        let now = shared.clock().now();
        let wall_offset = wall() - now;
        if (wall_offset - self.fleet.wall_offset).0.abs() >= STEP_MIN.0 {
            self.fleet.wall_offset = wall_offset;
        }
        let members = membership.as_ref().map(Membership::members).unwrap_or_default();
        self.pace.members = members.others.len();
        let own_id = match membership {
            Some(_) => members.own.as_ref().map(|own| own.id.clone()),
            None => Some(MemberId::new("gateway")),
        };
        if let Some(id) = &own_id
            && let Some(current) = self.parts.announcement(id, self.fleet.wall_offset)
            && let Some(announced) = self.pace.announce(now, &current)
        {
            let address = members.own.as_ref().map(|own| seal_context(&own.id, &own.address));
            self.parts.announce(&announced, &address.unwrap_or_default());
            self.announced = Some(announced);
        }
        let peers = members.others.iter().map(|known| &known.member);
        let peers = peers.map(|member| {
            Peer::new(&member.id, member.state, &member.properties).at(&member.address)
        });
        if self.fleet.update(now, own_id.as_ref().zip(self.announced.as_ref()), peers) {
            log_changes(&board.view(), self.fleet.view(), shared.events());
            board.publish(Arc::clone(self.fleet.view()));
            board.refused.store(self.fleet.refused(), Relaxed);
            self.parts.mailbox.cell().sent();
        }
        self.alarm.set_by(now + self.pause(), shared.clock(), context, |this, context| {
            this.alarm.fired();
            this.refresh(context);
        });
        self.warn_of_duplicates(now);
    }

    fn warn_of_duplicates(&mut self, now: Millis) {
        let count = self.fleet.view().ignored.duplicate;
        if count == 0 {
            self.duplicate_warning_at = None;
        } else if now >= *self.duplicate_warning_at.get_or_insert(now + DUPLICATE_DELAY) {
            self.duplicate_warning_at = Some(now + DUPLICATE_INTERVAL);
            let hint = "give each gateway its own fleet.member_id";
            event!(
                Warn as Significance::Fault,
                "fleet_name_taken_twice",
                count,
                hint = quoted(hint)
            );
        }
    }

    fn pause(&self) -> Millis {
        let FleetParts { shared, board, .. } = &self.parts;
        if !shared.config().fleet.cluster_id.is_empty() {
            return INTERVAL;
        }
        // Without a fleet the load is only displayed, not announced. The first announcement waits
        // for our own member, whose arrival does not change the view.
        let may_change =
            self.announced.as_ref().is_none_or(|announced| announced.load != Load::default());
        // Set first, so that a client that connects now either sees the flag or is counted.
        board.idle.swap(true, AcqRel);
        if !may_change && shared.admission().sessions() == 0 {
            return IDLE_INTERVAL;
        }
        board.idle.store(false, Relaxed);
        self.pace.interval.max(INTERVAL)
    }
}

impl FleetParts {
    /// Our current announcement, once clients can connect. A step of the wall clock changes its start
    /// time, so that it is announced again with a new seal.
    fn announcement(&self, id: &MemberId, wall_offset: Millis) -> Option<Announcement> {
        let listeners = self.board.listeners.load_full()?;
        let config = self.shared.config();
        let fleet = &config.fleet;
        let name = if fleet.member_id.is_empty() { id.as_str() } else { &fleet.member_id };
        let usage = self.shared.usage();
        let total = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
        Some(Announcement {
            cluster_id: fleet.cluster_id.clone(),
            member_id: name.to_owned(),
            rack: fleet.rack_id.clone(),
            grpc: listeners.grpc.clone(),
            rest: listeners.rest.clone(),
            version: beegate_runtime::build_id::get().to_owned(),
            started: (self.started + wall_offset).0,
            sequence: 0,
            draining: self.board.draining.load(Relaxed) || !self.board.ready.load(Relaxed),
            load: Load {
                connections: usage.connections(Frontend::Grpc).staying(),
                streams: total(usage.streams.load(Relaxed)),
                polls: total(usage.polls.sum(|polls| polls)),
                in_flight: total(self.shared.admission().in_flight() as u64),
                rest_connections: usage.connections(Frontend::Rest).staying(),
            },
            shares_keys: shares_keys(&config),
            access_rules: self.shared.access().rules().digest(),
        })
    }

    fn announce(&self, announced: &Announcement, context: &str) {
        let Some(membership) =
            self.membership.as_ref().filter(|_| !announced.cluster_id.is_empty())
        else {
            return;
        };
        match announced.to_sealed_property(&self.secret, context, wall()) {
            Ok(text) => {
                membership.set_property(PROPERTY, Some(text));
                self.board.announced.fetch_add(1, Relaxed);
            }
            // The configuration is validated, so only an unusual host name can cause this.
            Err(error) => event!(Error, "fleet_not_announced", cause = quoted(error)),
        }
    }
}

fn log_changes(old: &beegate_fleet::FleetView, new: &beegate_fleet::FleetView, events: &Events) {
    for member in new.members.iter().filter(|member| !member.own) {
        let Announcement { member_id: id, rack, grpc, draining, .. } = &member.announcement;
        match old.member(id) {
            None => {
                event!(Info, "fleet_member_joined", id, rack, grpc);
                events.record(Kind::MemberJoined, id, format!("Gateway {id} joined the fleet"));
            }
            Some(before) if before.is_usable() != member.is_usable() => {
                let suspect = member.suspect;
                event!(Info, "fleet_member", id, draining, suspect);
            }
            Some(_) => {}
        }
    }
    for gone in old.members.iter().filter(|one| new.member(&one.announcement.member_id).is_none()) {
        let id = &gone.announcement.member_id;
        event!(Info, "fleet_member_left", id);
        events.record(Kind::MemberLeft, id, format!("Gateway {id} left the fleet"));
    }
    for peer in new.unauthenticated.iter().filter(|one| !old.unauthenticated.contains(one)) {
        let beegate_fleet::UnauthenticatedPeer { member_id: id, gossip_id, grpc, reason } = peer;
        event!(
            Warn,
            "fleet_stranger",
            id,
            gossip_id = gossip_id.as_str(),
            grpc,
            cause = quoted(reason)
        );
    }
}

impl Actor for FleetActor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.refresh(context);
    }
}

impl Supervised for FleetActor {
    fn restarting(&mut self, _: &mut Self::Context) {
        *self = Self::new(self.parts.clone());
    }
}

impl Handler<Mail<Refresh>> for FleetActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Refresh>, context: &mut Self::Context) {
        let Refresh = mail.open();
        self.refresh(context);
    }
}
