//! The threads that actors run on.
//!
//! Each data arbiter has client connections, their sessions, a dispatcher and leader connections,
//! so a command stays on one thread from the client to the broker and back.
//! Cluster arbiters handle messages from other members, mainly pushed jobs. The first of them is
//! the control arbiter (topology, management), and on a small machine it is the only one.
//!
//! The arbiters belong to an actix system on its own thread, so actors can be started from any
//! thread. Alternatively all actors share their starter's thread, which lets a simulation run many
//! gateways on one.

use std::future::Future;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use actix_rt::{Arbiter, ArbiterHandle, System};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::runtime::counter::Counted;
use beegate_model::event;
use beegate_runtime::task;

/// Data arbiters per cluster arbiter. With four, pushed jobs saturated the cluster arbiters long
/// before the cores.
const DATA_PER_CLUSTER: usize = 2;
/// Data arbiters that do not count towards that ratio. A second cluster arbiter makes jobs cross
/// threads more often.
const DATA_UNCOUNTED: usize = 4;
/// The most data arbiters unless more are configured. Each has an actor for every partition and its
/// own sockets to the brokers, and a container without a CPU limit sees all cores of its node.
const DEFAULT_DATA_MAX: usize = 8;
/// A job stream's id has one byte for the index of its arbiter.
const CLUSTER_MAX: usize = 256;

/// Owns the threads that actors are started on. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Spawner {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    /// The first one is the control arbiter.
    cluster: Vec<Executor>,
    data: Vec<Executor>,
    operators: Executor,
    /// The number of client connections on each data arbiter.
    clients: Vec<Arc<AtomicU64>>,
    next: AtomicUsize,
    /// `None` if the actors share their starter's thread.
    threads: Option<Threads>,
}

/// A connection's assignment to a thread, counted until it is dropped.
#[derive(Debug)]
pub struct ServingThread {
    /// The index of the data thread; 0 for the operator thread.
    pub number: usize,
    /// Where the connection is served.
    pub executor: Executor,
    _client: Counted,
}

/// A thread that polls the actors that were started on it.
#[derive(Clone, Debug)]
pub enum Executor {
    /// A dedicated thread.
    Arbiter(ArbiterHandle),
    /// The [`LocalSet`](tokio::task::LocalSet) of the caller, until this token is cancelled.
    Here(CancellationToken),
}

impl Executor {
    /// Calls `start` on this executor. An arbiter accepts this from any thread, `Here` only from
    /// its own. Returns `false` if the executor has stopped.
    pub fn run(&self, start: impl FnOnce() + Send + 'static) -> bool {
        match self {
            Self::Arbiter(arbiter) => arbiter.spawn_fn(start),
            Self::Here(ended) if ended.is_cancelled() => false,
            Self::Here(_) => {
                self.keep(async move { start() });
                true
            }
        }
    }

    /// Spawns the future that `make` returns, under the rules of [`Executor::run`].
    pub fn spawn<F>(&self, make: impl FnOnce() -> F + Send + 'static) -> bool
    where
        F: Future<Output = ()> + 'static,
    {
        let there = self.clone();
        self.run(move || there.keep(make()))
    }

    /// Spawns `task`, which runs until it completes or the executor stops. Must be called on the
    /// executor's thread.
    pub fn keep(&self, task: impl Future<Output = ()> + 'static) {
        match self {
            Self::Arbiter(_) => drop(task::spawn_local(task)),
            Self::Here(ended) => {
                drop(task::spawn_local(ended.clone().run_until_cancelled_owned(task)));
            }
        }
    }
}

#[derive(Debug)]
struct Threads {
    system: System,
    first: Mutex<Option<JoinHandle<()>>>,
}

/// The labels that distinguish an actor from its counterpart on the first data thread.
pub fn of_thread(thread: usize) -> Vec<(&'static str, String)> {
    if thread == 0 { Vec::new() } else { vec![("thread", thread.to_string())] }
}

/// The shard that owns `name`.
pub fn by_name<'a, T>(shards: &'a [T], name: &str) -> &'a T {
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(name);
    &shards[hash as usize % shards.len()]
}

/// What the system's thread reports once it has started.
struct Started {
    system: System,
    cluster: Vec<ArbiterHandle>,
    operators: ArbiterHandle,
    data: Vec<ArbiterHandle>,
}

impl Spawner {
    /// Starts the cluster threads, the operator thread and `data` (at least one) data threads.
    ///
    /// # Errors
    /// A thread cannot be spawned.
    pub fn start(data: usize) -> io::Result<Self> {
        let (report, started) = mpsc::sync_channel(1);
        let thread = std::thread::Builder::new()
            .name("actors".to_owned())
            .spawn(move || run_system(data.max(1), &report))?;
        let gone = |_| io::Error::other("the actors' thread ended while starting");
        let Started { system, cluster, operators, data } = started.recv().map_err(gone)??;
        let data = data.into_iter().map(Executor::Arbiter).collect();
        let threads = Threads { system, first: Mutex::new(Some(thread)) };
        let cluster = cluster.into_iter().map(Executor::Arbiter).collect();
        Ok(Self::new(cluster, Executor::Arbiter(operators), data, Some(threads)))
    }

