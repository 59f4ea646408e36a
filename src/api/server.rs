//! Accepts connections for actix services, and has them served on the gateway's own threads.
//!
//! Each thread with connections has a service; a connection goes to the thread with the fewest and stays there.
//! Whoever connected before the end is served: a client must not be reset because the gateway had not
//! looked at it yet.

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

use super::listeners;
use beegate_actors::gateway::{Gateway, ServingThread};

/// Pause after a failed accept, which usually means that file descriptors ran out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// A service without connections is dropped after this long: its clock wakes the thread twice a second.
const LINGER: Duration = Duration::from_secs(1);

/// Where a port is served.
#[derive(Clone, Copy, Debug)]
pub(super) enum Threads {
    /// On the first so many data threads; 0 is all.
    Data(usize),
    /// On the thread for operators.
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

/// A port that is bound, and how it is served.
#[derive(Debug)]
pub(super) struct Port {
    pub(super) listeners: Vec<std::net::TcpListener>,
    pub(super) threads: Threads,
    /// Connections at a time; more are left to the system.
    pub(super) connections: usize,
    /// How long those that are left may take when it stops.
    pub(super) grace: Duration,
}

/// What a service is for.
#[derive(Clone, Debug)]
pub(super) struct ServiceContext {
    /// The number of the data thread that it is on.
    pub(super) thread: usize,
    /// Announces the end.
    pub(super) end: CancellationToken,
}

/// A server that answers. It resolves when it has stopped, and goes on when it is dropped.
pub struct Server {
    handle: ServerHandle,
    stopped: Pin<Box<WaitForCancellationFutureOwned>>,
}

/// Stops a server. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ServerHandle {
    end: CancellationToken,
    /// Tells that the port is closed.
    closed: CancellationToken,
    /// Cuts what is left.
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

    /// Takes no more connections. Those that there are get their time to end if it is `graceful`.
    pub async fn stop(&self, graceful: bool) {
        if !graceful {
            self.abort.cancel();
        }
        self.end.cancel();
        self.stopped.cancelled().await;
    }
}

/// A connection on its way to its thread.
type Accepted = (std::net::TcpStream, ServingThread, OwnedSemaphorePermit);

impl Server {
    /// Serves the port with what `service` makes on each thread.
    pub(super) fn start<S>(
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
            tasks: TaskTracker::new(),
            workers: Vec::new(),
        };
        // Dropped with the thread, too.
        let stopped = handle.stopped.clone().drop_guard();
        let place = match accept.port.threads {
            Threads::Data(_) => gateway.first_thread().clone(),
            Threads::Operators => gateway.thread_for_operator().executor,
        };
        place.spawn(move || async move {
            let _stopped = stopped;
            accept.run(service).await;
        });
        let stopped = Box::pin(handle.stopped.clone().cancelled_owned());
        Self { handle, stopped }
    }

    /// Stops it.
    #[must_use]
    pub fn handle(&self) -> ServerHandle {
        self.handle.clone()
    }
}

/// The accepting side of a server.
struct Accept {
    port: Port,
    gateway: Gateway,
    handle: ServerHandle,
    tasks: TaskTracker,
    /// The way to each thread that has a service, by its number.
    workers: Vec<Option<mpsc::UnboundedSender<Accepted>>>,
}

