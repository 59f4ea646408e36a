//! A client's connection over a link, which is opened again if the gateway closes it.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use anyhow::{Result, bail};
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, HOST, TE};
use http::{HeaderValue, Request, Response};
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming};
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::sync::Mutex;

use super::calls::Call;
use super::draw::{Party, Protocol};
use super::link::Link;

/// A stalled client sends this many bytes of a request, which is all of a poll.
const STALLS_AFTER: usize = 500;
/// The size of an HTTP/2 frame. Requests that offer no more at a time get the window in turn.
const FRAME: usize = 16 << 10;

pub struct Connection {
    party: Party,
    link: Arc<Link>,
    port: u16,
    stalls: bool,
    sender: Mutex<Option<Sender>>,
}

enum Sender {
    Http1(http1::SendRequest<Upload>),
    Http2(http2::SendRequest<Upload>),
}

impl Connection {
    pub fn new(party: Party, link: Arc<Link>, port: u16, stalls: bool) -> Self {
        Self { party, link, port, stalls, sender: Mutex::default() }
    }

    /// Sends a call, and waits for the head of a response with a successful HTTP status.
    pub async fn send(&self, call: &Call) -> Result<Response<Incoming>> {
        let request = self.request(call)?;
        let mut slot = self.sender.lock().await;
        let is_open = match &mut *slot {
            Some(Sender::Http1(sender)) => sender.ready().await.is_ok(),
            Some(Sender::Http2(sender)) => sender.ready().await.is_ok(),
            None => false,
        };
        let sender = match slot.take() {
            Some(sender) if is_open => sender,
            _ => self.open().await?,
        };
        let response = match slot.insert(sender) {
            Sender::Http1(sender) => sender.send_request(request).await?,
            Sender::Http2(sender) => {
                let mut sender = sender.clone();
                drop(slot);
                sender.send_request(request).await?
            }
        };
        if self.stalls {
            std::future::pending::<()>().await;
        }
        let status = response.status();
        if !status.is_success() {
            let problem = response.collect().await?.to_bytes();
            bail!("HTTP {status}: {}", String::from_utf8_lossy(&problem));
        }
        Ok(response)
    }

    async fn open(&self) -> Result<Sender> {
        let socket = TokioIo::new(self.link.connect(self.port).await?);
        // If a connection's task fails, its calls do too.
        if self.party.protocol == Protocol::RestHttp1 {
            let (sender, connection) = http1::handshake(socket).await?;
            tokio::spawn(connection);
            return Ok(Sender::Http1(sender));
        }
        let (sender, connection) = http2::Builder::new(TokioExecutor::new())
            .initial_stream_window_size(self.party.window)
            .initial_connection_window_size(self.party.window.max(1 << 20))
            .handshake(socket)
            .await?;
        tokio::spawn(connection);
        Ok(Sender::Http2(sender))
    }

    fn request(&self, Call { path, body }: &Call) -> Result<Request<Upload>> {
        let mut head = match self.party.protocol {
            Protocol::RestHttp1 => Request::post(path).header(HOST, "localhost"),
            _ => Request::post(format!("http://localhost{path}")),
        };
        head = match self.party.protocol {
            Protocol::Grpc => head.header(CONTENT_TYPE, "application/grpc").header(TE, "trailers"),
            _ => head.header(CONTENT_TYPE, "application/json").header(CONTENT_LENGTH, body.len()),
        };
        if self.party.token > 0 {
            // Header compression neither shortens this letter, nor remembers a sensitive value.
            let mut token =
                HeaderValue::try_from(format!("Bearer {}", "X".repeat(self.party.token)))?;
            token.set_sensitive(true);
            head = head.header(AUTHORIZATION, token);
        }
        let ends = !self.stalls || body.len() <= STALLS_AFTER;
        let data = if ends { body.clone() } else { body.slice(..STALLS_AFTER) };
        let piece = if self.party.interleaves { FRAME } else { usize::MAX };
        Ok(head.body(Upload { data, piece, ends })?)
    }
}

/// A request body that may never end.
struct Upload {
    data: Bytes,
    /// How many bytes it offers at a time.
    piece: usize,
    ends: bool,
}

impl Body for Upload {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        match self.data.len().min(self.piece) {
            0 if self.ends => Poll::Ready(None),
            0 => Poll::Pending,
            length => Poll::Ready(Some(Ok(Frame::data(self.data.split_to(length))))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.ends && self.data.is_empty()
    }
}
