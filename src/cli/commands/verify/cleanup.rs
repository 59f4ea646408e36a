//! What a run has created, and its removal.
//!
//! Only partition 1 decides about the deletion of a process. Before 8.8.39 and 8.9.18, another
//! partition that still runs an instance rejects it for ever, and all later deployments wait behind
//! it. So nothing is deleted until every instance is known to have ended.

use std::cell::{Cell, OnceCell, RefCell};

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::call::{self, Api, RETRY_DELAY, is_denial, is_in_doubt, is_rejection};
use super::gateway::Gateway;
use super::leaders::unused_key;
use super::report::{Finding, Outcome, fail, pass, skip};
use super::table::pattern::{Fields, text, visit};
use super::table::{CANCEL, Rejection, TABLE};
use crate::error::CallError;

const MODIFY: &str = "ModifyProcessInstance";

#[derive(Default)]
pub(super) struct Cleanup {
    /// The calls that are still to be made, each with its key.
    pending: RefCell<Vec<(&'static str, String)>>,
    /// A call that may have created something, whose key is unknown.
    in_doubt: OnceCell<String>,
    used: Cell<bool>,
}

impl Cleanup {
    /// Notes what a call has created or deleted, or may have created.
    pub(super) fn note(&self, call: &str, request: &Fields, result: &Result<Value, CallError>) {
        let declared = &TABLE.calls[call];
        let mut created = false;
        if let Ok(response) = result {
            // A canceled instance may still be terminating.
            if let Some(key) = request.get("key").filter(|_| call != CANCEL) {
                self.done(call, &text(key));
            }
            visit(&mut response.clone(), &mut |name, key| {
                if let Some(undo) = declared.undo.get(name) {
                    self.done(undo, &text(key));
                    self.pending.borrow_mut().push((undo, text(key)));
                    self.used.set(true);
                    created = true;
                }
            });
        }
        let lacks_key = !created && declared.list.is_none();
        if !declared.undo.is_empty() && result.as_ref().map_or_else(is_in_doubt, |_| lacks_key) {
            self.in_doubt.get_or_init(|| call.to_owned());
        }
    }

    fn done(&self, call: &str, key: &str) {
        self.pending.borrow_mut().retain(|pending| (pending.0, pending.1.as_str()) != (call, key));
    }

    /// Ends the instances, and then deletes the resources. What fails stays pending.
    pub(super) async fn run(&self, gateway: &Gateway, id: &str) -> Outcome {
        let mut pending = self.pending.borrow().clone();
        pending.sort_by_key(|(name, _)| *name != CANCEL);
        let lost = |call| format!("{call} may have created something, but its response was lost");
        let mut cause = self.in_doubt.get().map(lost);
        for (name, key) in pending {
            let result = match (name, &cause) {
                (_, None) => remove(gateway, name, &key, Instant::now() + gateway.wait).await,
                (CANCEL, Some(_)) => remove(gateway, name, &key, Instant::now()).await,
                (_, Some(_)) => break,
            };
            match result {
                Ok(()) => self.done(name, &key),
                Err(failure) => cause = cause.or(Some(failure.detail)),
            }
        }
        match cause {
            Some(cause) => Err(fail(cause, self.advice(id))),
            None if self.used.get() => {
                Ok(pass(format!("deleted {id}; its history stays until it expires")))
            }
            None => Ok(skip("nothing was deployed")),
        }
    }

    fn advice(&self, id: &str) -> String {
        let mut advice = format!(
            "first cancel all instances of the processes whose id begins with {id}, and delete the \
             resources only when those have ended, or later deployments can be blocked"
        );
        let pending = self.pending.borrow();
        advice.extend(pending.iter().rev().map(|(name, key)| format!("; to do: {name} {key}")));
        advice
    }
}

/// Sends a call that removes something. Unlike a creation, it can be repeated when in doubt.
async fn remove(
    gateway: &Gateway,
    name: &str,
    key: &str,
    deadline: Instant,
) -> Result<(), Finding> {
    let result = loop {
        match call::send(gateway, Api::Grpc, name, &call::keyed(key)).await {
            Err(error) if is_rejection(&error, Rejection::NotFound) => break Ok(()),
            Err(error) if is_in_doubt(&error) && Instant::now() < deadline => {
                sleep(RETRY_DELAY).await;
            }
            result => break result.map(drop).map_err(|error| call::failure(name, &error)),
        }
    };
    if name != CANCEL {
        return result;
    }
    // An instance that could not be canceled may end by itself.
    await_end(gateway, key, deadline).await.or_else(|running| result.and(Err(running)))
}

/// Waits until an instance has left its partition.
///
/// A cancellation cannot tell: it also gets NOT_FOUND while the instance is terminating, which a
/// listener can prolong. A modification gets that only afterwards, whatever the caller's permissions
/// are. This one is invalid, so it changes nothing.
pub(super) async fn await_end(
    gateway: &Gateway,
    key: &str,
    deadline: Instant,
) -> Result<(), Finding> {
    let mut request = call::keyed(key);
    request.insert("terminateInstructions".into(), json!([{"elementInstanceKey": unused_key(1)}]));
    loop {
        match call::send(gateway, Api::Grpc, MODIFY, &request).await {
            Err(error) if is_rejection(&error, Rejection::NotFound) => return Ok(()),
            _ if Instant::now() < deadline => sleep(RETRY_DELAY).await,
            Err(error) if error.rejection().is_none() && !is_denial(&error) => {
                return Err(call::failure(MODIFY, &error));
            }
            _ => {
                let cure = "look for global listeners or incidents on the process";
                return Err(fail(format!("instance {key} has not ended"), cure));
            }
        }
    }
}
