//! Tests of input designed to be expensive: compression bombs, deep nesting and huge strings. Each
//! request gets a response and uses memory proportional to its size.

use std::io::Write as _;
use std::time::Duration;

use beegate_api::grpc::proto as pb;
use bytes::Bytes;
use flate2::{Compress, Compression, FlushCompress};
use harness::{TEST_TIMEOUT, web};
use http_body::Frame;
use http_body_util::StreamBody;
use tonic::Code;
use tonic::body::Body;
use tonic::codegen::Service as _;
use tonic::transport::Channel;

use crate::process::{MIB, Process, creation, document};

/// A generous CPU time budget for a whole test, which only superlinear parsing would exceed. Unlike
/// wall-clock time, it does not depend on machine load.
const CPU_MAX: Duration = Duration::from_secs(60);

/// A 4 MB gzip stream that inflates to 4 GB by repeating one compressed mebibyte.
fn bomb() -> Vec<u8> {
    let mut deflate = Compress::new(Compression::best(), false);
    let mut mebibyte = Vec::with_capacity(64 * 1024);
    deflate.compress_vec(&vec![0; MIB], &mut mebibyte, FlushCompress::Full).expect("compresses");
    let mut bomb = vec![0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255];
    while bomb.len() + mebibyte.len() <= 4 * MIB {
        bomb.extend_from_slice(&mebibyte);
    }
    assert!(bomb.len() / mebibyte.len() > 3900, "{} bytes each", mebibyte.len());
    bomb
}

