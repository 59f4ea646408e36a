//! Decides whether this gateway is cut off from the cluster, and then moves its clients.
//!
//! It reads the command path after each change of the view, and every second while that is closed.
//! Then it also asks the other gateways about theirs. The rules are in [`Isolation`].

mod clients;

use std::sync::Arc;

use actix::{Actor, ActorFutureExt as _, AsyncContext as _, Context, Handler, Supervised, fut};

pub(crate) use clients::Clients;

use crate::leader::CommandPath;
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::ISOLATION;
use crate::runtime::supervise;
use crate::shared::Shared;
use crate::workers::handle::Workers;
use beegate_model::{Millis, event};
use beegate_routing::isolation::Isolation;

/// The kind of this actor.
const KIND: &str = "isolation";
/// Reading the command path visits every actor, so not every change of the view does that.
const CHECK_INTERVAL: Millis = Millis(1_000);
/// How long a gateway that is cut off gives its load balancer to notice, before it moves its
/// clients. It repeats that at this interval, because some come back.
const MOVE_INTERVAL: Millis = Millis(5_000);

/// The command path may have changed. Without this message, an idle gateway would need a timer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Recheck;

pub(crate) struct IsolationActor {
    shared: Shared,
    workers: Workers,
    clients: Clients,
    isolation: Isolation,
    /// The verdict that it has published.
    is_cut_off: bool,
    move_at: Option<Millis>,
    /// Whether it waits for the other gateways. Their response leads to the next check.
    is_asking: bool,
    alarm: Alarm,
}

/// Starts the actor.
pub(crate) fn start(
    shared: &Shared,
    workers: Workers,
    clients: Clients,
) -> Mailbox<IsolationActor> {
    let cell = shared.register(KIND, &[], Arc::new(()));
    let supervision = shared.supervision(ISOLATION);
    let actor_shared = shared.clone();
    let make = move |_| IsolationActor {
        shared: actor_shared,
        workers,
        clients,
        isolation: Isolation::default(),
        is_cut_off: false,
        move_at: None,
        is_asking: false,
        alarm: Alarm::default(),
    };
    let mailbox = supervise::start(shared.spawner().control(), cell, supervision, make);
    let follower = mailbox.clone();
    shared.on_view(move |_| follower.send(Recheck));
    mailbox
}

impl IsolationActor {
    fn check_later(&mut self, context: &mut Context<Self>) {
        if self.is_asking {
            return;
        }
        let clock = self.shared.clock();
        self.alarm.set_by(clock.now() + CHECK_INTERVAL, clock, context, |this, context| {
            this.alarm.fired();
            this.check(context);
        });
    }

    fn check(&mut self, context: &mut Context<Self>) {
        if self.observe() {
            self.move_at = None;
            return;
        }
        self.is_asking = true;
        let workers = self.workers.clone();
        let asking =
            fut::wrap_future::<_, Self>(async move { workers.peer_reaches_leader().await });
        context.spawn(asking.map(|reaches_leader, this, context| {
            this.is_asking = false;
            this.hear(reaches_leader);
            this.check_later(context);
        }));
    }

    /// Moves the clients if another gateway keeps reaching a leader. `None` if none has responded.
    fn hear(&mut self, reaches_leader: Option<bool>) {
        let now = self.shared.clock().now();
        let is_served_elsewhere = reaches_leader.is_some_and(|it| self.isolation.hear(now, it));
        // The peers may have taken seconds to respond.
        let is_open = self.observe();
        if is_open || !is_served_elsewhere {
            self.move_at = None;
        } else if now >= *self.move_at.get_or_insert(now + MOVE_INTERVAL) {
            self.move_at = Some(now + MOVE_INTERVAL);
            self.clients.move_away();
        }
    }

    /// Records the command path and publishes the verdict. Returns whether the path is open.
    fn observe(&mut self) -> bool {
        let view = self.shared.view_owned();
        let is_open = CommandPath::of(&self.shared).is_open;
        self.isolation.observe(self.shared.clock().now(), &view, is_open);
        if self.is_cut_off != self.isolation.is_cut_off() {
            self.is_cut_off = !self.is_cut_off;
            self.clients.set_cut_off(self.is_cut_off);
            if self.is_cut_off {
                event!(Warn, "gateway_cut_off", known_brokers = view.brokers.len());
            } else {
                event!(Info, "gateway_reconnected");
            }
        }
        is_open
    }
}

impl Actor for IsolationActor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.check_later(context);
    }
}

impl Supervised for IsolationActor {
    /// The verdict stays, or a gateway that is cut off would take clients again for a while.
    fn restarting(&mut self, _: &mut Self::Context) {
        self.is_asking = false;
        self.alarm = Alarm::default();
    }
}

impl Handler<Mail<Recheck>> for IsolationActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Recheck>, context: &mut Self::Context) {
        let Recheck = mail.open();
        self.check_later(context);
    }
}
