//! Finds HTTP/2 frame headers in a byte stream (RFC 9113, 4.1) without buffering it.

/// Frame types (RFC 9113, 6).
pub mod kind {
    #![allow(missing_docs, reason = "the names are those of RFC 9113")]
    pub const DATA: u8 = 0;
    pub const HEADERS: u8 = 1;
    pub const RST_STREAM: u8 = 3;
    pub const SETTINGS: u8 = 4;
    pub const PING: u8 = 6;
    pub const GOAWAY: u8 = 7;
    pub const WINDOW_UPDATE: u8 = 8;
    pub const CONTINUATION: u8 = 9;
}

/// Flag of SETTINGS and PING: an acknowledgement.
const ACK: u8 = 0x1;
/// Flag of HEADERS and CONTINUATION: the last of its block.
const END_HEADERS: u8 = 0x4;
/// Flag of DATA and HEADERS: the last of its stream.
const END_STREAM: u8 = 0x1;
/// Flag of DATA and HEADERS: the payload has padding.
const PADDED: u8 = 0x8;
/// The bit mask of a stream id.
const STREAM: u32 = 0x7fff_ffff;
/// The length of a frame header.
const HEAD: usize = 9;
/// The length of the client preface (RFC 9113, 3.4).
const PREFACE: usize = 24;

/// A frame header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameHead {
    /// The payload length.
    pub length: usize,
    /// The frame type, see [`kind`].
    pub kind: u8,
    /// Its flags.
    pub flags: u8,
    /// The stream id; 0 for the connection.
    pub stream: u32,
}

impl FrameHead {
    fn read(head: [u8; HEAD]) -> Self {
        let [a, b, c, kind, flags, stream @ ..] = head;
        let length = usize::from(a) << 16 | usize::from(b) << 8 | usize::from(c);
        // The highest bit is reserved.
        Self { length, kind, flags, stream: u32::from_be_bytes(stream) & STREAM }
    }

    /// Whether it is its sender's last frame on the stream.
    pub fn ends_stream(self) -> bool {
        match self.kind {
            kind::RST_STREAM => true,
            kind::DATA | kind::HEADERS => self.flags & END_STREAM != 0,
            _ => false,
        }
    }

    /// Whether this DATA frame has padding, which takes up to 256 bytes of its payload.
    pub fn is_padded(self) -> bool {
        self.flags & PADDED != 0
    }

    /// Whether it acknowledges a frame of the peer.
    pub fn is_ack(self) -> bool {
        matches!(self.kind, kind::SETTINGS | kind::PING) && self.flags & ACK != 0
    }
}

/// Scans one direction of a connection.
#[derive(Clone, Debug)]
pub struct Scanner {
    head: [u8; HEAD],
    /// How many bytes of the header have arrived.
    have: usize,
    /// Bytes until the next header.
    skip: usize,
    /// The type of the frame whose payload is being skipped.
    within: Option<u8>,
    /// Whether a header block is incomplete.
    in_block: bool,
    /// Whether any frame has been seen.
    begun: bool,
}

impl Scanner {
    /// Scans a client's output.
    pub fn of_client() -> Self {
        Self { skip: PREFACE, ..Self::of_server() }
    }

    /// Scans the server's output.
    pub fn of_server() -> Self {
        let head = [0; HEAD];
        let have = 0;
        let skip = 0;
        Self { head, have, skip, within: None, in_block: false, begun: false }
    }

    /// Consumes the next bytes, and calls `see` with each header that they complete.
    pub fn feed(&mut self, mut bytes: &[u8], mut see: impl FnMut(FrameHead)) {
        loop {
            let (skipped, rest) = bytes.split_at(self.skip.min(bytes.len()));
            self.skip -= skipped.len();
            if rest.is_empty() {
                return;
            }
            let (more, rest) = rest.split_at((HEAD - self.have).min(rest.len()));
            for (position, byte) in self.head.iter_mut().skip(self.have).zip(more) {
                *position = *byte;
            }
            self.have += more.len();
            if self.have < HEAD {
                return;
            }
            let head = FrameHead::read(self.head);
            (self.have, self.skip, self.within, self.begun) =
                (0, head.length, Some(head.kind), true);
            if matches!(head.kind, kind::HEADERS | kind::CONTINUATION) {
                self.in_block = head.flags & END_HEADERS == 0;
            }
            see(head);
            bytes = rest;
        }
    }

    /// How many bytes are left of the current header or payload; never zero.
    pub(super) fn rest_of_part(&self) -> usize {
        if self.skip > 0 { self.skip } else { HEAD - self.have }
    }

    /// Whether the next byte begins a frame.
    pub fn is_between_frames(&self) -> bool {
        self.have == 0 && self.skip == 0
    }

    /// Whether the input ends inside the preface, a header block or any frame but DATA. The call's
    /// body timeout covers DATA.
    pub fn is_incomplete(&self) -> bool {
        let in_frame = self.skip > 0 && self.within != Some(kind::DATA);
        !self.begun || self.in_block || self.have > 0 || in_frame
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn frame(kind: u8, flags: u8, length: usize) -> Vec<u8> {
        let size = u32::try_from(length).expect("short").to_be_bytes();
        let mut bytes = vec![size[1], size[2], size[3], kind, flags, 0, 0, 0, 1];
        bytes.resize(HEAD + length, 0xff);
        bytes
    }

    #[test]
    fn detects_incomplete_input() {
        let mut scanner = Scanner::of_client();
        let mut feed = |bytes: &[u8]| {
            scanner.feed(bytes, |_| ());
            (scanner.is_incomplete(), scanner.is_between_frames())
        };
        assert_eq!(feed(b""), (true, false), "no input yet");
        assert_eq!(feed(&[b'x'; PREFACE]), (true, true), "no frame came");
        assert_eq!(feed(&frame(kind::SETTINGS, 0, 0)), (false, true));
        assert_eq!(feed(&frame(kind::SETTINGS, 0, 6)[..12]), (true, false));
        assert_eq!(feed(&[0; 3]), (false, true));
        assert_eq!(feed(&frame(kind::HEADERS, 0, 5)), (true, true), "the header block continues");
        assert_eq!(feed(&frame(kind::CONTINUATION, END_HEADERS, 1)), (false, true));
        assert_eq!(feed(&frame(kind::DATA, 0, 100)[..50]), (false, false));
        assert_eq!(feed(&[0; 59]), (false, true));
        assert_eq!(feed(&[0, 0]), (true, false), "part of a header");
    }

    proptest! {
        #[test]
        fn splitting_the_input_makes_no_difference(
            frames in prop::collection::vec((any::<u8>(), any::<u8>(), 0usize..300), 0..20),
            cuts in prop::collection::vec(1usize..40, 1..60),
        ) {
            let bytes: Vec<u8> = frames.iter().flat_map(|&(k, f, l)| frame(k, f, l)).collect();
            let mut scanner = Scanner::of_server();
            let mut seen = Vec::new();
            let mut rest = &bytes[..];
            for cut in cuts.iter().cycle() {
                if rest.is_empty() {
                    break;
                }
                let (piece, more) = rest.split_at((*cut).min(rest.len()));
                scanner.feed(piece, |head| seen.push((head.kind, head.flags, head.length)));
                rest = more;
            }
            prop_assert_eq!(seen, frames);
            prop_assert!(scanner.is_between_frames());
        }
    }
}
