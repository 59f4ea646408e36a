//! Where actors run.
//!
//! One control arbiter (topology, management) and as many data arbiters as there are cores. Each of these
//! has clients' connections, their sessions, a dispatcher and connections to leaders, so that a command
//! stays on one thread from the client to the broker and back. They belong to an actix system on a thread
//! of its own, so that actors can be started from any thread. Or all actors share the thread of
//! whoever starts them: that is how a simulation has many gateways on one thread.
//!
//! Cluster arbiters take what other members send, above all pushed jobs. The control arbiter is the first, and
//! on a small machine the only one.

use std::future::Future;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;

use actix_rt::{Arbiter, ArbiterHandle, System};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::runtime::counter::Counted;
use beegate_runtime::task;

/// Data arbiters for each cluster arbiter: with four, pushed jobs filled those long before the cores.
const DATA_PER_CLUSTER: usize = 2;
/// Data arbiters that do not count for this. With a second cluster arbiter, jobs change threads more often.
const DATA_UNCOUNTED: usize = 4;
/// The id of a job stream has one byte to say which it is of.
const CLUSTER_MAX: usize = 256;

/// Starts actors on its places. Cheap to clone.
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
    /// Clients' connections of each data arbiter.
    clients: Vec<Arc<AtomicU64>>,
    next: AtomicUsize,
    /// None when the actors share somebody's thread.
    threads: Option<Threads>,
}

/// The thread of a client's connection, until it is dropped.
#[derive(Debug)]
pub struct ServingThread {
    /// The number of the data thread; 0 for the one of operators.
    pub number: usize,
    /// Where the connection is served.
    pub executor: Executor,
    _client: Counted,
}

/// A thread that polls the actors that were started on it.
#[derive(Clone, Debug)]
pub enum Executor {
    /// A thread of our own.
    Arbiter(ArbiterHandle),
    /// The [`LocalSet`](tokio::task::LocalSet) of the caller, until this token is cancelled.
    Here(CancellationToken),
}

impl Executor {
    /// Calls `start` there. From any thread for an arbiter, otherwise from the place itself. False if
    /// the place has ended.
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

    /// Polls there what `make` gives. Where and when as with [`Executor::run`].
    pub fn spawn<F>(&self, make: impl FnOnce() -> F + Send + 'static) -> bool
    where
        F: Future<Output = ()> + 'static,
    {
        let there = self.clone();
        self.run(move || there.keep(make()))
    }

    /// Polls `task` until it is ready or the place ends. To be called on the place.
    pub fn keep(&self, task: impl Future<Output = ()> + 'static) {
        match self {
            Self::Arbiter(_) => drop(task::spawn_here(task)),
            Self::Here(ended) => {
                drop(task::spawn_here(ended.clone().run_until_cancelled_owned(task)));
            }
        }
    }
}

#[derive(Debug)]
struct Threads {
    system: System,
    first: Mutex<Option<JoinHandle<()>>>,
}

/// Labels that tell an actor from the one of the same kind on the first data thread.
#[must_use]
pub fn of_thread(thread: usize) -> Vec<(&'static str, String)> {
    if thread == 0 { Vec::new() } else { vec![("thread", thread.to_string())] }
}

/// The one of `shards` that is in charge of a name.
#[must_use]
pub fn by_name<'a, T>(shards: &'a [T], name: &str) -> &'a T {
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(name);
    &shards[hash as usize % shards.len()]
}

/// What the system's thread tells once it is up.
struct Started {
    system: System,
    cluster: Vec<ArbiterHandle>,
    operators: ArbiterHandle,
    data: Vec<ArbiterHandle>,
}

impl Spawner {
    /// Starts the threads: some for the cluster, one for what operators ask, and `data` (at least one) for the
    /// data path.
    ///
    /// # Errors
    /// The system refuses a thread.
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

