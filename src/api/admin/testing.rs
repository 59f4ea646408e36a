//! What tests of processes ask of the embedded broker: to move its time (`/actuator/clock`) and to forget
//! everything (`/actuator/cluster/purge`), as a Camunda Process Test does. From this machine only.

use std::fmt;
use std::future::Future;
use std::pin::Pin;

use actix_web::http::Method;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::json;

use super::answers::{ACTUATOR, path};
use crate::http::Miss;
use beegate_model::Millis;

/// What is done with the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Time {
    /// Nothing.
    Read,
    /// It is moved on by milliseconds.
    Add(i64),
    /// It stands at this one.
    Pin(Millis),
    /// It is the system's again.
    Reset,
}

/// A purge under way; it gives the number of the change.
pub type Purge = Pin<Box<dyn Future<Output = i64>>>;

/// A broker that can be controlled so.
pub struct TestBroker {
    /// Does something with its time, and tells what that is then.
    pub time: Box<dyn Fn(Time) -> Millis + Send + Sync>,
    /// Has it forget everything.
    pub purge: Box<dyn Fn() -> Purge + Send + Sync>,
}

impl fmt::Debug for TestBroker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestBroker").finish_non_exhaustive()
    }
}

/// The broker, if whoever asks may control it.
pub(super) fn of<'a>(
    broker: Option<&'a TestBroker>,
    request: &HttpRequest,
) -> Option<&'a TestBroker> {
    broker
        .filter(|_| request.peer_addr().is_some_and(|peer| peer.ip().to_canonical().is_loopback()))
}

/// Answers a request to forget everything; `None` for any other.
pub(super) async fn purge(request: &HttpRequest, broker: &TestBroker) -> Option<HttpResponse> {
    if path(request) != Some("/actuator/cluster/purge") {
        return None;
    }
    if *request.method() != Method::POST {
        return Some(Miss::Method { allowed: vec![Method::POST] }.response(request));
    }
    let answer = json!({
        "changeId": (broker.purge)().await,
        "currentTopology": [],
        "plannedChanges": [],
        "expectedTopology": [],
    });
    Some(HttpResponse::Accepted().content_type(ACTUATOR).body(answer.to_string()))
}
