//! An HTTP/1.1 server that stands in for an identity provider or for the cluster's REST API.

use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use super::clients::thread;

/// Computes a response's status and body.
type Handler = Arc<dyn Fn(http::Request<Bytes>) -> Result<(StatusCode, Bytes)> + Send + Sync>;

/// Responds to every request with a JSON document, until it is dropped.
pub struct JsonServer {
    /// Its port on loopback.
    pub port: u16,
    _thread: Runtime,
}

impl JsonServer {
    /// Starts a server that always responds with this document.
    pub fn start(json: String) -> Result<Self> {
        let json = Bytes::from(json);
        Self::with_handler(Arc::new(move |_| Ok((StatusCode::OK, json.clone()))))
    }

    pub(super) fn with_handler(handler: Handler) -> Result<Self> {
        let runtime = thread()?;
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
        let port = listener.local_addr()?.port();
        runtime.spawn(serve(listener, handler));
        Ok(Self { port, _thread: runtime })
    }

    /// The setting with which a gateway forwards searches to it.
    pub fn reads_from(&self) -> String {
        format!("rest.reads_from=http://127.0.0.1:{}", self.port)
    }
}

/// If this or a connection fails, its clients' calls fail too.
async fn serve(listener: TcpListener, handler: Handler) -> Result<()> {
    loop {
        let (socket, _) = listener.accept().await?;
        let handler = Arc::clone(&handler);
        socket.set_nodelay(true)?;
        let service = service_fn(move |request| respond(request, Arc::clone(&handler)));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(socket), service));
    }
}

async fn respond(
    request: http::Request<Incoming>,
    handler: Handler,
) -> Result<http::Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let (status, json) =
        handler(http::Request::from_parts(head, body.collect().await?.to_bytes()))?;
    let response =
        http::Response::builder().status(status).header(CONTENT_TYPE, "application/json");
    Ok(response.body(Full::new(json))?)
}