    /// Starts no thread: all actors run on the [`LocalSet`](tokio::task::LocalSet) of the caller, and
    /// whatever starts actors must be called there.
    #[must_use]
    pub fn here() -> Self {
        let here = Executor::Here(CancellationToken::new());
        Self::new(vec![here.clone()], here.clone(), vec![here], None)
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

    /// The number of data arbiters that fits the machine when the configuration leaves it open.
    #[must_use]
    pub fn default_data_arbiters() -> usize {
        std::thread::available_parallelism().map_or(1, std::num::NonZeroUsize::get)
    }

    /// The control arbiter.
    #[must_use]
    pub fn control(&self) -> &Executor {
        &self.inner.cluster[0]
    }

    /// The cluster arbiters.
    #[must_use]
    pub fn cluster(&self) -> &[Executor] {
        &self.inner.cluster
    }

    /// The runtimes of those beside the control arbiter.
    pub async fn other_cluster_runtimes(&self) -> Vec<Handle> {
        let mut runtimes = Vec::new();
        for place in self.cluster().iter().skip(1) {
            let (tell, told) = oneshot::channel();
            place.run(move || drop(tell.send(Handle::current())));
            // One that has ended has none.
            runtimes.extend(told.await);
        }
        runtimes
    }

    /// The arbiter that answers operators: how they ask must delay neither commands nor gossip.
    #[must_use]
    pub fn for_operator(&self) -> ServingThread {
        let place = self.inner.operators.clone();
        ServingThread { number: 0, executor: place, _client: Counted::count(&Arc::default()) }
    }

    /// The data arbiter of what there is one of.
    #[must_use]
    pub fn first(&self) -> &Executor {
        self.nth(0)
    }

    /// How many data arbiters there are.
    #[must_use]
    pub fn data_threads(&self) -> usize {
        self.inner.data.len()
    }

    /// The number of a data arbiter, each in turn.
    #[must_use]
    pub fn next(&self) -> usize {
        self.inner.next.fetch_add(1, Relaxed) % self.data_threads()
    }

    /// The data arbiter with the fewest clients' connections among the first `most`, for one more.
    #[must_use]
    pub fn for_client(&self, most: usize) -> ServingThread {
        let clients = self.inner.clients.iter().take(most.max(1)).enumerate();
        let fewest = clients.min_by_key(|(_, clients)| clients.load(Relaxed));
        let (number, clients) = fewest.expect("there is at least one data arbiter");
        ServingThread {
            number,
            executor: self.nth(number).clone(),
            _client: Counted::count(clients),
        }
    }

    /// The data arbiter for the `n`-th of a fixed set of actors.
    #[must_use]
    pub fn nth(&self, n: usize) -> &Executor {
        let data = &self.inner.data;
        data.get(n % data.len()).expect("there is at least one data arbiter")
    }

    /// Ends all actors and joins the threads. Blocks for as long as a handler runs.
    pub fn stop(&self) {
        let Some(threads) = &self.inner.threads else { return self.inner.end_here() };
        threads.system.stop();
        let thread = threads.first.lock().unwrap_or_else(PoisonError::into_inner).take();
        if thread.is_some_and(|thread| thread.join().is_err()) {
            log::error!("event=actors_thread_panicked");
        }
    }

    /// Whether [`Spawner::stop`] waits for threads.
    #[must_use]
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
    // This thread is the first for the cluster; one more is for operators.
    let count =
        data + (data.saturating_sub(DATA_UNCOUNTED) / DATA_PER_CLUSTER).clamp(1, CLUSTER_MAX);
    let arbiters: io::Result<Vec<Arbiter>> = (0..count).map(|_| Arbiter::try_new()).collect();
    let arbiters = match arbiters {
        Ok(arbiters) => arbiters,
        Err(error) => {
            // The starter is gone if this fails, so there is nobody to tell.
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
        log::error!("event=actors_system_failed cause=\"{error}\"");
    }
    for arbiter in arbiters {
        arbiter.stop();
        if arbiter.join().is_err() {
            log::error!("event=arbiter_panicked");
        }
    }
}
