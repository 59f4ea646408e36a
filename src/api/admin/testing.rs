//! Control of the embedded broker for process tests, as Camunda Process Test uses it: moving the
//! clock (`/actuator/clock`) and purging all data (`/actuator/cluster/purge`). Only loopback
//! clients may use it.

use std::fmt;
use std::future::Future;
use std::pin::Pin;

use actix_web::http::Method;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::json;

use super::responses::{ACTUATOR, path};
use crate::http::Miss;
use beegate_model::Millis;

/// An operation on the broker's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Time {
    /// Only read it.
    Read,
    /// Advance it by this many milliseconds.
    Add(i64),
    /// Stop it at this time.
    Pin(Millis),
    /// Return to the system time.
    Reset,
}

/// A purge in progress; it yields the change id.
pub type Purge = Pin<Box<dyn Future<Output = i64>>>;

/// The controls of an embedded broker.
pub struct TestBroker {
    /// Applies an operation to its clock and returns the resulting time.
    pub time: Box<dyn Fn(Time) -> Millis + Send + Sync>,
    /// Deletes all its data.
    pub purge: Box<dyn Fn() -> Purge + Send + Sync>,
}

impl fmt::Debug for TestBroker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestBroker").finish_non_exhaustive()
    }
}

/// The broker, if the client may control it.
pub(super) fn of<'a>(
    broker: Option<&'a TestBroker>,
    request: &HttpRequest,
) -> Option<&'a TestBroker> {
    broker
        .filter(|_| request.peer_addr().is_some_and(|peer| peer.ip().to_canonical().is_loopback()))
}

/// Handles a purge request; `None` for any other path.
pub(super) async fn purge(request: &HttpRequest, broker: &TestBroker) -> Option<HttpResponse> {
    if path(request) != Some("/actuator/cluster/purge") {
        return None;
    }
    if *request.method() != Method::POST {
        return Some(Miss::Method { allowed: vec![Method::POST] }.response(request));
    }
    let body = json!({
        "changeId": (broker.purge)().await,
        "currentTopology": [],
        "plannedChanges": [],
        "expectedTopology": [],
    });
    Some(HttpResponse::Accepted().content_type(ACTUATOR).body(body.to_string()))
}
