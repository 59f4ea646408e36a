//! Corrects two things in the input of an HTTP/1 connection, before actix-http parses it. Sans-IO.
//!
//! - Some clients send line breaks after a request (RFC 9112, 2.2). actix-http takes them for the
//!   start of the next request, so its header timeout would end a long poll or an idle connection
//!   with 408. They are removed.
//! - Java's HTTP client offers an upgrade to h2c with every request. The gateway accepts no upgrade,
//!   but actix-http closes the connection after an offer. The offer is blanked out.
//!
//! Invariant: no byte of a body changes, wherever the input is split.

/// How many bytes are removed after each request. Any more count as slow headers.
const REMOVED_MAX: usize = 4;

/// Follows the requests of a connection, to know where each head and each body ends.
#[derive(Default)]
pub(super) struct Scanner {
    part: Part,
    /// The start of a line that arrives in pieces. actix-http limits its length. Other lines are
    /// not copied, so an idle connection keeps no buffer.
    partial_line: Vec<u8>,
    /// Whether the current request's body has chunks.
    is_chunked: bool,
    /// The bytes that remain of the body, or of the current chunk.
    body: usize,
    removed: usize,
}

#[derive(Clone, Copy, Default)]
enum Part {
    #[default]
    Between,
    Head,
    /// A body with a length, or one chunk.
    Body,
    ChunkSize,
    Trailers,
    /// After an invalid length, nothing is corrected, because any byte may belong to a body.
    Unknown,
}

/// What has become of a piece of the input.
pub(super) struct Scanned {
    /// How many bytes were scanned. The others are unchanged.
    pub(super) read: usize,
    /// How many are left of those.
    pub(super) kept: usize,
    /// How many requests begin in them.
    pub(super) requests: usize,
}

impl Scanner {
    pub(super) fn is_between_requests(&self) -> bool {
        matches!(self.part, Part::Between)
    }

    /// Corrects the next bytes of the connection, until `requests_max` new requests have ended.
    pub(super) fn correct(&mut self, bytes: &mut [u8], requests_max: usize) -> Scanned {
        let mut requests = 0;
        let mut read = 0;
        let mut kept = 0;
        while let Some(&first) = bytes.get(read) {
            let rest = &mut bytes[read..];
            let length = match (self.part, first) {
                (Part::Between, b'\r' | b'\n') if self.removed < REMOVED_MAX => {
                    self.removed += 1;
                    read += 1;
                    continue;
                }
                (Part::Between, b'\r' | b'\n') => 1,
                (Part::Between, _) if requests == requests_max => break,
                (Part::Between, _) => {
                    requests += 1;
                    self.part = Part::Head;
                    continue;
                }
                (Part::Head | Part::ChunkSize | Part::Trailers, _) => self.read_line(rest),
                (Part::Body, _) => self.read_body(rest),
                (Part::Unknown, _) => rest.len(),
            };
            if kept < read {
                bytes.copy_within(read..read + length, kept);
            }
            read += length;
            kept += length;
        }
        Scanned { read, kept, requests }
    }

    /// Returns how many of the bytes belong to the current line.
    fn read_line(&mut self, bytes: &mut [u8]) -> usize {
        let Some(end) = memchr::memchr(b'\n', bytes) else {
            self.partial_line.extend_from_slice(bytes);
            return bytes.len();
        };
        let mut joined = std::mem::take(&mut self.partial_line);
        let line = if joined.is_empty() {
            &bytes[..end]
        } else {
            joined.extend_from_slice(&bytes[..end]);
            &joined[..]
        };
        let is_empty = matches!(line, [] | [b'\r']);
        match self.part {
            Part::Head if is_empty && self.is_chunked => self.part = Part::ChunkSize,
            Part::Head if is_empty && self.body == 0 => self.end_request(),
            Part::Head if is_empty => self.part = Part::Body,
            Part::Head if header_value(line, b"connection:").is_some() => {
                blank_out_offer(&mut bytes[..end]);
            }
            Part::Head => self.read_header(line),
            Part::ChunkSize => self.read_chunk_size(line),
            Part::Trailers if is_empty => self.end_request(),
            _ => {}
        }
        end + 1
    }

    fn read_header(&mut self, line: &[u8]) {
        if let Some(value) = header_value(line, b"content-length:") {
            match str::from_utf8(value).map(str::parse) {
                Ok(Ok(length)) => self.body = length,
                _ => self.part = Part::Unknown,
            }
        } else if header_value(line, b"transfer-encoding:").is_some() {
            // actix-http closes the connection after any other encoding.
            self.is_chunked = true;
        }
    }

    fn read_chunk_size(&mut self, line: &[u8]) {
        let digits = line.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
        match str::from_utf8(&line[..digits]).map(|size| usize::from_str_radix(size, 16)) {
            Ok(Ok(0)) => self.part = Part::Trailers,
            Ok(Ok(size)) => {
                self.part = Part::Body;
                self.body = size.saturating_add(b"\r\n".len());
            }
            _ => self.part = Part::Unknown,
        }
    }

