//! One session per client connection.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::Version;
use tokio::sync::{Notify, OwnedSemaphorePermit};

use super::turn::Turn;
use crate::addresses::Counted;
use crate::limits::goaway::CloseSignal;
use crate::pages::Arrived;
use beegate_actors::gateway::{Activity, SessionHandle};
use beegate_error::GatewayError;
use beegate_request_log::Client;

/// What is kept with a connection for its requests; it ends with the connection.
#[derive(Debug)]
pub(super) struct Connection {
    /// The session, or why there is none: the first request of the connection is answered with that.
    pub(super) session: Result<SessionHandle, GatewayError>,
    /// As the request log knows it.
    pub(super) client: Arc<Client>,
    /// What it is doing.
    pub(super) activity: Arc<Activity>,
    /// Whether its client is to go: HTTP/2 is told at once, HTTP/1.1 with the next answer.
    pub(super) close_signal: CloseSignal,
    /// Answers with status 408 that we gave and that have not left.
    pub(super) timeouts: Rc<Cell<u32>>,
    /// Whether its client can say anything more.
    pub(super) half_close: Rc<HalfClose>,
    /// How its requests wait for their bodies.
    pub(super) turn: Rc<Turn>,
    /// How it came.
    pub(super) arrived: Arrived,
    pub(super) _place: Option<(OwnedSemaphorePermit, Counted)>,
}

/// That a client closed its half of the connection. Most that do are gone, and some wait for the answer:
/// what is written to the former their system refuses. So they get an interim answer (RFC 9110, 15.2),
/// and the connection looks for the refusal.
#[derive(Debug, Default)]
pub(super) struct HalfClose {
    eof: Cell<bool>,
    /// How often something came from the client.
    reads: Cell<u64>,
    waiting: Notify,
    /// Whether who said it can still hear. With TLS nobody can, and HTTP/2 has other ways to wait.
    hears: bool,
    should_probe: Cell<bool>,
}

/// How often a connection looks whether something was refused.
const LOOK: Duration = Duration::from_millis(100);

impl HalfClose {
    /// Of a client that can hear afterwards, or not.
    pub(super) fn new(hears: bool) -> Self {
        Self { hears, ..Self::default() }
    }

    /// Something else was read.
    pub(super) fn record_read(&self) {
        self.reads.set(self.reads.get() + 1);
    }

    /// How often something came; it changes with the next request.
    pub(super) fn reads(&self) -> u64 {
        self.reads.get()
    }

    /// It was read.
    pub(super) fn record_eof(&self) {
        if !self.eof.replace(true) {
            self.waiting.notify_waiters();
        }
    }

    /// Whether it was read.
    pub(super) fn is_eof(&self) -> bool {
        self.eof.get()
    }

    /// Whether who said it may wait for the answer of a request of this version.
    pub(super) fn is_supported(&self, version: Version) -> bool {
        self.hears && version == Version::HTTP_11
    }

    /// Resolves when it is read.
    pub(super) async fn eof(&self) {
        // Nothing runs between the look and the wait: both are on the connection's thread.
        if !self.is_eof() {
            self.waiting.notified().await;
        }
    }

    /// What `serving` gives. If the client can say nothing more before that, it is asked whether it is there;
    /// if it is not, the connection ends, and `serving` with it.
    pub(super) async fn watch<T>(&self, serving: impl Future<Output = T>) -> T {
        let asking = async {
            self.eof().await;
            self.should_probe.set(true);
            loop {
                // The connection looks whenever it runs.
                tokio::time::sleep(LOOK).await;
            }
        };
        let served = tokio::select! {
            biased;
            served = serving => served,
            never = asking => never,
        };
        self.should_probe.set(false);
        served
    }

    /// Whether the client is to be asked now. It is asked once for each request.
    pub(super) fn should_probe(&self) -> bool {
        self.should_probe.replace(false)
    }
}

impl Connection {
    /// A connection from `peer` with this session.
    pub(super) fn new(
        session: Result<SessionHandle, GatewayError>,
        peer: SocketAddr,
        arrived: Arrived,
        last_word: HalfClose,
        place: Option<(OwnedSemaphorePermit, Counted)>,
    ) -> Self {
        let (client, activity) = match &session {
            Ok(session) => (Arc::clone(session.client()), Arc::clone(session.activity())),
            Err(_refused) => (Client::new(0, Some(peer), None), Activity::new()),
        };
        Self {
            session,
            client,
            activity,
            close_signal: CloseSignal::default(),
            timeouts: Rc::default(),
            half_close: Rc::new(last_word),
            turn: Rc::default(),
            arrived,
            _place: place,
        }
    }

    /// Whether it can serve no more requests.
    pub(super) fn is_closed(&self) -> bool {
        self.session.as_ref().map_or(true, |session| !session.is_open())
    }
}
