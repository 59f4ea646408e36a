//! Reads the single request message of a call, reserving its size from the byte budget before
//! allocating memory.
//!
//! A message is reserved as soon as its five-byte prefix gives the length, and a compressed one
//! again for its real size. A second message is rejected, as on the JVM gateway (gateway-behaviour §1).

use std::future::poll_fn;
use std::io::{self, Read as _};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use flate2::bufread::GzDecoder;
use futures::future::LocalBoxFuture;
use h2::RecvStream;
use tonic::Status;

use super::framing::PREFIX;
use super::response::Stop;
use super::status::{status, too_large};
use crate::call::offload_if_large;
use beegate_actors::gateway::RequestBytes;
use beegate_config::Compatibility;
use beegate_error::GatewayError;

const NOT_ANNOUNCED: &str = "Can't decode compressed gRPC message as compression not configured";

/// Limits and settings for reading a request body.
#[derive(Clone, Copy, Debug)]
pub struct BodyRules {
    /// Whether the call declares gzip as its encoding.
    pub gzip: bool,
    /// Maximum message size after decompression, in bytes.
    pub limit: usize,
    /// How long the body may pause.
    pub timeout: Duration,
    /// Determines the format of errors.
    pub compatibility: Compatibility,
}

/// Reads a body to its end. The message's memory is reserved in `bytes`.
pub fn read(
    body: RecvStream,
    bytes: &RequestBytes,
    rules: BodyRules,
) -> impl Future<Output = Result<Bytes, Stop>> {
    let reader = Reader::new(bytes, rules);
    let mut reading = Reading { reader, inflating: None, room: None, body, timer: None };
    poll_fn(move |cx| reading.poll(cx))
}

/// A body that is being read. Each wait is allocated when it begins, because most messages arrive
/// with their headers and need none.
struct Reading<'a> {
    reader: Reader<'a>,
    /// The decompression of the message, once the body has ended.
    inflating: Option<LocalBoxFuture<'a, Result<Bytes, Status>>>,
    /// The wait for the budget to take the whole message.
    room: Option<LocalBoxFuture<'a, Result<(), GatewayError>>>,
    body: RecvStream,
    /// The timeout of the body's current pause.
    timer: Option<LocalBoxFuture<'a, ()>>,
}

impl Reading<'_> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes, Stop>> {
        loop {
            if let Some(inflating) = &mut self.inflating {
                return inflating.as_mut().poll(cx).map_err(Stop::from);
            }
            ready!(self.poll_room(cx))?;
            match self.body.poll_data(cx)? {
                Poll::Ready(Some(data)) => self.receive(data)?,
                Poll::Ready(None) if self.reader.is_compressed => self.start_inflating()?,
                Poll::Ready(None) => return Poll::Ready(Ok(self.reader.finish()?)),
                Poll::Pending => return self.poll_timeout(cx).map(|status| Err(status.into())),
            }
        }
    }

    /// If the budget did not take the last chunk, waits until it has room for the whole message.
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        if !self.reader.has_room {
            let Reader { bytes, rules, total, .. } = self.reader;
            let room = self.room.get_or_insert_with(|| Box::pin(bytes.reserve(total)));
            ready!(room.as_mut().poll(cx)).map_err(|error| status(&error, rules.compatibility))?;
            self.reader.has_room = true;
        }
        Poll::Ready(Ok(()))
    }

    /// Takes a chunk, and lets the client send as much again. An empty chunk does not end a pause.
    fn receive(&mut self, data: Bytes) -> Result<(), Stop> {
        self.body.flow_control().release_capacity(data.len())?;
        if !data.is_empty() {
            self.timer = None;
        }
        Ok(self.reader.take(data)?)
    }

    fn start_inflating(&mut self) -> Result<(), Status> {
        let message = self.reader.finish()?;
        self.inflating = Some(Box::pin(inflate(message, self.reader.bytes, self.reader.rules)));
        Ok(())
    }

    /// Resolves when the body has paused for too long.
    fn poll_timeout(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let Reader { bytes, rules, .. } = self.reader;
        let timer = self.timer.get_or_insert_with(|| Box::pin(bytes.paused(rules.timeout)));
        ready!(timer.as_mut().poll(cx));
        Poll::Ready(Status::deadline_exceeded("the rest of the request did not arrive in time"))
    }
}

/// Assembles a message from chunks of any size.
struct Reader<'a> {
    bytes: &'a RequestBytes,
    rules: BodyRules,
    state: State,
    is_compressed: bool,
    /// Whether the budget has taken what has arrived.
    has_room: bool,
    total: usize,
    /// Remaining bytes of the message.
    left: usize,
}

