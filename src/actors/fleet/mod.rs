//! This gateway among those of its fleet: tells them of itself and keeps who they are.
//!
//! Beside the path of a command: the members' properties come from gossip, what this gateway is and has
//! to do from the frontends and the sessions' counts; the view goes out through the
//! [door](handle::FleetDoor), our announcement as a property of our gossip member. Rules:
//! [`beegate_fleet`].
//!
//! Invariant: the view follows from the members' properties, so a restarted actor comes to the same.

mod board;
mod handle;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Relaxed};

use actix::{Actor, Context, Handler, Supervised};

pub use board::Listeners;
pub use handle::FleetHandle;

use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::FLEET;
use crate::runtime::supervise;
use crate::shared::Shared;
use beegate_fleet::{Announcement, Fleet, Load, PROPERTY, Pace, Peer, Secret, seal_context};
use beegate_model::{MemberId, Millis};
use beegate_net::membership::Membership;
use beegate_runtime::clock::whole_millis;
use board::Board;

/// Kind of this actor.
pub const KIND: &str = "fleet";
/// How often is looked at loads. News of members come by themselves.
const LOOK: Millis = Millis(1_000);
/// The same outside a fleet and without clients.
const LOOK_AT_REST: Millis = Millis(30_000);

/// Something may have changed.
#[derive(Clone, Copy, Debug)]
pub struct Look;

#[derive(Clone)]
struct FleetParts {
    mailbox: Mailbox<FleetActor>,
    shared: Shared,
    /// None where the view of the cluster is fixed.
    membership: Option<Membership>,
    board: Arc<Board>,
    /// When this process started.
    started: Millis,
    secret: Secret,
}

/// See the module.
pub struct FleetActor {
    parts: FleetParts,
    fleet: Fleet,
    pace: Pace,
    /// What we last told, or would have told if there were others.
    told: Option<Announcement>,
    alarm: Alarm,
}

/// Starts the actor. Until [`FleetHandle::serve`] the view has nobody but others. `advertised_host` is
/// what members know us by.
#[must_use]
pub fn start(
    shared: &Shared,
    membership: Option<Membership>,
    advertised_host: &str,
) -> FleetHandle {
    let board = Arc::new(Board::new(&shared.config().fleet.cluster_id));
    let observed: Arc<Board> = Arc::clone(&board);
    let cell = shared.register(KIND, &[], observed);
    let supervision = shared.supervision(FLEET);
    let started = shared.clock().now();
    let (kept, theirs) = (Arc::clone(&board), shared.clone());
    let mailbox = supervise::start(shared.spawner().control(), cell, supervision, move |mailbox| {
        let secret = {
            let config = theirs.config();
            Secret::new(&config.fleet.secret, config.fleet.admit_unproven)
        };
        let parts =
            FleetParts { mailbox, shared: theirs, membership, board: kept, started, secret };
        FleetActor::new(parts)
    });
    let follower = mailbox.clone();
    shared.on_view(move |_| follower.send(Look));
    FleetHandle::new(shared.clone(), board, move || mailbox.send(Look), advertised_host)
}

impl FleetActor {
    fn new(parts: FleetParts) -> Self {
        let (fleet, pace) = {
            let config = parts.shared.config();
            let interval = Millis(whole_millis(config.fleet.load_interval));
            let fleet = Fleet::guarded(&config.fleet.cluster_id, parts.secret.clone());
            (fleet, Pace::new(interval))
        };
        Self { parts, fleet, pace, told: None, alarm: Alarm::default() }
    }

