//! What a run has created, and its removal.

use std::cell::{Cell, OnceCell, RefCell};

use tokio::time::{Instant, sleep};

use super::call::{self, Api, RETRY_DELAY, is_rejection};
use super::gateway::Gateway;
use super::report::{Outcome, fail, pass, skip, warn};
use super::table::Rejection;
use crate::error::CallError;

pub(super) const CANCEL: &str = "CancelProcessInstance";
pub(super) const DELETE: &str = "DeleteResource";

#[derive(Default)]
pub(super) struct Cleanup {
    /// The calls that are still to be made, each with its key, oldest first.
    pending: RefCell<Vec<(&'static str, String)>>,
    /// A call that may have created something, whose key is unknown.
    in_doubt: OnceCell<String>,
    used: Cell<bool>,
    can_delete_history: bool,
    history_stays: Cell<bool>,
}

impl Cleanup {
    pub(super) fn new(can_delete_history: bool) -> Self {
        Self { can_delete_history, ..Self::default() }
    }

    pub(super) fn add(&self, call: &'static str, key: String) {
        self.done(call, &key);
        self.pending.borrow_mut().push((call, key));
        self.used.set(true);
    }

    pub(super) fn done(&self, call: &str, key: &str) {
        self.pending.borrow_mut().retain(|pending| (pending.0, pending.1.as_str()) != (call, key));
    }

    pub(super) fn doubt(&self, call: &str) {
        self.in_doubt.get_or_init(|| call.to_owned());
    }

    /// Removes the newest first, so instances go before their process. What fails stays pending.
    pub(super) async fn run(&self, gateway: &Gateway, id: &str) -> Outcome {
        let (mut left, mut cause) = (Vec::new(), None);
        let pending = self.pending.borrow().clone();
        for (name, key) in pending.into_iter().rev() {
            match self.remove(gateway, name, &key).await {
                Ok(()) => self.done(name, &key),
                Err(error) => {
                    cause.get_or_insert(call::failure(name, &error).detail);
                    left.push(format!("{name} {key}"));
                }
            }
        }
        match cause {
            Some(cause) => Err(fail(cause, format!("remove {id} by hand: {}", left.join(", ")))),
            None if let Some(call) = self.in_doubt.get() => Ok(warn(
                format!("{call} may have created something, but its response was lost"),
                format!("look for resources and instances whose id begins with {id}"),
            )),
            None if !self.used.get() => Ok(skip("nothing was deployed")),
            None if self.history_stays.get() => {
                Ok(pass(format!("deleted {id}; exported history stays until it expires")))
            }
            None => Ok(pass(format!("deleted {id} and requested the deletion of its history"))),
        }
    }

    async fn remove(&self, gateway: &Gateway, name: &str, key: &str) -> Result<(), CallError> {
        let (request, deadline) = (call::keyed(key), Instant::now() + gateway.wait);
        if name == DELETE {
            let mut request = request.clone();
            request.insert("deleteHistory".to_owned(), true.into());
            // Deleting history needs secondary storage; without it, the resource is still deleted.
            if self.can_delete_history
                && call::send(gateway, Api::Grpc, name, &request).await.is_ok()
            {
                return Ok(());
            }
            self.history_stays.set(true);
        }
        loop {
            match call::send(gateway, Api::Grpc, name, &request).await {
                Err(error) if is_rejection(&error, Rejection::NotFound) => return Ok(()),
                // A cancelled instance may still be terminating.
                Err(error)
                    if is_rejection(&error, Rejection::InvalidState)
                        && Instant::now() < deadline =>
                {
                    sleep(RETRY_DELAY).await;
                }
                result => return result.map(drop),
            }
        }
    }
}