    /// Starts no threads: all actors run on the caller's [`LocalSet`](tokio::task::LocalSet), and
    /// must be started there. It stands for `data` (at least one) data threads.
    pub fn here(data: usize) -> Self {
        let here = Executor::Here(CancellationToken::new());
        Self::new(vec![here.clone()], here.clone(), vec![here; data.max(1)], None)
    }

    fn new(
        cluster: Vec<Executor>,
        operators: Executor,
        data: Vec<Executor>,
        threads: Option<Threads>,
    ) -> Self {
        let clients = data.iter().map(|_| Arc::default()).collect();
        let next = AtomicUsize::new(0);
        let inner = Inner { cluster, operators, data, clients, next, threads };
        Self { inner: Arc::new(inner) }
    }

    /// The number of data arbiters if none is configured.
    pub fn default_data_arbiters(cores: usize) -> usize {
        cores.min(DEFAULT_DATA_MAX)
    }

    /// The control arbiter.
    pub fn control(&self) -> &Executor {
        &self.inner.cluster[0]
    }

    /// The cluster arbiters.
    pub fn cluster(&self) -> &[Executor] {
        &self.inner.cluster
    }

    /// The runtimes of the cluster arbiters other than the control arbiter.
    pub async fn other_cluster_runtimes(&self) -> Vec<Handle> {
        let mut runtimes = Vec::new();
        for executor in self.cluster().iter().skip(1) {
            let (sender, receiver) = oneshot::channel();
            executor.run(move || drop(sender.send(Handle::current())));
            // A stopped arbiter has none.
            runtimes.extend(receiver.await);
        }
        runtimes
    }

    /// The arbiter for admin and monitoring requests, which must not delay commands or gossip.
    pub fn for_operator(&self) -> ServingThread {
        let executor = self.inner.operators.clone();
        ServingThread { number: 0, executor, _client: Counted::count(&Arc::default()) }
    }

    /// The data arbiter for singleton tasks.
    pub fn first(&self) -> &Executor {
        self.nth(0)
    }

    /// How many data arbiters there are.
    pub fn data_threads(&self) -> usize {
        self.inner.data.len()
    }

    /// The index of the next data arbiter, round-robin.
    pub fn next(&self) -> usize {
        self.inner.next.fetch_add(1, Relaxed) % self.data_threads()
    }

    /// Assigns a connection to the least loaded of the first `max` data arbiters.
    pub fn for_client(&self, max: usize) -> ServingThread {
        let clients = self.inner.clients.iter().take(max.max(1)).enumerate();
        let fewest = clients.min_by_key(|(_, clients)| clients.load(Relaxed));
        let (number, clients) = fewest.expect("there is at least one data arbiter");
        ServingThread {
            number,
            executor: self.nth(number).clone(),
            _client: Counted::count(clients),
        }
    }

    /// The data arbiter for the `n`-th of a fixed set of actors.
    pub fn nth(&self, n: usize) -> &Executor {
        let data = &self.inner.data;
        data.get(n % data.len()).expect("there is at least one data arbiter")
    }

    /// Stops all actors and joins the threads. Blocks while a handler is running.
    pub fn stop(&self) {
        let Some(threads) = &self.inner.threads else { return self.inner.end_here() };
        threads.system.stop();
        let thread = threads.first.lock().take();
        if thread.is_some_and(|thread| thread.join().is_err()) {
            event!(Error, "actors_thread_panicked");
        }
    }

    /// Whether [`Spawner::stop`] waits for threads.
    pub fn has_threads(&self) -> bool {
        self.inner.threads.is_some()
    }
}

impl Inner {
    fn end_here(&self) {
        if let Executor::Here(ended) = &self.operators {
            ended.cancel();
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        match &self.threads {
            // Without joining: the last handle may be dropped on one of these threads.
            Some(threads) => threads.system.stop(),
            None => self.end_here(),
        }
    }
}

fn run_system(data: usize, report: &mpsc::SyncSender<io::Result<Started>>) {
    let runner = System::new();
    // This thread is the first cluster arbiter; one more is for operators.
    let count =
        data + (data.saturating_sub(DATA_UNCOUNTED) / DATA_PER_CLUSTER).clamp(1, CLUSTER_MAX);
    let arbiters: io::Result<Vec<Arbiter>> = (0..count).map(|_| Arbiter::try_new()).collect();
    let arbiters = match arbiters {
        Ok(arbiters) => arbiters,
        Err(error) => {
            // Fails only if the caller is gone.
            report.send(Err(error)).ok();
            return;
        }
    };
    let Some(system) = System::try_current() else {
        report.send(Err(io::Error::other("no actor system on its own thread"))).ok();
        return;
    };
    let mut handles: Vec<_> = arbiters.iter().map(Arbiter::handle).collect();
    let operators = handles.remove(0);
    let cluster = [vec![system.arbiter().clone()], handles.split_off(data)].concat();
    if report.send(Ok(Started { system, cluster, operators, data: handles })).is_err() {
        return;
    }
    if let Err(error) = runner.run() {
        event!(Error, "actors_system_failed", cause = quoted(error));
    }
    for arbiter in arbiters {
        arbiter.stop();
        if arbiter.join().is_err() {
            event!(Error, "arbiter_panicked");
        }
    }
}