enum State {
    /// The prefix, and how many of its bytes have arrived.
    Prefix([u8; PREFIX], usize),
    Plain(Vec<u8>),
    Whole(Bytes),
}

impl<'a> Reader<'a> {
    fn new(bytes: &'a RequestBytes, rules: BodyRules) -> Self {
        Self {
            bytes,
            rules,
            state: State::Prefix([0; PREFIX], 0),
            is_compressed: false,
            has_room: true,
            total: 0,
            left: 0,
        }
    }

    fn take(&mut self, mut data: Bytes) -> Result<(), Status> {
        if let State::Prefix(prefix, have) = &mut self.state {
            let more = data.len().min(PREFIX - *have);
            data.copy_to_slice(&mut prefix[*have..*have + more]);
            *have += more;
            if *have < PREFIX {
                return Ok(());
            }
            let [flag, length @ ..] = *prefix;
            self.left = u32::from_be_bytes(length) as usize;
            self.total = self.left;
            self.state = self.begin(flag)?;
            self.is_compressed = flag == 1;
        }
        let left = self.left.checked_sub(data.len());
        self.left = left.ok_or_else(|| Status::internal("Too many requests"))?;
        self.has_room = self.bytes.receive(self.total - self.left, self.total);
        match &mut self.state {
            State::Plain(message) if message.is_empty() && self.left == 0 => {
                self.state = State::Whole(data);
            }
            State::Plain(message) => {
                message.reserve(self.bytes.held().saturating_sub(message.len()));
                message.extend_from_slice(&data);
            }
            State::Prefix(..) | State::Whole(_) => {}
        }
        Ok(())
    }

    /// Checks the message that the prefix announces.
    fn begin(&self, flag: u8) -> Result<State, Status> {
        let BodyRules { gzip, limit, compatibility, .. } = self.rules;
        match flag {
            _ if self.left > limit => Err(too_large(limit, Some(self.left), compatibility)),
            1 if !gzip => Err(Status::internal(NOT_ANNOUNCED)),
            0 | 1 => Ok(State::Plain(Vec::new())),
            _ => Err(Status::internal(format!("the compression flag is {flag}, not 0 or 1"))),
        }
    }

    /// Returns the message at the end of the body.
    fn finish(&mut self) -> Result<Bytes, Status> {
        match (&mut self.state, self.left) {
            (State::Whole(message), _) => Ok(std::mem::take(message)),
            (State::Plain(message), 0) => Ok(std::mem::take(message).into()),
            (State::Prefix(_, 0), _) => Err(Status::internal("Half-closed without a request")),
            _ => Err(Status::internal("Encountered end-of-stream mid-frame")),
        }
    }
}

