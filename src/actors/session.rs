//! One client connection: what it may have in flight, and what it did.
//!
//! Commands are admitted against its state and go straight to the dispatcher. The actor holds the
//! connection's place among all until it is closed. It is not restarted after a panic: the session takes no
//! more commands, and its frontend closes the connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use actix::{Actor, ActorContext, Context, Handler, Supervised};
use serde_json::{Value, json};

use crate::admission::budget::{Budget, Permit};
use crate::admission::quotas::Seat;
pub use crate::client::SessionInfo;
use crate::runtime::cell::Observe;
use crate::runtime::counter::Counted;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::supervise::{self, Policy};
use crate::shared::Shared;
use beegate_error::GatewayError;
use beegate_model::Frontend;
use beegate_request_log::Client;

/// Kind of this actor.
pub const KIND: &str = "session";

/// Of a session, what the frontend, the actor and the admin endpoint share.
#[derive(Debug)]
pub(super) struct SessionState {
    pub id: u64,
    pub info: SessionInfo,
    /// The client as the request log knows it.
    pub client: Arc<Client>,
    /// The data thread that it is on.
    pub thread: usize,
    pub in_flight: Budget,
    pub seat: Seat,
    pub commands: AtomicU64,
    pub refused: AtomicU64,
    pub polls: AtomicU64,
    pub streams: AtomicU64,
    pub open_polls: Arc<AtomicU64>,
    pub open_streams: Arc<AtomicU64>,
    _place: Permit,
    /// Counts a gRPC connection.
    _connection: Option<Counted>,
}

impl Observe for SessionState {
    fn observe(&self) -> Value {
        json!({
            "frontend": match self.info.frontend {
                Frontend::Grpc => "grpc",
                Frontend::Rest => "rest",
            },
            "peer": self.info.peer.map(|peer| peer.to_string()),
            "forwarded_for": self.client.forwarded_for().map(|client| client.to_string()),
            "principal": self.info.principal.as_ref().map(|principal| json!({
                "name": &*principal.name,
                "source": principal.source.as_str(),
            })),
            "user_agent": self.client.user_agent(),
            "caller": self.client.principal(),
            "in_flight": self.in_flight.used(),
            "in_flight_limit": self.in_flight.limit(),
            "commands": self.commands.load(Relaxed),
            "refused": self.refused.load(Relaxed),
            "polls": self.polls.load(Relaxed),
            "streams": self.streams.load(Relaxed),
            "open_polls": self.open_polls.load(Relaxed),
            "open_streams": self.open_streams.load(Relaxed),
        })
    }
}

/// See the module.
#[derive(Debug)]
pub struct Session {
    mailbox: Mailbox<Session>,
    _state: Arc<SessionState>,
}

/// The connection is gone.
#[derive(Debug)]
pub struct Close;

/// Opens a session on a data thread.
///
/// # Errors
/// [`GatewayError::Overloaded`], [`GatewayError::ShuttingDown`].
pub(super) fn open(
    shared: &Shared,
    id: u64,
    info: SessionInfo,
    thread: usize,
) -> Result<(Mailbox<Session>, Arc<SessionState>), GatewayError> {
    let place = shared.admission().admit_session()?;
    let connections = &shared.usage().connections;
    let connection = (info.frontend == Frontend::Grpc).then(|| Counted::count(connections));
    let state = Arc::new(SessionState {
        id,
        client: Client::new(id, info.peer, info.principal.clone()),
        info,
        thread,
        in_flight: shared.admission().session_budget(),
        seat: Seat::default(),
        commands: AtomicU64::new(0),
        refused: AtomicU64::new(0),
        polls: AtomicU64::new(0),
        streams: AtomicU64::new(0),
        open_polls: Arc::default(),
        open_streams: Arc::default(),
        _place: place,
        _connection: connection,
    });
    let observed: Arc<SessionState> = Arc::clone(&state);
    let cell = shared.register(KIND, &[("id", id.to_string())], observed);
    let supervision = shared.supervision(Policy::Never);
    let own = Arc::clone(&state);
    let mailbox =
        supervise::start(shared.spawner().nth(thread), cell, supervision, move |mailbox| Session {
            mailbox,
            _state: own,
        });
    Ok((mailbox, state))
}

impl Actor for Session {
    type Context = Context<Self>;
}

impl Supervised for Session {}

impl Handler<Mail<Close>> for Session {
    type Result = ();

    fn handle(&mut self, mail: Mail<Close>, context: &mut Self::Context) {
        let Close = mail.open();
        self.mailbox.cell().exit();
        context.stop();
    }
}