/// Sends a message with the compressed flag set. Returns the gRPC status and message, which are
/// empty on success.
async fn send_compressed(channel: &mut Channel, message: &[u8]) -> (String, String) {
    let mut framed = vec![1];
    framed.extend(u32::try_from(message.len()).expect("a length").to_be_bytes());
    framed.extend_from_slice(message);
    let request = http::Request::post("http://a/gateway_protocol.Gateway/PublishMessage")
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .header("grpc-encoding", "gzip")
        .body(Body::new(StreamBody::new(tokio_stream::once(Ok::<_, tonic::Status>(
            Frame::<Bytes>::data(framed.into()),
        )))))
        .expect("a request");
    std::future::poll_fn(|cx| channel.poll_ready(cx)).await.expect("ready");
    let response = tokio::time::timeout(TEST_TIMEOUT, channel.call(request)).await;
    let response = response.expect("in time").expect("a response");
    let header = |name: &str| {
        let value = response.headers().get(name).map(|value| value.to_str().expect("a string"));
        value.unwrap_or_default().replace("%20", " ")
    };
    (header("grpc-status"), header("grpc-message"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gzip_bomb_is_rejected_without_being_inflated() {
    let process = Process::start(&["threads.grpc=2"]).await;
    let channel = Channel::from_shared(process.grpc.clone()).expect("an address");
    let mut channel = channel.connect().await.expect("connects");
    // Warm up, so that one-time allocations for decompression are not measured.
    let mut small = flate2::write::GzEncoder::new(Vec::new(), Compression::fast());
    small.write_all(&[0x12, 1, b'k']).expect("compresses");
    let small = small.finish().expect("compresses");
    assert_eq!(send_compressed(&mut channel, &small).await.0, "");
    let bomb = bomb();
    let before = process.peak();
    let (code, text) = send_compressed(&mut channel, &bomb).await;
    let cost = process.peak().saturating_sub(before);
    println!("4 GB: {} KiB", cost / 1024);
    assert_eq!((&*code, &*text), ("8", "Decompressed gRPC message exceeds maximum size 4194304"));
    assert!(cost < 8 * MIB, "{cost} bytes");
    // Truncated, corrupt and empty streams, and one with trailing bytes.
    for corrupt in [&bomb[..20], b"gzip", &[]] {
        assert_eq!(send_compressed(&mut channel, corrupt).await.0, "13");
    }
    assert_eq!(send_compressed(&mut channel, &[&small[..], b"more"].concat()).await.0, "");
}

/// Inputs that stress a JSON parser, and whether each is a valid document.
fn pathological() -> Vec<(&'static str, String, bool)> {
    let million = 1_000_000;
    vec![
        ("10^6 lists", format!("{{\"a\":{}{}}}", "[".repeat(million), "]".repeat(million)), false),
        ("10^6 open lists", format!("{{\"a\":{}", "[".repeat(million)), false),
        ("10^5 open objects", "{\"a\":".repeat(100_000), false),
        ("10^6 closed lists", "]".repeat(million), false),
        ("10^6 numbers", format!("{{\"a\":[{}1]}}", "1,".repeat(million)), true),
        ("10^5 duplicate keys", format!("{{{}\"a\":1}}", "\"a\":1,".repeat(100_000)), true),
        ("10^6 digits", format!("{{\"a\":{}}}", "1".repeat(million)), false),
        ("10^6 fractional digits", format!("{{\"a\":0.{}}}", "1".repeat(million)), true),
        ("an endless exponent", format!("{{\"a\":1e{}}}", "9".repeat(million)), true),
        ("10^6 escapes", format!("{{\"a\":\"{}\"}}", "\\u00e4".repeat(500_000)), true),
        ("an unterminated string", format!("{{\"a\":\"{}", "x".repeat(3_000_000)), false),
        ("NaN", "{\"a\":NaN}".to_owned(), false),
        ("2^53±1", "{\"a\":9007199254740991,\"b\":9007199254740993}".to_owned(), true),
        ("1e400", "{\"a\":1e400,\"b\":-1e400,\"c\":1e-400}".to_owned(), true),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pathological_documents_use_memory_proportional_to_their_size() {
    let process = Process::start(&["threads.grpc=2", "threads.http=2"]).await;
    process.deploy("p").await;
    let mut client = process.client().await;
    let rest = web::client();
    // Warm up with the largest allowed document, so that one-time allocations are not measured.
    drop(client.create_process_instance(creation("p", document(4_000_000))).await);
    let before = process.peak();
    for (name, text, is_document) in pathological() {
        let result = client.create_process_instance(creation("p", text.clone())).await;
        // The broker may still reject a valid document as too large.
        let code = result.as_ref().map_or_else(tonic::Status::code, |_| Code::Ok);
        assert_eq!(code == Code::InvalidArgument, !is_document, "{name}: {result:?}");
        let body = format!(r#"{{"processDefinitionId":"p","variables":{text}}}"#);
        let post = rest
            .post(format!("{}/v2/process-instances", process.rest))
            .header("content-type", "application/json")
            .body(body);
        let response = tokio::time::timeout(TEST_TIMEOUT, post.send()).await.expect("in time");
        let status = response.expect("a response").status().as_u16();
        assert_eq!(status == 400, !is_document, "{name}: {status}");
    }
    assert!(process.cpu() < CPU_MAX, "{:?} of CPU time", process.cpu());
    // Allow a few copies of the largest input: received, transcoded, and sent to the broker.
    let cost = process.peak().saturating_sub(before);
    println!("pathological documents: {} MiB", cost / MIB);
    assert!(cost < 32 * MIB, "{cost} bytes");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_string_of_twenty_million_characters_uses_bounded_memory() {
    let large = ["grpc.max_message_size=24MB", "rest.max_body_size=24MB"];
    let process = Process::start(&large).await;
    let text = document(20_000_001);
    let before = process.peak();
    let mut client = process.client().await;
    let refused = client.create_process_instance(creation("p", text.clone())).await;
    println!("20 MB over gRPC: {refused:?}");
    assert!(refused.is_err(), "too large for any broker");
    let post = web::client()
        .post(format!("{}/v2/process-instances", process.rest))
        .header("content-type", "application/json")
        .body(format!(r#"{{"processDefinitionId":"p","variables":{text}}}"#));
    let status = post.send().await.expect("a response").status();
    assert!(status.as_u16() >= 400, "{status}");
    assert!(process.cpu() < CPU_MAX, "{:?} of CPU time", process.cpu());
    let cost = process.peak().saturating_sub(before);
    println!("20 MB: {} MiB", cost / MIB);
    // One copy each for received, decoded, transcoded and sent to the broker, all with spare
    // capacity. The allocator may also retain the first request's memory during the second.
    assert!(cost < 9 * text.len(), "{cost} bytes");
    assert!(client.topology(pb::TopologyRequest {}).await.is_ok(), "the gateway still serves");
}
