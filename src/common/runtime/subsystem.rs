//! The answer to the death of a task or thread that lives as long as the process.
//!
//! An actor is restarted. A [`Subsystem`] cannot be, because it takes its sockets or queues with it. So
//! an error names it, and the process stops if the gateway cannot work without it.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::thread::JoinHandle;
use std::{fmt, io};

use tokio::sync::broadcast;

use beegate_model::event;

/// How many causes of fatal failures wait to be read.
const CAUSES_MAX: usize = 16;

/// A task or thread, and what its death means.
#[derive(Clone, Debug)]
pub struct Subsystem {
    /// What no longer works without it, as in "the admin port".
    name: String,
    fatal: Option<Fatal>,
}

impl Subsystem {
    /// A subsystem whose death stops the process.
    pub fn essential(name: impl Into<String>, fatal: Fatal) -> Self {
        Self { name: name.into(), fatal: Some(fatal) }
    }

    /// A subsystem that the gateway can serve without.
    pub fn optional(name: impl Into<String>) -> Self {
        Self { name: name.into(), fatal: None }
    }

    /// Runs `task` until it ends or panics. Only a panic is a death.
    pub async fn run(self, task: impl Future<Output = ()>) {
        let mut task = pin!(task);
        let caught = std::future::poll_fn(|cx| {
            match catch_unwind(AssertUnwindSafe(|| task.as_mut().poll(cx))) {
                Ok(poll) => poll.map(Ok),
                Err(panic) => Poll::Ready(Err(panic)),
            }
        });
        if let Err(panic) = caught.await {
            self.died(panic_message(&*panic));
        }
    }

    /// Runs `work` on a new thread. Whoever joins that thread also learns of a panic.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub fn start_thread(
        self,
        thread: impl Into<String>,
        work: impl FnOnce() + Send + 'static,
    ) -> io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name(thread.into()).spawn(move || {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(work)) {
                self.died(panic_message(&*panic));
                resume_unwind(panic);
            }
        })
    }

    /// Reports its death.
    pub fn died(&self, cause: impl fmt::Display) {
        event!(Error, "subsystem_died", name = quoted(self.name), cause = quoted(cause));
        if let Some(fatal) = &self.fatal {
            fatal.raise(&format!("{} died: {cause}", self.name));
        }
    }
}

/// The text of a panic.
pub fn panic_message(payload: &(dyn Any + Send)) -> String {
    let message = payload.downcast_ref::<&str>().copied();
    let message = message.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    message.unwrap_or("panic without a message").to_owned()
}

/// Called when an essential actor has failed too often, or an essential [`Subsystem`] has died. The
/// process must exit with a failure, so that the orchestrator restarts it.
#[derive(Clone)]
pub struct Fatal(Arc<dyn Fn(&str) + Send + Sync>);

/// The causes that [`Fatal::of_process`] was called with.
static OF_PROCESS: LazyLock<broadcast::Sender<String>> =
    LazyLock::new(|| broadcast::Sender::new(CAUSES_MAX));

impl Fatal {
    /// `callback` receives the reason as one line.
    pub fn new(callback: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self(Arc::new(callback))
    }

    /// Tells all [`Failures`] of the process. It is for the authentication and the embedded broker,
    /// which start without a gateway.
    pub fn of_process() -> Self {
        Self::sending_to(OF_PROCESS.clone())
    }

    fn sending_to(channel: broadcast::Sender<String>) -> Self {
        Self::new(move |cause| {
            if channel.send(cause.to_owned()).is_err() {
                event!(Error, "fatal_after_stop", cause = quoted(cause));
            }
        })
    }

    /// Asks for the end of the process.
    pub fn raise(&self, cause: &str) {
        (self.0)(cause);
    }
}

impl fmt::Debug for Fatal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Fatal")
    }
}

/// The fatal failures of one gateway, and those of its process.
#[derive(Debug)]
pub struct Failures {
    own_sender: broadcast::Sender<String>,
    own: broadcast::Receiver<String>,
    of_process: broadcast::Receiver<String>,
}

impl Failures {
    /// Watches for failures from now on.
    pub fn watch() -> Self {
        let (own_sender, own) = broadcast::channel(CAUSES_MAX);
        Self { own_sender, own, of_process: OF_PROCESS.subscribe() }
    }

    /// The callback for the gateway. It stops no other gateway of the process.
    pub fn fatal(&self) -> Fatal {
        Fatal::sending_to(self.own_sender.clone())
    }

    /// Waits for a failure, and returns its cause.
    pub async fn next(&mut self) -> String {
        loop {
            let received = tokio::select! {
                received = self.own.recv() => received,
                received = self.of_process.recv() => received,
            };
            // An error only says that many failures came at once, and that the first are gone.
            if let Ok(cause) = received {
                return cause;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use harness::events::Events;

    use super::*;

    #[tokio::test]
    async fn only_the_panic_of_an_essential_subsystem_is_fatal() {
        let events = Events::capture();
        let (sender, causes) = std::sync::mpsc::channel();
        let fatal = Fatal::new(move |cause| sender.send(cause.to_owned()).unwrap());
        let port = Subsystem::essential("the port", fatal);

        port.clone().run(tokio::task::yield_now()).await;
        Subsystem::optional("the history").run(async { panic!("injected") }).await;
        let error = r#"ERROR event=subsystem_died name="the history" cause="injected""#;
        assert_eq!(events.with("event=subsystem_died"), [error]);
        assert_eq!(causes.try_iter().count(), 0);

        port.clone().run(async { panic!("injected in a task") }).await;
        let thread = port.start_thread("port", || panic!("injected in a thread")).unwrap();
        assert!(thread.join().is_err());
        assert_eq!(
            causes.try_iter().collect::<Vec<_>>(),
            ["the port died: injected in a task", "the port died: injected in a thread"]
        );
    }

    #[tokio::test]
    async fn a_gateway_learns_of_its_own_failures_and_of_those_of_the_process() {
        let mut first = Failures::watch();
        let mut second = Failures::watch();
        for _ in 0..100 {
            first.fatal().raise("gossip died");
        }
        assert_eq!(first.next().await, "gossip died");
        Fatal::of_process().raise("the broker died");
        assert_eq!(second.next().await, "the broker died");
        assert!(second.own.is_empty());
    }
}
