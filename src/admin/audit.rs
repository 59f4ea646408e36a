//! Enters operators' actions in the request log, from which the audit log takes them.

use std::pin::pin;

use actix_web::http::{Method, header};
use actix_web::{HttpRequest, HttpResponse};

use beegate_actors::gateway::Gateway;
use beegate_model::Frontend;
use beegate_request_log::{Blame, Call, Client, Headers, Operation, Status};

/// Begins the entry of an action, with the operator's address. `session` is the one that it
/// concerns, if any.
pub(super) fn begin(
    request: &HttpRequest,
    gateway: &Gateway,
    operation: Operation,
    session: Option<u64>,
) -> Call {
    let user_agent = request.headers().get(header::USER_AGENT).map(header::HeaderValue::as_bytes);
    let headers = Headers { user_agent, ..Headers::default() };
    let client = Client::new(session.unwrap_or(0), request.peer_addr(), None);
    let mut entry = gateway.request_log().begin(&client, Frontend::Rest, operation, headers);
    // A failed action says nothing about clients' calls, so it must raise no problem.
    entry.note().blame = Blame::Counted;
    entry
}

/// Serves a request below `/actuator`, and enters it if it tries to change something.
pub(super) async fn actuator(
    request: &HttpRequest,
    gateway: &Gateway,
    serving: impl Future<Output = HttpResponse>,
) -> HttpResponse {
    let verb = match *request.method() {
        Method::POST => "POST",
        Method::PATCH => "PATCH",
        Method::DELETE => "DELETE",
        _ => return serving.await,
    };
    // Nor must a slow operation raise a problem.
    let operation = Operation { waits: true, ..Operation::of_operator(verb, "/actuator/**") };
    let mut entry = begin(request, gateway, operation, None);
    entry.note().name("path", request.path());
    let response = entry.during(pin!(serving)).await;
    entry.end(Status::Http(response.status().as_u16()));
    response
}
