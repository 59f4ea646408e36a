//! An HTTP server that runs actix services on the gateway's threads.
//!
//! A thread gets a service instance with its first connection. A connection is assigned to the
//! thread with the fewest and stays there. Clients that connected before the shutdown are served,
//! even if they had not been accepted yet.
//!
//! The modules below serve the connections of all ports. A new one meets them in about this order:
//!
//! | module | subject |
//! |---|---|
//! | `listeners` | binding, accepting and closing a port |
//! | [`descriptors`] | the reserve of file descriptors |
//! | [`proxies`] | the PROXY protocol, and the client addresses that trusted proxies report |
//! | `addresses` | the limit on connections per client address |
//! | [`handshakes`] | TLS handshakes |
//! | [`limits`] | HTTP/2 frames: flood protection and GOAWAY |
//! | [`operator_port`] | the server of the admin and monitoring ports, whose endpoints are in `beegate-admin` |

pub(crate) mod addresses;
pub mod descriptors;
pub(crate) mod filtered;
pub mod handshakes;
pub mod limits;
pub(crate) mod listeners;
pub mod operator_port;
pub(crate) mod protocols;
pub mod proxies;

use std::fmt;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use actix_service::{Service, ServiceFactory};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tokio_util::task::TaskTracker;

use beegate_actors::gateway::{ConnectionControl, Gateway, ServingThread};
use beegate_model::event;
use beegate_runtime::os;
use beegate_runtime::subsystem::Subsystem;
use descriptors::Peer;

/// Pause after a failed accept, which usually means that file descriptors ran out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The threads that serve a port.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Threads {
    /// The first n data threads; 0 means all.
    Data(usize),
    /// The admin thread.
    Operators,
}

impl Threads {
    fn next(self, gateway: &Gateway) -> ServingThread {
        match self {
            Self::Data(most) => gateway.thread_for_client(most),
            Self::Operators => gateway.thread_for_operator(),
        }
    }
}

/// A bound port and its settings.
#[derive(Debug)]
pub(crate) struct Port {
    /// What it means if the port stops accepting connections.
    pub(crate) subsystem: Subsystem,
    pub(crate) listeners: Vec<std::net::TcpListener>,
    pub(crate) threads: Threads,
    /// Maximum number of connections. Further ones wait in the backlog.
    pub(crate) connections: usize,
    /// Grace period for open connections on shutdown.
    pub(crate) grace: Duration,
}

/// The context in which a service instance is created.
#[derive(Clone, Debug)]
pub(crate) struct ServiceContext {
    /// The index of its data thread.
    pub(crate) thread: usize,
    /// Signals the shutdown.
    pub(crate) end: CancellationToken,
    /// Signals the end of the grace period, shortly before the connections are aborted.
    pub(crate) overdue: CancellationToken,
}

/// A running server. As a future it resolves when the server has stopped. Dropping it does not stop
/// the server.
pub struct Server {
    handle: ServerHandle,
    stopped: Pin<Box<WaitForCancellationFutureOwned>>,
}

/// Stops a server. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ServerHandle {
    end: CancellationToken,
    /// Signals that the port is closed.
    closed: CancellationToken,
    /// Aborts the remaining connections.
    abort: CancellationToken,
    stopped: CancellationToken,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("handle", &self.handle).finish_non_exhaustive()
    }
}

impl Future for Server {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.stopped.as_mut().poll(cx)
    }
}

impl ServerHandle {
    /// Begins a graceful stop, and waits only until the port is closed.
    pub async fn close(&self) {
        self.end.cancel();
        self.closed.cancelled().await;
    }

    /// Stops accepting connections. If `graceful`, open ones get the grace period to finish.
    pub async fn stop(&self, graceful: bool) {
        if !graceful {
            self.abort.cancel();
        }
        self.end.cancel();
        self.stopped.cancelled().await;
    }
}

/// An accepted connection that is being handed to its thread.
type Accepted = (std::net::TcpStream, ServingThread, OwnedSemaphorePermit);

impl Server {
    /// Serves the port, calling `service` on each thread to create its instance.
    pub(crate) fn start<S>(
        port: Port,
        gateway: &Gateway,
        service: impl Fn(ServiceContext) -> S + Clone + Send + 'static,
    ) -> Self
    where
        S: ServiceFactory<TcpStream, Config = ()> + 'static,
    {
        let handle = ServerHandle {
            end: CancellationToken::new(),
            closed: CancellationToken::new(),
            abort: CancellationToken::new(),
            stopped: CancellationToken::new(),
        };
        let accept = Accept {
            port,
            gateway: gateway.clone(),
            handle: handle.clone(),
            overdue: CancellationToken::new(),
            tasks: TaskTracker::new(),
            workers: Vec::new(),
        };
        // The guard also fires if the thread exits.
        let stopped = handle.stopped.clone().drop_guard();
        let executor = match accept.port.threads {
            Threads::Data(_) => gateway.first_thread().clone(),
            Threads::Operators => gateway.thread_for_operator().executor,
        };
        executor.spawn(move || async move {
            let _stopped = stopped;
            accept.run(service).await;
        });
        let stopped = Box::pin(handle.stopped.clone().cancelled_owned());
        Self { handle, stopped }
    }

    /// Returns a handle that stops the server.
    pub fn handle(&self) -> ServerHandle {
        self.handle.clone()
    }
}