/// Decompresses a message. A first pass only measures it, so that it waits for room while it is
/// small. Data after the end of the gzip stream is ignored.
async fn inflate(sent: Bytes, bytes: &RequestBytes, rules: BodyRules) -> Result<Bytes, Status> {
    let refused = |error: GatewayError| status(&error, rules.compatibility);
    let broken = |cause| Status::internal(format!("Can't decompress gRPC message: {cause}"));
    let mut first = GzDecoder::new(sent.clone().reader()).take(rules.limit as u64 + 1);
    let measure = move || Ok(io::copy(&mut first, &mut io::sink()));
    let size =
        offload_if_large(sent.len(), measure).await.map_err(refused)?.map_err(broken)? as usize;
    if size > rules.limit {
        return Err(too_large(rules.limit, None, rules.compatibility));
    }
    bytes.reserve(size).await.map_err(refused)?;
    let decompress = move || {
        let mut message = vec![0; size];
        Ok(GzDecoder::new(&sent[..]).read_exact(&mut message).map(|()| message.into()))
    };
    offload_if_large(size, decompress).await.map_err(refused)?.map_err(broken)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use futures::FutureExt as _;
    use tonic::Code;

    use super::*;
    use beegate_actors::admission::permits::Admission;
    use beegate_actors::gateway::Purpose;

    /// Reads a body in chunks of this size. Returns the message and the reserved bytes.
    fn read(
        body: &[u8],
        size: usize,
        budget_bytes: usize,
        gzip: bool,
    ) -> Result<(Vec<u8>, usize), Status> {
        let compatibility = Compatibility { exact: false };
        let mut limits = beegate_config::Config::defaults().limits;
        // An eighth is reserved for small requests.
        limits.request_bytes = budget_bytes + budget_bytes / 7;
        let bytes = Admission::new(&limits, compatibility).request(Purpose::Priority, None, None);
        let rules = BodyRules { gzip, limit: 100_000, timeout: Duration::ZERO, compatibility };
        let mut reader = Reader::new(&bytes, rules);
        for piece in body.chunks(size) {
            reader.take(Bytes::copy_from_slice(piece))?;
            if !reader.has_room {
                bytes.hold(reader.total).map_err(|error| status(&error, compatibility))?;
            }
        }
        let mut message = reader.finish()?;
        if reader.is_compressed {
            message = inflate(message, &bytes, rules).now_or_never().expect("does not wait")?;
        }
        Ok((message.to_vec(), bytes.held()))
    }

    fn framed(flag: u8, message: &[u8]) -> Vec<u8> {
        let length = u32::try_from(message.len()).unwrap().to_be_bytes();
        [&[flag][..], &length, message].concat()
    }

    fn gzip(message: &[u8]) -> Vec<u8> {
        use std::io::Write as _;
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(message).unwrap();
        encoder.finish().unwrap()
    }

    fn code(result: Result<(Vec<u8>, usize), Status>) -> (Code, String) {
        let status = result.expect_err("must be refused");
        (status.code(), status.message().to_owned())
    }

    #[test]
    fn one_message_passes_and_extra_data_is_detected_at_any_split() {
        let one = framed(0, &[7; 2]);
        let two = [&one[..], &[0]].concat();
        for size in 1..=two.len() {
            assert_eq!(read(&one, size, 10, false).unwrap(), (vec![7; 2], 2));
            let (refused, text) = code(read(&two, size, 10, false));
            assert_eq!((refused, &*text), (Code::Internal, "Too many requests"), "{size}");
            let (refused, text) = code(read(&one[..one.len() - 1], size, 10, false));
            let cut = "Encountered end-of-stream mid-frame";
            assert_eq!((refused, &*text), (Code::Internal, cut), "{size}");
        }
        assert_eq!(code(read(&[], 1, 10, false)).1, "Half-closed without a request");
        assert_eq!(read(&[0; 5], 5, 10, false).unwrap(), (vec![], 0));
    }

    #[test]
    fn budget_is_reserved_before_the_message_arrives() {
        let announced = framed(0, &[7; 90_000]);
        let (refused, text) = code(read(&announced[..5], 5, 80_000, false));
        assert_eq!(refused, Code::ResourceExhausted);
        assert!(text.contains("limits.request_bytes"), "{text}");
        let huge = [0, 0xff, 0xff, 0xff, 0xff];
        let (refused, text) = code(read(&huge, 5, 80_000, false));
        assert_eq!(refused, Code::ResourceExhausted);
        assert_eq!(text, "gRPC message exceeds maximum size 100000: 4294967295");
    }

    #[test]
    fn compressed_messages_are_inflated_and_reserved_at_their_real_size() {
        let message = vec![7; 60_000];
        let sent = framed(1, &gzip(&message));
        for size in [1, 4, 5, 6, 50, 1000] {
            let (out, held) = read(&sent, size, 200_000, true).unwrap();
            assert_eq!(out, message, "{size}");
            assert_eq!(held, 60_000);
        }
        let (refused, text) = code(read(&sent, 50, 50_000, true));
        assert_eq!(refused, Code::ResourceExhausted);
        assert!(text.contains("limits.request_bytes"), "{text}");
        let large = framed(1, &gzip(&vec![7; 100_001]));
        let (refused, text) = code(read(&large, 50, 1_000_000, true));
        assert_eq!(refused, Code::ResourceExhausted);
        assert_eq!(text, "Decompressed gRPC message exceeds maximum size 100000");
        let most = framed(1, &gzip(&vec![7; 100_000]));
        assert_eq!(read(&most, 50, 1_000_000, true).unwrap().0.len(), 100_000);
        let empty = framed(1, &gzip(&[]));
        assert_eq!(read(&empty, 3, 0x8000, true).unwrap().0, b"");
        assert_eq!(code(read(&sent, 50, 200_000, false)).1, NOT_ANNOUNCED);
        assert_eq!(code(read(&framed(2, b"a"), 50, 200, true)).0, Code::Internal);
    }

    #[test]
    fn corrupt_gzip_is_rejected() {
        let good = gzip(&[7; 1000]);
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 0x55;
            // Some bits of the gzip header are ignored.
            if let Err(status) = read(&framed(1, &bad), 7, 200_000, true) {
                assert_matches!(status.code(), Code::Internal | Code::ResourceExhausted);
            }
            let short = framed(1, &good[..at]);
            assert_eq!(code(read(&short, 7, 200_000, true)).0, Code::Internal, "{at}");
        }
    }
}
