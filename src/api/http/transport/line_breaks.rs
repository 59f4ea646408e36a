//! Removes the line breaks that some HTTP/1 clients send after a request (RFC 9112, 2.2). Sans-IO.
//!
//! actix-http takes them for the start of the next request, so its header timeout would end a long
//! poll or an idle connection with 408.

/// How many bytes are removed after each request. Any more count as slow headers.
const REMOVED_MAX: usize = 4;

/// Follows the requests of a connection, to know where each ends.
#[derive(Default)]
pub(super) struct LineBreaks {
    part: Part,
    /// The current line of the head. actix-http limits its length.
    line: Vec<u8>,
    /// The bytes that remain of the body.
    body: usize,
    removed: usize,
}

#[derive(Clone, Copy, Default)]
enum Part {
    #[default]
    Between,
    Head,
    Body,
    /// After a body without a valid length, nothing is removed, so that no body can lose a byte.
    Unknown,
}

impl LineBreaks {
    /// Removes them from the next bytes of the connection, and returns how many bytes are left.
    pub(super) fn remove(&mut self, bytes: &mut [u8]) -> usize {
        let (mut read, mut kept) = (0, 0);
        while let rest @ [first, ..] = &bytes[read..] {
            let length = match (self.part, first) {
                (Part::Between, b'\r' | b'\n') if self.removed < REMOVED_MAX => {
                    self.removed += 1;
                    read += 1;
                    continue;
                }
                (Part::Between, b'\r' | b'\n') => 1,
                (Part::Between | Part::Head, _) => self.read_line(rest),
                (Part::Body, _) => self.read_body(rest),
                (Part::Unknown, _) => rest.len(),
            };
            if kept < read {
                bytes.copy_within(read..read + length, kept);
            }
            read += length;
            kept += length;
        }
        kept
    }

    /// Returns how many of the bytes belong to the current line.
    fn read_line(&mut self, bytes: &[u8]) -> usize {
        self.part = Part::Head;
        let Some(end) = memchr::memchr(b'\n', bytes) else {
            self.line.extend_from_slice(bytes);
            return bytes.len();
        };
        self.line.extend_from_slice(&bytes[..end]);
        if matches!(self.line[..], [] | [b'\r']) {
            self.part = Part::Body;
        } else if header_value(&self.line, b"transfer-encoding:").is_some() {
            self.part = Part::Unknown;
        } else if let Some(value) = header_value(&self.line, b"content-length:") {
            match str::from_utf8(value).map(str::parse) {
                Ok(Ok(length)) => self.body = length,
                _ => self.part = Part::Unknown,
            }
        }
        self.line.clear();
        end + 1
    }

    /// Returns how many of the bytes belong to the body.
    fn read_body(&mut self, bytes: &[u8]) -> usize {
        let length = self.body.min(bytes.len());
        self.body -= length;
        if self.body == 0 {
            self.part = Part::Between;
            self.removed = 0;
        }
        length
    }
}

fn header_value<'a>(line: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    let (start, value) = line.split_at_checked(name.len())?;
    if start.eq_ignore_ascii_case(name) { Some(value.trim_ascii()) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_line_breaks_between_requests_are_removed_wherever_the_input_is_split() {
        // `~` is a line break that is removed.
        for case in [
            "~GET / HTTP/1.1\r\nHost: a\r\n\r\n~GET / HTTP/1.1\nHost: a\n\n~~",
            "POST / HTTP/1.1\r\nCONTENT-Length:\t08 \r\nHost: a\r\n\r\n\r\n{}\r\n\r\n~",
            "POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}GET / HTTP/1.1\r\n\r\n~",
            "GET / HTTP/1.1\r\nX-Content-Length: 2\r\n\r\n~~\r\n\r\n\r\n",
            "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\n\r\n\r\n\r\n0\r\n\r\n",
            "POST / HTTP/1.1\r\nContent-Length: 2, 2\r\n\r\n\r\n",
        ] {
            for size in 1..=2 * case.len() {
                let (mut line_breaks, mut passed) = (LineBreaks::default(), Vec::new());
                for piece in case.replace('~', "\r\n").into_bytes().chunks_mut(size) {
                    let kept = line_breaks.remove(piece);
                    passed.extend_from_slice(&piece[..kept]);
                }
                assert_eq!(String::from_utf8_lossy(&passed), case.replace('~', ""), "{size}");
            }
        }
    }
}