    /// Returns how many of the bytes belong to the body or the chunk.
    fn read_body(&mut self, bytes: &[u8]) -> usize {
        let length = self.body.min(bytes.len());
        self.body -= length;
        if self.body == 0 && self.is_chunked {
            self.part = Part::ChunkSize;
        } else if self.body == 0 {
            self.end_request();
        }
        length
    }

    fn end_request(&mut self) {
        self.part = Part::Between;
        self.is_chunked = false;
        self.removed = 0;
    }
}

/// `unsent` is the end of a `connection` header, which actix-http has not received yet. An offer
/// before that stays, and the response then announces that the connection closes.
fn blank_out_offer(unsent: &mut [u8]) {
    for option in unsent.split_mut(|byte| b":, \t\r".contains(byte)) {
        if option.eq_ignore_ascii_case(b"upgrade") {
            option.fill(b' ');
        }
    }
}

fn header_value<'a>(line: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    let (start, value) = line.split_at_checked(name.len())?;
    if start.eq_ignore_ascii_case(name) { Some(value.trim_ascii()) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The head that Java's HTTP client sends.
    const OFFER: &str = "GET / HTTP/1.1\r\nConnection: Upgrade, HTTP2-Settings\r\n\
                         HTTP2-Settings: AAEAAEAAAAIAAAAB\r\nUpgrade: h2c\r\n\r\n";
    const CHUNKED: &str = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";

    /// The input as actix-http receives it, if it arrives in pieces of this size.
    fn passed(input: &str, size: usize) -> String {
        let mut scanner = Scanner::default();
        let mut passed = Vec::new();
        for piece in input.as_bytes().to_vec().chunks_mut(size) {
            let kept = scanner.correct(piece, usize::MAX).kept;
            passed.extend_from_slice(&piece[..kept]);
        }
        String::from_utf8(passed).expect("text")
    }

    /// Requests whose bodies quote an offer.
    fn uploads() -> [String; 3] {
        let length = OFFER.len();
        let chunk = format!("{length:X} ;a=\"1\"\r\n{OFFER}\r\n");
        [
            format!("POST / HTTP/1.1\r\nContent-Length: {length}\r\n\r\n{OFFER}"),
            format!("{CHUNKED}5\r\n0\r\n\r\n\r\n{chunk}{chunk}0\r\n\r\n"),
            format!("{CHUNKED}{chunk}00\r\nContent-Length: 99\r\n\r\n"),
        ]
    }

    #[test]
    fn only_line_breaks_between_requests_are_removed_wherever_the_input_is_split() {
        // `~` is a line break that is removed.
        for case in [
            "~GET / HTTP/1.1\r\nHost: a\r\n\r\n~GET / HTTP/1.1\nHost: a\n\n~~",
            "POST / HTTP/1.1\r\nCONTENT-Length:\t08 \r\nHost: a\r\n\r\n\r\n{}\r\n\r\n~",
            "POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}GET / HTTP/1.1\r\n\r\n~",
            "GET / HTTP/1.1\r\nX-Content-Length: 2\r\n\r\n~~\r\n\r\n\r\n",
            "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\n\r\n\r\n\r\n0\r\n\r\n~",
            "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n\r\n\r\n",
            "POST / HTTP/1.1\r\nContent-Length: 2, 2\r\n\r\n\r\n",
        ] {
            for size in 1..=2 * case.len() {
                let input = case.replace('~', "\r\n");
                assert_eq!(passed(&input, size), case.replace('~', ""), "{size}");
            }
        }
    }

    #[test]
    fn no_buffer_is_kept_after_a_request_wherever_the_input_is_split() {
        for size in 1..=OFFER.len() {
            let mut scanner = Scanner::default();
            for piece in OFFER.as_bytes().to_vec().chunks_mut(size) {
                scanner.correct(piece, usize::MAX);
            }
            assert_eq!(scanner.partial_line.capacity(), 0, "{size}");
        }
    }

    #[test]
    fn a_body_that_quotes_an_offer_is_unchanged_wherever_the_input_is_split() {
        let pipelined = uploads().concat().repeat(2);
        for size in 1..=pipelined.len() {
            assert_eq!(passed(&pipelined, size), pipelined, "{size}");
        }
    }

    #[test]
    fn an_offer_is_blanked_out_before_and_after_any_upload() {
        let blank = OFFER.replace("Connection: Upgrade,", "Connection:        ,");
        for upload in uploads() {
            let input = format!("{OFFER}{upload}{OFFER}");
            assert_eq!(passed(&input, input.len()), format!("{blank}{upload}{blank}"));
        }
        let other = "GET /upgrade HTTP/1.1\r\nConnection: x-upgrade\r\nX: upgrade\r\n\r\n";
        assert_eq!(passed(other, other.len()), other);
    }
}
