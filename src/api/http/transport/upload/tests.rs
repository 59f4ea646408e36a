//! The limits of `docs/reference/limits.md`, on a paused clock.

use actix_web::test::TestRequest;
use bytes::Bytes;
use tokio::time::Instant;

use super::*;

const MIB: usize = 1 << 20;
const SECOND: Duration = Duration::from_secs(1);

/// A body of `count` chunks of 1 MiB, with a pause before each.
fn upload(count: usize, pause: Duration) -> (Upload, Payload) {
    let chunks = stream::repeat(Bytes::from(vec![0; MIB])).take(count);
    let chunks = chunks.then(move |chunk| sleep(pause).map(|()| Ok(chunk)));
    let mut chunks: dev::Payload = dev::Payload::Stream { payload: Box::pin(chunks) };
    let request = TestRequest::post().to_http_request();
    let payload = Payload::from_request(&request, &mut chunks).into_inner().unwrap();
    Upload::new(&request, payload, None)
}

/// How long a refusal waits if `rest.max_body_size` is 4 MiB.
async fn wait(upload: Upload, request: TestRequest, permits: &Semaphore) -> Duration {
    let began = Instant::now();
    upload.discard(&request.to_http_request(), 4 * MIB, permits).await;
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_refusal_waits_until_the_upload_ends_or_exceeds_a_limit() {
    for (reason, count, pause, expected) in [
        ("the end", 5, SECOND, SECOND * 5),
        ("a pause", 5, SECOND * 3, SECOND * 2),
        ("the time", 100, SECOND, SECOND * 8),
        ("the size", 100, SECOND / 10, SECOND * 36 / 10),
    ] {
        let (upload, _) = upload(count, pause);
        let waited = wait(upload, TestRequest::post(), &Semaphore::new(1)).await;
        assert_eq!(waited, expected, "{reason}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_waits_for_no_body_that_is_withheld_or_too_long() {
    for (header, seconds) in [
        (("expect", "100-continue".to_owned()), 0),
        (("content-length", (36 * MIB).to_string()), 5),
        (("content-length", (36 * MIB + 1).to_string()), 0),
    ] {
        let (upload, _) = upload(5, SECOND);
        let request = TestRequest::post().insert_header(header.clone());
        assert_eq!(wait(upload, request, &Semaphore::new(1)).await, SECOND * seconds, "{header:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_without_a_permit_does_not_wait() {
    let permits = Semaphore::new(1);
    let refuse = || wait(upload(1, SECOND).0, TestRequest::post(), &permits);
    assert_eq!(futures::join!(refuse(), refuse()), (SECOND, Duration::ZERO));
    assert_eq!(refuse().await, SECOND);
}

#[tokio::test(start_paused = true)]
async fn an_empty_body_and_one_that_timed_out_are_not_awaited() {
    let (mut empty, _) = upload(0, SECOND);
    assert!(!empty.is_awaited(StatusCode::UNAUTHORIZED));
    let (mut slow, _) = upload(1, SECOND);
    assert!(slow.is_awaited(StatusCode::UNAUTHORIZED));
    assert!(!slow.is_awaited(StatusCode::REQUEST_TIMEOUT));
}

#[tokio::test(start_paused = true)]
async fn the_forwarder_loses_no_chunk() {
    let (mut upload, forwarded) = upload(5, SECOND);
    assert!(!upload.is_awaited(StatusCode::OK));
    assert!(upload.is_awaited(StatusCode::FORBIDDEN));
    let permits = Semaphore::new(1);
    let refusal = wait(upload, TestRequest::post(), &permits);
    let (waited, chunks) = futures::join!(refusal, forwarded.count());
    assert_eq!((waited.as_secs(), chunks), (5, 5));
}
