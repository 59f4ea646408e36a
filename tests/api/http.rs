//! A raw HTTP/1.1 client that sends exactly what a test specifies and returns exactly what it
//! receives.

use std::net::SocketAddr;

use harness::TEST_TIMEOUT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// A request.
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub method: String,
    pub path: String,
    pub headers: Vec<(String, String)>,
    pub body: Option<Vec<u8>>,
}

/// A response. Header names are in lower case.
#[derive(Clone, Debug)]
pub struct Response {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: String,
}

impl Request {
    pub fn new(method: &str, path: &str) -> Self {
        Self { method: method.to_owned(), path: path.to_owned(), ..Self::default() }
    }

    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    pub fn body(mut self, content_type: &str, body: impl Into<Vec<u8>>) -> Self {
        self.body = Some(body.into());
        self.header("Content-Type", content_type)
    }

    pub fn json(self, body: &str) -> Self {
        self.body("application/json", body)
    }

    /// The request's bytes. It closes the connection.
    pub fn bytes(&self) -> Vec<u8> {
        let Self { method, path, .. } = self;
        let mut text =
            format!("{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
        for (name, value) in &self.headers {
            text += &format!("{name}: {value}\r\n");
        }
        let body = self.body.as_deref().unwrap_or_default();
        if self.body.is_some() || method != "GET" {
            text += &format!("Content-Length: {}\r\n", body.len());
        }
        let mut bytes = (text + "\r\n").into_bytes();
        bytes.extend_from_slice(body);
        bytes
    }

    /// Sends the request and reads the whole response.
    pub async fn send(&self, to: SocketAddr) -> Response {
        exchange(to, &self.bytes()).await
    }

    /// Like [`Self::send`], for a call that may stay open until the test ends.
    pub async fn send_without_deadline(&self, to: SocketAddr) -> Response {
        exchange_without_deadline(to, &self.bytes()).await
    }
}

/// Sends a GET request.
pub async fn get(to: SocketAddr, path: &str) -> Response {
    Request::new("GET", path).send(to).await
}

/// Sends a POST request with JSON.
pub async fn post(to: SocketAddr, path: &str, body: impl ToString) -> Response {
    Request::new("POST", path).json(&body.to_string()).send(to).await
}

/// The content type of [`form`].
pub const FORM: &str = "multipart/form-data; boundary=b";

/// A form of parts, each with its field name, its file name if any, and its content.
pub fn form(parts: &[(&str, &str, &str)]) -> String {
    let part = |(field, file, content): &(&str, &str, &str)| {
        let file = if file.is_empty() { String::new() } else { format!("; filename=\"{file}\"") };
        format!(
            "--b\r\nContent-Disposition: form-data; name=\"{field}\"{file}\r\n\r\n{content}\r\n"
        )
    };
    parts.iter().map(part).collect::<String>() + "--b--\r\n"
}

/// A request that uploads one file.
pub fn upload(path: &str, field: &str, file: &str, content: &str) -> Request {
    Request::new("POST", path).body(FORM, form(&[(field, file, content)]))
}

/// Deploys a model, which must be valid.
pub async fn deploy(to: SocketAddr, model: &str) {
    let response = upload("/v2/deployments", "resources", "a.bpmn", model).send(to).await;
    assert_eq!(response.status, 200, "{response:?}");
}

/// Sends these bytes and reads until the server closes the connection.
pub async fn exchange(to: SocketAddr, request: &[u8]) -> Response {
    let exchange = exchange_without_deadline(to, request);
    tokio::time::timeout(TEST_TIMEOUT, exchange).await.expect("responds in time")
}

async fn exchange_without_deadline(to: SocketAddr, request: &[u8]) -> Response {
    let mut stream = TcpStream::connect(to).await.expect("connects");
    let (mut read, mut write) = stream.split();
    let mut response = Vec::new();
    // The server may respond and close before it has read all of an oversized body.
    let (_, received) = tokio::join!(write.write_all(request), read.read_to_end(&mut response));
    if response.is_empty() {
        received.expect("a response");
    }
    parse(&response)
}

/// Opens a connection with HTTP/2.
pub async fn http2(to: SocketAddr) -> h2::client::SendRequest<bytes::Bytes> {
    let stream = TcpStream::connect(to).await.expect("connects");
    stream.set_nodelay(true).expect("a socket option");
    let (client, connection) = h2::client::handshake(stream).await.expect("a handshake");
    tokio::spawn(connection);
    client
}

fn parse(response: &[u8]) -> Response {
    let text = String::from_utf8(response.to_vec()).expect("text");
    let (head, body) = text.split_once("\r\n\r\n").expect("a head");
    let mut lines = head.lines();
    let status = lines.next().and_then(|line| line.split(' ').nth(1)).expect("a status line");
    let header = |line: &str| {
        let (name, value) = line.split_once(':').expect("a header");
        (name.to_lowercase(), value.trim().to_owned())
    };
    Response {
        status: status.parse().expect("a number"),
        headers: lines.map(header).collect(),
        body: body.to_owned(),
    }
}

impl Response {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body).unwrap_or_else(|e| panic!("{e}: {}", self.body))
    }
}

/// A key in a response, which is a string from 8.7 on.
pub fn key_of(key: &serde_json::Value) -> i64 {
    key.as_str().and_then(|key| key.parse().ok()).unwrap_or_else(|| panic!("{key} is no key"))
}