/// The accepting side of a server.
struct Accept {
    port: Port,
    gateway: Gateway,
    handle: ServerHandle,
    overdue: CancellationToken,
    tasks: TaskTracker,
    /// The channel to each thread that has a service, by thread index.
    workers: Vec<Option<mpsc::UnboundedSender<Accepted>>>,
}

impl Accept {
    async fn run<S>(mut self, service: impl Fn(ServiceContext) -> S + Clone + Send + 'static)
    where
        S: ServiceFactory<TcpStream, Config = ()> + 'static,
    {
        self.port.subsystem.clone().run(self.accept(service)).await;
        // Open connections are served until the shutdown, also if accepting has failed.
        self.handle.end.cancelled().await;
        self.handle.closed.cancel();
        self.workers.clear();
        self.tasks.close();
        let grace = async {
            tokio::time::sleep(self.port.grace).await;
            self.overdue.cancel();
            tokio::time::sleep(ConnectionControl::LINGER).await;
        };
        tokio::select! {
            () = self.tasks.wait() => return,
            () = grace => self.handle.abort.cancel(),
            () = self.handle.abort.cancelled() => {}
        }
        self.tasks.wait().await;
    }

    /// Accepts connections until the shutdown, and then closes the port.
    async fn accept<S>(&mut self, service: impl Fn(ServiceContext) -> S + Clone + Send + 'static)
    where
        S: ServiceFactory<TcpStream, Config = ()> + 'static,
    {
        let bound = std::mem::take(&mut self.port.listeners);
        let bound: io::Result<Vec<_>> = bound.into_iter().map(TcpListener::from_std).collect();
        let listeners = match bound {
            Ok(listeners) => listeners,
            Err(error) => return self.port.subsystem.died(error),
        };
        let permits = Arc::new(Semaphore::new(self.port.connections.min(Semaphore::MAX_PERMITS)));
        let end = self.handle.end.clone();
        loop {
            let accepted = async {
                // The semaphore is never closed.
                let permit = Arc::clone(&permits).acquire_owned().await.ok()?;
                Some((listeners::accept(&listeners).await, permit))
            };
            let accepted = tokio::select! {
                accepted = accepted => accepted,
                () = end.cancelled() => None,
            };
            match accepted {
                Some((Ok((stream, _)), permit)) => self.pass(stream, permit, &service),
                Some((Err(error), _)) => {
                    event!(Warn, "http_not_accepted", cause = quoted(error));
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
                None => break,
            }
        }
        for (stream, _) in listeners::close(listeners).await {
            if let Ok(permit) = Arc::clone(&permits).try_acquire_owned() {
                self.pass(stream, permit, &service);
            }
        }
    }

    /// Hands a connection to a thread, starting the thread's service if necessary.
    fn pass<S>(
        &mut self,
        stream: TcpStream,
        permit: OwnedSemaphorePermit,
        service: &(impl Fn(ServiceContext) -> S + Clone + Send + 'static),
    ) where
        S: ServiceFactory<TcpStream, Config = ()> + 'static,
    {
        let peer = match self.port.threads {
            Threads::Data(_) => Peer::Client,
            Threads::Operators => Peer::Operator,
        };
        if !descriptors::admits(os::descriptor(&stream), peer) {
            return;
        }
        // Deregister the socket, so that the serving thread can register it.
        let stream = match stream.into_std() {
            Ok(stream) => stream,
            Err(error) => return event!(Warn, "http_not_accepted", cause = quoted(error)),
        };
        let thread = self.port.threads.next(&self.gateway);
        if self.workers.len() <= thread.number {
            self.workers.resize(thread.number + 1, None);
        }
        let Some(worker) = self.workers.get_mut(thread.number) else { return };
        let worker = worker.get_or_insert_with(|| {
            let (sender, connections) = mpsc::unbounded_channel();
            let end = self.handle.end.clone();
            let overdue = self.overdue.clone();
            let serves = ServiceContext { thread: thread.number, end, overdue };
            let service = service.clone();
            let tasks = self.tasks.clone();
            let abort = self.handle.abort.clone();
            let own = tasks.token();
            let subsystem = self.port.subsystem.clone();
            thread.executor.spawn(move || async move {
                let working = async {
                    match service(serves).new_service(()).await {
                        Ok(service) => work(service, connections, tasks, abort).await,
                        Err(_) => subsystem.died("its service cannot be made"),
                    }
                };
                subsystem.clone().run(working).await;
                drop(own);
            });
            sender
        });
        // If the thread is gone, the gateway has stopped and the connection is dropped.
        drop(worker.send((stream, thread, permit)));
    }
}

/// Serves the connections of a thread.
async fn work(
    service: impl Service<TcpStream> + 'static,
    mut connections: mpsc::UnboundedReceiver<Accepted>,
    tasks: TaskTracker,
    abort: CancellationToken,
) {
    let service = Rc::new(service);
    while let Some((stream, thread, permit)) = connections.recv().await {
        let serving = abort.clone().run_until_cancelled_owned(serve(Rc::clone(&service), stream));
        let here = thread.executor.clone();
        here.keep(tasks.track_future(async move {
            serving.await;
            drop((thread, permit));
        }));
    }
}

async fn serve(service: Rc<impl Service<TcpStream>>, stream: std::net::TcpStream) {
    let stream = match TcpStream::from_std(stream) {
        Ok(stream) => stream,
        Err(error) => return event!(Warn, "http_not_accepted", cause = quoted(error)),
    };
    if std::future::poll_fn(|cx| service.poll_ready(cx)).await.is_ok() {
        // The service reports its errors itself.
        drop(service.call(stream).await);
    }
}
