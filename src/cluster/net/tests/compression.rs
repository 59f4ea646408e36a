//! Compressed connections. `cargo xtask cluster-members` tests them against the brokers' own library.

use std::assert_matches;

use beegate_config::Compression::{self, Gzip, Snappy};
use beegate_wire::frame::{FrameError, ProtocolVersion};
use bytes::BytesMut;
use futures::FutureExt as _;
use tokio::io::DuplexStream;

use super::*;

/// Sends requests through a narrow pipe, and returns the payloads that arrive.
async fn transfer(
    (sender, receiver): (Compression, Compression),
    payloads: &[Vec<u8>],
) -> Result<Vec<Bytes>, ConnectionError> {
    let open = |stream: DuplexStream, compression| {
        let (read, write) = stream.into_halves();
        let endpoint = endpoint(1).with_compression(compression);
        endpoint.framed::<DuplexStream>(read, write, ProtocolVersion::V2, BytesMut::new()).unwrap()
    };
    let (near, far) = tokio::io::duplex(100);
    let mut writer = open(near, sender).writer;
    let mut reader = open(far, receiver).reader;
    for payload in payloads {
        writer.request(1, "echo", payload).unwrap();
        // Cancelled once the pipe is full.
        writer.flush().now_or_never().transpose()?;
    }
    tokio::spawn(async move { writer.flush().await });
    let mut frames = Vec::new();
    while frames.len() < payloads.len() {
        soon(reader.read(&mut frames)).await?;
    }
    let payload = |(Frame::Request { payload, .. } | Frame::Reply { payload, .. })| payload;
    Ok(frames.into_iter().map(payload).collect())
}

#[tokio::test]
async fn frames_arrive_although_flushes_are_cancelled() {
    let payloads = [Vec::new(), (0..=255).collect(), vec![7; LIMIT], vec![1], vec![2]];
    for compression in [Gzip, Snappy] {
        assert!(transfer((compression, compression), &payloads).await.unwrap() == payloads);
    }
}

#[tokio::test]
async fn the_frame_limit_applies_to_the_decompressed_size() {
    for compression in [Gzip, Snappy] {
        let error = transfer((compression, compression), &[vec![0; LIMIT + 1]]).await.unwrap_err();
        assert_matches!(error, ConnectionError::Frame(FrameError::TooLarge { .. }), "{error}");
    }
}

#[tokio::test]
async fn a_mismatch_names_the_compression_of_the_peer() {
    let all = [(Compression::None, "none"), (Gzip, "gzip"), (Snappy, "snappy")];
    for (theirs, name) in all {
        for (ours, _) in all.into_iter().filter(|(ours, _)| *ours != theirs) {
            let error = transfer((theirs, ours), &[Vec::new()]).await.unwrap_err().to_string();
            assert!(error.ends_with(&format!("set cluster.compression = {name}")), "{error}");
        }
    }
}
