//! The link between a session actor and the frontend task that drives its socket.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::channel::mpsc;

use super::actor::{Connection, GoAway, Message, Session};
use super::lifetime::ConnectionLimits;
use super::state::SessionState;
use crate::runtime::mailbox::Mailbox;
use beegate_metrics::connections::Connections;

/// Carries the session's decisions to its frontend. Dropping it reports that the connection has
/// closed.
#[derive(Debug)]
pub struct ConnectionControl {
    session: Mailbox<Session>,
    state: Arc<SessionState>,
    go_away: mpsc::UnboundedReceiver<GoAway>,
}

impl ConnectionControl {
    /// How long a connection that must close stays open to send its last responses.
    pub const LINGER: Duration = Duration::from_millis(400);

    pub(super) fn attach(
        session: Mailbox<Session>,
        state: Arc<SessionState>,
        limits: ConnectionLimits,
        metrics: Arc<Connections>,
    ) -> Self {
        let (frontend, go_away) = mpsc::unbounded();
        session.send(Message::Connected(Connection { frontend, metrics }, limits));
        Self { session, state, go_away }
    }

    /// Resolves when the frontend must close the connection, which includes a panic of the session.
    /// `shutdown` resolves when the frontend drains, and `give_up` when it can wait no longer for
    /// the connection. `go_away` asks the client to finish its calls and reconnect.
    pub async fn run(mut self, shutdown: impl Future, give_up: impl Future, go_away: impl Fn()) {
        let mut shutdown = pin!(shutdown);
        let mut give_up = pin!(give_up);
        let mut draining = false;
        loop {
            tokio::select! {
                next = self.go_away.next() => match next {
                    Some(GoAway) => go_away(),
                    None => break,
                },
                _ = &mut shutdown, if !draining => {
                    draining = true;
                    self.session.send(Message::Drain);
                }
                _ = &mut give_up => break,
            }
        }
        go_away();
        // Clients and proxies repeat a command whose connection closes, but not an aborted one.
        self.state.interrupt.cancel();
        // The response of a call that has just ended may not have reached the socket yet.
        let activity = &self.state.activity;
        if activity.idle_since().is_none_or(|since| activity.age() < since + Self::LINGER) {
            tokio::time::sleep(Self::LINGER).await;
        }
    }
}

impl Drop for ConnectionControl {
    fn drop(&mut self) {
        self.session.send(Message::Disconnected);
    }
}
