//! The link between a session actor and the frontend task that drives its socket.

use std::pin::pin;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::channel::mpsc;

use super::actor::{Connection, GoAway, Message, Session};
use super::lifetime::ConnectionLimits;
use crate::runtime::mailbox::Mailbox;
use beegate_metrics::connections::Connections;

/// Carries the session's decisions to its frontend. Dropping it reports that the connection has
/// closed.
#[derive(Debug)]
pub struct ConnectionControl {
    session: Mailbox<Session>,
    go_away: mpsc::UnboundedReceiver<GoAway>,
}

impl ConnectionControl {
    pub(super) fn attach(
        session: Mailbox<Session>,
        limits: ConnectionLimits,
        metrics: Arc<Connections>,
    ) -> Self {
        let (frontend, go_away) = mpsc::unbounded();
        session.send(Message::Connected(Connection { frontend, metrics }, limits));
        Self { session, go_away }
    }

    /// Resolves when the frontend must close the connection, which includes a panic of the session.
    /// `shutdown` resolves when the frontend drains. `go_away` is called at most once, when the
    /// client should finish its calls and reconnect.
    pub async fn run(mut self, shutdown: impl Future<Output = ()>, go_away: impl Fn()) {
        let (mut shutdown, mut draining) = (pin!(shutdown), false);
        loop {
            tokio::select! {
                next = self.go_away.next() => match next {
                    Some(GoAway) => go_away(),
                    None => return,
                },
                () = &mut shutdown, if !draining => {
                    draining = true;
                    self.session.send(Message::Drain);
                }
            }
        }
    }
}

impl Drop for ConnectionControl {
    fn drop(&mut self) {
        self.session.send(Message::Disconnected);
    }
}
