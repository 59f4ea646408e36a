//! The actor that collects observations, expires rules, and exchanges both with the fleet.

use std::sync::Arc;

use actix::{Actor, Context, Handler, Supervised};

use super::peers::Peers;
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::WORKERS;
use crate::runtime::supervise;
use crate::shared::Shared;
use beegate_model::Millis;
use beegate_runtime::task;

/// The kind of this actor.
const KIND: &str = "workers";
/// How long observations accumulate before they are collected.
const COLLECT_AFTER: Millis = Millis(1_000);

/// What needs the actor's attention.
#[derive(Clone, Copy, Debug)]
pub(super) enum Changed {
    Observations,
    /// The rules, the fleet or the cluster.
    Rules,
}

pub(super) struct WorkersActor {
    shared: Shared,
    peers: Peers,
    collect_at: Option<Millis>,
    alarm: Alarm,
}

pub(super) fn start(shared: &Shared, peers: &Peers) -> Mailbox<WorkersActor> {
    let cell = shared.register(KIND, &[], Arc::new(()));
    let (executor, supervision) = (shared.spawner().control(), shared.supervision(WORKERS));
    let (shared, peers) = (shared.clone(), peers.clone());
    supervise::start(executor, cell, supervision, move |_| WorkersActor {
        shared,
        peers,
        collect_at: None,
        alarm: Alarm::default(),
    })
}

impl WorkersActor {
    fn advance(&mut self, context: &mut Context<Self>) {
        let clock = self.shared.clock();
        if self.collect_at.is_some_and(|at| at <= clock.now()) {
            self.collect();
        }
        if let Some(due) = self.exchange_rules().into_iter().chain(self.collect_at).min() {
            self.alarm.set_by(due, clock, context, |this, context| {
                this.alarm.fired();
                this.advance(context);
            });
        }
    }

    fn collect(&mut self) {
        let (results, next) = self.shared.workers().collect(|ledger, now| {
            let next = ledger.next_deadline().map(|at| at.max(now + COLLECT_AFTER));
            (ledger.take_results_to_forward(), next)
        });
        self.collect_at = next;
        if !results.is_empty() {
            let peers = self.peers.clone();
            task::spawn_local(async move { peers.forward(results).await });
        }
    }

    /// Sends the requests that are due, and returns when the next ones are.
    fn exchange_rules(&self) -> Option<Millis> {
        let mut members = self.peers.others();
        members.retain(|member| member.authenticated);
        let names = members.iter().map(|one| (one.announcement.member_id.as_str(), one.suspect));
        let (names, has_brokers) =
            (names.collect::<Vec<_>>(), !self.shared.view().brokers.is_empty());
        let requests = self.shared.job_rules().update(|rules, now| {
            rules.set_peers(&names, has_brokers, now);
            rules.requests(now)
        });
        for (name, request) in requests {
            let member = members.iter().find(|one| one.announcement.member_id == name).cloned();
            let (Some(member), peers) = (member, self.peers.clone()) else { continue };
            task::spawn_local(async move {
                if let Err(error) = peers.exchange(&member, request).await {
                    log::debug!("event=job_rules_not_exchanged id={name} cause=\"{error}\"");
                }
            });
        }
        self.shared.job_rules().read(|rules| rules.next_deadline(self.shared.clock().now()))
    }
}

impl Actor for WorkersActor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.advance(context);
    }
}

impl Supervised for WorkersActor {
    fn restarting(&mut self, _: &mut Self::Context) {
        self.alarm = Alarm::default();
        self.collect_at = Some(self.shared.clock().now() + COLLECT_AFTER);
    }
}

impl Handler<Mail<Changed>> for WorkersActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Changed>, context: &mut Self::Context) {
        if let Changed::Observations = mail.open() {
            let at = self.shared.clock().now() + COLLECT_AFTER;
            self.collect_at = Some(self.collect_at.map_or(at, |earlier| earlier.min(at)));
        }
        self.advance(context);
    }
}
