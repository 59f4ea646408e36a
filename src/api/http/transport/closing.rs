//! Announces that a connection closes after a response.

use actix_web::body::{BodySize, MessageBody as _};
use actix_web::http::{ConnectionType, StatusCode, Version};
use actix_web::{HttpRequest, HttpResponse};

use super::connection::Connection;
use crate::lifecycle::Lifecycle;

/// Closes the connection after this response.
pub(in crate::http) fn close_after(response: &mut HttpResponse) {
    response.head_mut().set_connection_type(ConnectionType::Close);
}

/// Announces a close that does not depend on the request's outcome.
pub(in crate::http) fn announce(
    request: &HttpRequest,
    connection: Option<&Connection>,
    lifecycle: &Lifecycle,
    response: &mut HttpResponse,
) {
    // The client's next request will use a new connection, possibly to another gateway.
    let moves = connection.is_some_and(|connection| connection.close_signal.is_cancelled())
        || lifecycle.is_draining();
    // actix-http closes the connection after an upgrade offer that `scanner` could not blank out.
    if request.version() < Version::HTTP_2 && (moves || request.head().upgrade()) {
        close_after(response);
        if let Some(connection) = connection {
            let bytes = match response.body().size() {
                BodySize::None => 0,
                BodySize::Sized(bytes) => usize::try_from(bytes).unwrap_or(usize::MAX),
                BodySize::Stream => usize::MAX,
            };
            connection.half_close.last_response.set(Some(bytes));
        }
    }
    // actix-http writes a 408 of its own for late headers, and only that counts as abuse.
    if let Some(connection) = connection
        && response.status() == StatusCode::REQUEST_TIMEOUT
    {
        connection.timeouts.set(connection.timeouts.get().saturating_add(1));
    }
}
