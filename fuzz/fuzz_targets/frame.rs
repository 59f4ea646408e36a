//! Fuzzes the frame decoder with arbitrary byte streams, split at arbitrary positions.

#![no_main]

use beegate_wire::Address;
use beegate_wire::frame::{
    Frame, FrameDecoder, FrameEncoder, FrameError, Handshake, ProtocolVersion,
};
use bytes::BytesMut;
use libfuzzer_sys::fuzz_target;

const LIMIT: usize = 1 << 16;

fn drain(
    decoder: &mut FrameDecoder,
    input: &mut BytesMut,
    frames: &mut Vec<Frame>,
) -> Result<(), FrameError> {
    while let Some(frame) = decoder.decode(input)? {
        frames.push(frame);
    }
    Ok(())
}

fuzz_target!(|data: (bool, u8, &[u8])| {
    let (first_version, cut, stream) = data;
    let version = if first_version { ProtocolVersion::V1 } else { ProtocolVersion::V2 };

    let mut whole = FrameDecoder::new(version, LIMIT);
    let mut input = BytesMut::from(stream);
    let mut frames = Vec::new();
    let outcome = drain(&mut whole, &mut input, &mut frames);

    // The frames and the error must not depend on how the stream is split.
    let mut pieces = FrameDecoder::new(version, LIMIT);
    let mut input = BytesMut::new();
    let mut again = Vec::new();
    let mut outcome_again = Ok(());
    for piece in stream.chunks(usize::from(cut) + 1) {
        input.extend_from_slice(piece);
        outcome_again = drain(&mut pieces, &mut input, &mut again);
        if outcome_again.is_err() {
            break;
        }
    }
    assert_eq!((&outcome, &frames), (&outcome_again, &again));
    assert_eq!(whole.sender(), pieces.sender());

    // Decoded frames must survive a round trip.
    let sender = Address::new("127.0.0.1", 26502);
    let mut encoder = FrameEncoder::new(version, &sender).expect("an address of either version");
    let mut written = BytesMut::new();
    for frame in &frames {
        match frame {
            Frame::Request { id, subject, payload } => {
                encoder.request(&mut written, *id, subject.as_str(), payload)
            }
            Frame::Reply { id, status, payload } => {
                encoder.reply(&mut written, *id, *status, payload)
            }
        }
        .expect("a decoded frame can be encoded");
    }
    let mut decoder = FrameDecoder::new(version, LIMIT);
    let mut back = Vec::new();
    drain(&mut decoder, &mut written, &mut back).expect("encoded frames decode");
    assert_eq!(frames, back);

    if let Some(handshake) = Handshake::take(&mut BytesMut::from(stream)) {
        assert_eq!(handshake.encode(), stream[..Handshake::LEN]);
        _ = handshake.accept(handshake.preamble).expect("the preamble matches");
        _ = handshake.confirm(0);
    }
});