impl Accept {
    async fn run<S>(mut self, service: impl Fn(ServiceContext) -> S + Clone + Send + 'static)
    where
        S: ServiceFactory<TcpStream, Config = ()> + 'static,
    {
        let bound = std::mem::take(&mut self.port.listeners);
        let bound: io::Result<Vec<_>> = bound.into_iter().map(TcpListener::from_std).collect();
        let listeners = match bound {
            Ok(listeners) => listeners,
            Err(error) => return log::error!("event=http_not_accepted cause=\"{error}\""),
        };
        let places = Arc::new(Semaphore::new(self.port.connections.min(Semaphore::MAX_PERMITS)));
        let end = self.handle.end.clone();
        loop {
            let accepted = async {
                // It is never closed.
                let place = Arc::clone(&places).acquire_owned().await.ok()?;
                Some((listeners::accept(&listeners).await, place))
            };
            let accepted = tokio::select! {
                accepted = accepted => accepted,
                () = end.cancelled() => None,
            };
            match accepted {
                Some((Ok((stream, _)), place)) => self.pass(stream, place, &service),
                Some((Err(error), _)) => {
                    log::warn!("event=http_not_accepted cause=\"{error}\"");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
                None => break,
            }
        }
        for (stream, _) in listeners::close(listeners).await {
            if let Ok(place) = Arc::clone(&places).try_acquire_owned() {
                self.pass(stream, place, &service);
            }
        }
        self.handle.closed.cancel();
        self.workers.clear();
        self.tasks.close();
        tokio::select! {
            () = self.tasks.wait() => return,
            () = tokio::time::sleep(self.port.grace) => self.handle.abort.cancel(),
            () = self.handle.abort.cancelled() => {}
        }
        self.tasks.wait().await;
    }

    /// Gives a connection to a thread, which gets a service with its first one.
    fn pass<S>(
        &mut self,
        stream: TcpStream,
        place: OwnedSemaphorePermit,
        service: &(impl Fn(ServiceContext) -> S + Clone + Send + 'static),
    ) where
        S: ServiceFactory<TcpStream, Config = ()> + 'static,
    {
        // It is to be woken on the thread that serves it.
        let stream = match stream.into_std() {
            Ok(stream) => stream,
            Err(error) => return log::warn!("event=http_not_accepted cause=\"{error}\""),
        };
        let thread = self.port.threads.next(&self.gateway);
        if self.workers.len() <= thread.number {
            self.workers.resize(thread.number + 1, None);
        }
        let Some(worker) = self.workers.get_mut(thread.number) else { return };
        let worker = worker.get_or_insert_with(|| {
            let (sender, connections) = mpsc::unbounded_channel();
            let serves = ServiceContext { thread: thread.number, end: self.handle.end.clone() };
            let (service, tasks) = (service.clone(), self.tasks.clone());
            let (abort, own) = (self.handle.abort.clone(), tasks.token());
            thread.executor.spawn(move || async move {
                work(|| service(serves.clone()), connections, tasks, abort).await;
                drop(own);
            });
            sender
        });
        // Without the thread the gateway has ended, and the connection with it.
        drop(worker.send((stream, thread, place)));
    }
}

/// Serves the connections of a thread.
async fn work<S>(
    factory: impl Fn() -> S,
    mut connections: mpsc::UnboundedReceiver<Accepted>,
    tasks: TaskTracker,
    abort: CancellationToken,
) where
    S: ServiceFactory<TcpStream, Config = ()> + 'static,
{
    let open = TaskTracker::new();
    // Closed, it tells whenever it is empty.
    open.close();
    while let Some(first) = connections.recv().await {
        let Ok(service) = factory().new_service(()).await else {
            return log::error!("event=http_service_not_made");
        };
        let (service, mut next) = (Rc::new(service), Some(first));
        while let Some((stream, thread, place)) = next {
            let serving =
                abort.clone().run_until_cancelled_owned(serve(Rc::clone(&service), stream));
            let (here, counted) = (thread.executor.clone(), open.token());
            here.keep(tasks.track_future(async move {
                serving.await;
                drop((thread, place, counted));
            }));
            let unused = async {
                open.wait().await;
                tokio::time::sleep(LINGER).await;
            };
            next = tokio::select! {
                next = connections.recv() => next,
                () = unused => None,
            };
        }
    }
}

async fn serve(service: Rc<impl Service<TcpStream>>, stream: std::net::TcpStream) {
    let stream = match TcpStream::from_std(stream) {
        Ok(stream) => stream,
        Err(error) => return log::warn!("event=http_not_accepted cause=\"{error}\""),
    };
    if std::future::poll_fn(|cx| service.poll_ready(cx)).await.is_ok() {
        // How it ended, the service tells.
        drop(service.call(stream).await);
    }
}
