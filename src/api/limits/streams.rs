//! Tracks the open streams of an HTTP/2 connection from its frame headers.
//!
//! A stream is open from the client's first HEADERS until the server ends its response or either
//! side resets it. The HTTP/2 library bounds their number.

use std::collections::BTreeSet;

use super::frames::{FrameHead, kind};

/// The open streams of one connection.
#[derive(Clone, Debug, Default)]
pub struct Streams {
    highest: u32,
    open: BTreeSet<u32>,
}

impl Streams {
    /// Records a frame from the client.
    pub fn received(&mut self, frame: FrameHead) {
        match frame.kind {
            kind::HEADERS if frame.stream > self.highest => {
                self.highest = frame.stream;
                self.open.insert(frame.stream);
            }
            kind::RST_STREAM => drop(self.open.remove(&frame.stream)),
            _ => {}
        }
    }

    /// Records a frame from the server.
    pub fn sent(&mut self, frame: FrameHead) {
        if frame.ends_stream() {
            self.open.remove(&frame.stream);
        }
    }

    /// The last stream that the client opened; 0 before the first.
    #[must_use]
    pub fn highest(&self) -> u32 {
        self.highest
    }

    /// Whether none is open.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.open.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: u8 = 1;

    fn head(kind: u8, flags: u8, stream: u32) -> FrameHead {
        FrameHead { length: 0, kind, flags, stream }
    }

    #[test]
    fn a_stream_is_open_until_its_response_is_complete() {
        let mut streams = Streams::default();
        assert!(streams.is_idle() && streams.highest() == 0);
        streams.received(head(kind::HEADERS, 0, 1));
        streams.received(head(kind::DATA, END, 1));
        assert!(!streams.is_idle(), "the request is complete, the response is not");
        streams.sent(head(kind::HEADERS, 0, 1));
        streams.sent(head(kind::DATA, 0, 1));
        assert!(!streams.is_idle());
        streams.sent(head(kind::DATA, END, 1));
        assert!(streams.is_idle() && streams.highest() == 1);
        // Trailers open no stream, even if the response was complete before them.
        streams.received(head(kind::HEADERS, END, 1));
        assert!(streams.is_idle());
        // A response with only headers.
        streams.received(head(kind::HEADERS, END, 3));
        streams.sent(head(kind::HEADERS, END, 3));
        assert!(streams.is_idle() && streams.highest() == 3);
    }

    #[test]
    fn either_side_may_reset_a_stream() {
        let mut streams = Streams::default();
        for stream in [1, 3, 5] {
            streams.received(head(kind::HEADERS, END, stream));
        }
        streams.received(head(kind::RST_STREAM, 0, 3));
        streams.sent(head(kind::RST_STREAM, 0, 1));
        // The same flag has another meaning in other frame types.
        streams.sent(head(kind::WINDOW_UPDATE, END, 5));
        assert!(!streams.is_idle());
        streams.received(head(kind::RST_STREAM, 0, 5));
        assert!(streams.is_idle() && streams.highest() == 5);
    }
}
