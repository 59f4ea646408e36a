//! Mock HTTP servers, on wiremock.

use std::net::TcpListener;

use wiremock::{Mock, MockServer, matchers};
pub use wiremock::{Request, ResponseTemplate as Response};

/// Starts a server on its own thread, and returns its URL. It runs until the process exits.
pub fn serve(respond: impl Fn(&Request) -> Response + Send + Sync + 'static) -> String {
    // `MockServer::start` would reuse an earlier test's server, which its clients may still call.
    let listener = TcpListener::bind(crate::ports::address()).expect("a port");
    let start = async {
        let builder = MockServer::builder().listener(listener).disable_request_recording();
        let server = Box::leak(Box::new(builder.start().await));
        server.register(Mock::given(matchers::any()).respond_with(respond)).await;
        server.uri()
    };
    futures::executor::block_on(tokio::task::unconstrained(start))
}