    fn look(&mut self, context: &mut Context<Self>) {
        let FleetParts { shared, membership, board, .. } = &self.parts;
        let now = shared.clock().now();
        let members = membership.as_ref().map(Membership::members).unwrap_or_default();
        self.pace.members = members.others.len();
        let own_id = match membership {
            Some(_) => members.own.as_ref().map(|own| own.id.clone()),
            None => Some(MemberId::new("gateway")),
        };
        if let Some(id) = &own_id
            && let Some(we) = self.parts.announcement(id)
            && let Some(told) = self.pace.announce(now, &we)
        {
            let address = members.own.as_ref().map(|own| seal_context(&own.id, &own.address));
            self.parts.tell(&told, &address.unwrap_or_default(), now);
            self.told = Some(told);
        }
        let peers = members.others.iter().map(|known| &known.member);
        let peers = peers.map(|member| {
            Peer::new(&member.id, member.state, &member.properties).at(&member.address)
        });
        if self.fleet.update(now, own_id.as_ref().zip(self.told.as_ref()), peers) {
            log_changes(&board.view(), self.fleet.view());
            board.publish(Arc::clone(self.fleet.view()));
            board.refused.store(self.fleet.refused(), Relaxed);
            self.parts.mailbox.cell().sent();
        }
        self.alarm.set_by(now + self.pause(), shared.clock(), context, |this, context| {
            this.alarm.fired();
            this.look(context);
        });
    }

    fn pause(&self) -> Millis {
        let FleetParts { shared, board, .. } = &self.parts;
        if !shared.config().fleet.cluster_id.is_empty() {
            return LOOK;
        }
        // Outside a fleet nobody is told, and the load is only shown.
        let shows_load = self.told.as_ref().is_some_and(|told| told.load != Load::default());
        // Said first: a client that comes now either sees it or is counted.
        board.resting.swap(true, AcqRel);
        if !shows_load && shared.admission().sessions() == 0 {
            return LOOK_AT_REST;
        }
        board.resting.store(false, Relaxed);
        self.pace.interval.max(LOOK)
    }
}

impl FleetParts {
    /// How we are, as soon as clients can come.
    fn announcement(&self, id: &MemberId) -> Option<Announcement> {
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
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started: self.started.0,
            sequence: 0,
            draining: self.board.leaving.load(Relaxed),
            load: Load {
                connections: usage.staying(),
                streams: total(usage.streams.load(Relaxed)),
                polls: total(usage.polls.sum(|polls| polls)),
                in_flight: total(self.shared.admission().in_flight() as u64),
            },
        })
    }

    fn tell(&self, told: &Announcement, place: &str, now: Millis) {
        let Some(membership) = self.membership.as_ref().filter(|_| !told.cluster_id.is_empty())
        else {
            return;
        };
        match told.to_sealed_property(&self.secret, place, now) {
            Ok(text) => {
                membership.set_property(PROPERTY, Some(text));
                self.board.announced.fetch_add(1, Relaxed);
            }
            // The configuration is checked; what is left is an odd name of this machine.
            Err(error) => log::error!("event=fleet_not_announced cause=\"{error}\""),
        }
    }
}

fn log_changes(old: &beegate_fleet::FleetView, new: &beegate_fleet::FleetView) {
    for member in new.members.iter().filter(|member| !member.own) {
        let Announcement { member_id: id, rack, grpc, draining, .. } = &member.announcement;
        match old.member(id) {
            None => log::info!("event=fleet_member_joined id={id} rack={rack} grpc={grpc}"),
            Some(before) if before.is_usable() != member.is_usable() => {
                let suspect = member.suspect;
                log::info!("event=fleet_member id={id} draining={draining} suspect={suspect}");
            }
            Some(_) => {}
        }
    }
    for gone in old.members.iter().filter(|one| new.member(&one.announcement.member_id).is_none()) {
        log::info!("event=fleet_member_left id={}", gone.announcement.member_id);
    }
    for stranger in new.unauthenticated.iter().filter(|one| !old.unauthenticated.contains(one)) {
        let beegate_fleet::UnauthenticatedPeer { member_id: id, gossip_id, grpc, reason: because } =
            stranger;
        log::warn!(
            "event=fleet_stranger id={id} gossip_id={} grpc={grpc} cause=\"{because}\"",
            gossip_id.as_str()
        );
    }
    if new.ignored.duplicate > old.ignored.duplicate {
        log::warn!(
            "event=fleet_name_taken_twice count={} hint=\"set fleet.member_id, each its own\"",
            new.ignored.duplicate
        );
    }
}

impl Actor for FleetActor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.look(context);
    }
}

impl Supervised for FleetActor {
    fn restarting(&mut self, _: &mut Self::Context) {
        *self = Self::new(self.parts.clone());
    }
}

impl Handler<Mail<Look>> for FleetActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Look>, context: &mut Self::Context) {
        let Look = mail.open();
        self.look(context);
    }
}
