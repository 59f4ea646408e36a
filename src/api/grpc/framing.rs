//! gRPC message framing: each message is prefixed with a compression flag and its length.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use prost::Message;

/// Length of the prefix, in bytes.
pub const PREFIX: usize = 5;

/// The prefix of a message of this length.
pub fn prefix(compressed: bool, length: usize) -> [u8; PREFIX] {
    let length = u32::try_from(length).expect("messages are smaller than 4 GB");
    let [a, b, c, d] = length.to_be_bytes();
    [u8::from(compressed), a, b, c, d]
}

/// Encodes a message with its prefix.
pub fn framed(message: &impl Message) -> Vec<u8> {
    let length = message.encoded_len();
    let mut out = Vec::with_capacity(PREFIX + length);
    out.extend_from_slice(&prefix(false, length));
    message.encode_raw(&mut out);
    out
}

/// Reserves space for the prefix of the next message, and returns its offset for [`end`].
pub fn begin(out: &mut Vec<u8>) -> usize {
    out.extend_from_slice(&[0; PREFIX]);
    out.len() - PREFIX
}

/// Fills in the prefix at `begin`. Everything after it is the message.
pub fn end(out: &mut [u8], begin: usize, compressed: bool) {
    let (slot, message) = out[begin..].split_at_mut(PREFIX);
    slot.copy_from_slice(&prefix(compressed, message.len()));
}

/// The complete messages in `body`, without their prefixes.
pub fn messages(mut body: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let ([_, length @ ..], rest) = body.split_first_chunk::<PREFIX>()?;
        let message;
        (message, body) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        Some(message)
    })
}

/// Compresses each message in `body`.
pub fn gzipped(body: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    for message in messages(body) {
        let at = begin(&mut out);
        let mut gzip = GzEncoder::new(&mut out, Compression::default());
        gzip.write_all(message).and_then(|()| gzip.finish()).expect("writing to a Vec cannot fail");
        end(&mut out, at, true);
    }
    out
}

#[cfg(test)]
mod tests {
    use std::io::read_to_string;

    use flate2::read::GzDecoder;

    use super::*;

    #[test]
    fn gzipped_compresses_each_message_separately() {
        let body = gzipped(b"\0\0\0\0\x02ab\0\0\0\0\0\0\0\0\0\x01c");
        assert_eq!(body[0], 1);
        let plain = messages(&body).map(|one| read_to_string(GzDecoder::new(one)).unwrap());
        assert_eq!(plain.collect::<Vec<_>>(), ["ab", "", "c"]);
    }
}
