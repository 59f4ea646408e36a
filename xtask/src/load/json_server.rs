//! An HTTP/1.1 server with one response, which stands in for an identity provider or for the
//! cluster's REST API.

use anyhow::Result;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use super::clients::thread;

/// Responds to every request with the same document, until it is dropped.
pub struct JsonServer {
    /// Its port on loopback.
    pub port: u16,
    _thread: Runtime,
}

impl JsonServer {
    /// Starts the server on a free port.
    pub fn start(json: String) -> Result<Self> {
        let runtime = thread()?;
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
        let port = listener.local_addr()?.port();
        runtime.spawn(serve(listener, json.into()));
        Ok(Self { port, _thread: runtime })
    }

    /// The setting with which a gateway forwards searches to it.
    pub fn reads_from(&self) -> String {
        format!("rest.reads_from=http://127.0.0.1:{}", self.port)
    }
}

/// If this or a connection fails, its clients' calls fail too.
async fn serve(listener: TcpListener, json: Bytes) -> Result<()> {
    loop {
        let ((socket, _), json) = (listener.accept().await?, json.clone());
        socket.set_nodelay(true)?;
        let service = service_fn(move |request| respond(request, json.clone()));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(socket), service));
    }
}

async fn respond(
    request: http::Request<Incoming>,
    json: Bytes,
) -> Result<http::Response<Full<Bytes>>> {
    request.into_body().collect().await?;
    Ok(http::Response::builder().header(CONTENT_TYPE, "application/json").body(Full::new(json))?)
}
