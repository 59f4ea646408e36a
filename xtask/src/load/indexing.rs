//! Makes an HTTP/2 client send its token once a connection, as grpc-java and grpc-go do.
//!
//! h2 never puts `authorization` into HPACK's table. So a relay behind it replaces the headers of
//! each request (RFC 7541, 6).

use std::io;

use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
    BufWriter, DuplexStream,
};

/// The length of the client's preface, and of a frame's header.
const PREFACE: usize = 24;
const HEAD: usize = 9;
/// The type of a HEADERS frame.
const HEADERS: u8 = 1;
/// The index of the newest entry in the dynamic table.
const NEWEST: usize = 62;
/// The first byte of a literal header, by whether it enters that table.
const INDEXED: u8 = 0x40;
const NOT_INDEXED: u8 = 0;
const BUFFER: usize = 256 << 10;

/// The header blocks of a connection's requests.
struct Blocks {
    first: Vec<u8>,
    /// One for each path, once the first block has filled the table.
    later: Vec<Vec<u8>>,
}

impl Blocks {
    /// The headers must fit into the default table of 4,096 bytes.
    fn new(headers: &[(&str, &[u8])], paths: &[&str]) -> Self {
        let mut first = Vec::new();
        for (name, value) in headers {
            push_literal(&mut first, INDEXED, name, value);
        }
        let later = |path: &&str| {
            let mut block = Vec::new();
            for (position, &(name, value)) in headers.iter().enumerate() {
                if name == ":path" && value != path.as_bytes() {
                    push_literal(&mut block, NOT_INDEXED, name, path.as_bytes());
                } else {
                    push_integer(&mut block, 0x80, NEWEST + headers.len() - 1 - position);
                }
            }
            block
        };
        Self { first, later: paths.iter().map(later).collect() }
    }
}

/// Appends a header with a new name.
fn push_literal(block: &mut Vec<u8>, indexing: u8, name: &str, value: &[u8]) {
    block.push(indexing);
    push_string(block, name.as_bytes());
    push_string(block, value);
}

/// Appends a string without Huffman coding.
fn push_string(block: &mut Vec<u8>, text: &[u8]) {
    push_integer(block, 0, text.len());
    block.extend(text);
}

/// Appends an integer with a prefix of seven bits.
fn push_integer(block: &mut Vec<u8>, flag: u8, value: usize) {
    block.push(flag | value.min(127) as u8);
    let Some(mut rest) = value.checked_sub(127) else { return };
    while rest >= 128 {
        block.push(0x80 | (rest % 128) as u8);
        rest /= 128;
    }
    block.push(rest as u8);
}

/// Returns a stream for h2, on which every request gets these headers, and the `paths` in turn. If
/// the relay fails, that stream closes.
pub(super) fn relay(
    socket: impl AsyncRead + AsyncWrite + Send + 'static,
    headers: &[(&str, &[u8])],
    paths: &[&str],
) -> DuplexStream {
    let blocks = Blocks::new(headers, paths);
    let (near, far) = tokio::io::duplex(BUFFER);
    let (requests, mut to_client) = tokio::io::split(far);
    let (responses, to_server) = tokio::io::split(socket);
    let mut responses = BufReader::with_capacity(BUFFER, responses);
    tokio::spawn(async move {
        tokio::select! {
            ended = replace_headers(requests, to_server, &blocks) => ended,
            ended = tokio::io::copy_buf(&mut responses, &mut to_client) => ended.map(drop),
        }
    });
    near
}

async fn replace_headers(
    from: impl AsyncRead + Unpin,
    to: impl AsyncWrite + Unpin,
    blocks: &Blocks,
) -> io::Result<()> {
    let mut from = BufReader::with_capacity(BUFFER, from);
    let mut to = BufWriter::with_capacity(BUFFER, to);
    let mut payload = vec![0; PREFACE];
    from.read_exact(&mut payload).await?;
    to.write_all(&payload).await?;
    let mut block = &blocks.first;
    let mut requests = 0;
    loop {
        // Frames that h2 has written together stay in one write.
        if from.buffer().is_empty() {
            to.flush().await?;
        }
        if from.fill_buf().await?.is_empty() {
            return to.shutdown().await;
        }
        let mut head = [0; HEAD];
        from.read_exact(&mut head).await?;
        payload.resize(u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize, 0);
        from.read_exact(&mut payload).await?;
        if head[3] == HEADERS {
            payload.clone_from(block);
            head[..3].copy_from_slice(&(block.len() as u32).to_be_bytes()[1..]);
            requests += 1;
            block = &blocks.later[requests % blocks.later.len()];
        }
        to.write_all(&head).await?;
        to.write_all(&payload).await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_server_gets_the_token_with_each_request_although_only_the_first_carries_it() {
        let token = [b't'; 1500];
        let headers: [(&str, &[u8]); 4] = [
            (":method", b"POST"),
            (":scheme", b"http"),
            (":path", b"/rpc"),
            ("authorization", &token),
        ];
        let paths = ["/rpc", "/second"];
        assert_eq!(
            Blocks::new(&headers, &paths).later[0],
            [0x80 + 65, 0x80 + 64, 0x80 + 63, 0x80 + 62]
        );

        let (near, far) = tokio::io::duplex(BUFFER);
        let near = relay(near, &headers, &paths);
        let (mut sender, connection) = h2::client::handshake(near).await.unwrap();
        tokio::spawn(connection);
        let mut server = h2::server::handshake(far).await.unwrap();
        for path in ["/rpc", "/second", "/rpc"] {
            sender = sender.ready().await.unwrap();
            let request = http::Request::post("http://localhost/other").body(()).unwrap();
            let _open = sender.send_request(request, true).unwrap();
            let (request, _response) = server.accept().await.unwrap().unwrap();
            assert_eq!(request.uri().path(), path);
            assert_eq!(request.headers()["authorization"], token[..]);
        }
    }
}
