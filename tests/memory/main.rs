//! No request takes more than 64 MiB. Each rpc and each route with a body gets its densest inputs.
//! They are derived from the protos and the OpenAPI document, so new calls and fields are included.
//!
//! The allocator counts for the whole process, so this is a separate binary with a single test.
//! Commands go to a broker that only refuses them, because their execution is not the gateway's.
//! The count includes the embedded broker's searches, and the client's copy of the response.

#[path = "../api/fixture.rs"]
#[expect(dead_code, reason = "the tests of the APIs use the rest")]
mod fixture;
mod grpc;
#[path = "../api/http.rs"]
#[expect(dead_code, reason = "the tests of the APIs use the rest")]
mod http;
mod rest;
#[path = "../api/setup.rs"]
#[expect(dead_code, reason = "the tests of the APIs use the rest")]
mod setup;

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use beegate::config::Keys;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, ErrorCode};
use harness::broker::FakeBroker;
use harness::views::one_broker;
use peak_alloc::PeakAlloc;

use fixture::Fixture;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// The size of the last command. The broker's copy of it is not the gateway's memory.
static AT_BROKER: AtomicUsize = AtomicUsize::new(0);

const PEAK_MAX: usize = 64 << 20;
/// The limit on list items in the manual.
const ITEMS: usize = 50_000;
/// The default limit on a request's size, less room for its other fields.
const BYTES: usize = (4 << 20) - 1_000;
/// The limit on a request for jobs, and the start of its error.
const POLL_BYTES: usize = 128 << 10;
const POLL_REFUSAL: &str = "A request for jobs may have 131072 bytes at most";
/// A key of the first partition.
const KEY: i64 = (1 << 51) + 1_000_000;

/// The peak of each request, with its description.
#[derive(Default)]
struct Peaks(Vec<(usize, String)>);

impl Peaks {
    async fn measure<T>(&mut self, what: &str, request: impl Future<Output = T>) -> T {
        let before = ALLOCATOR.current_usage();
        ALLOCATOR.reset_peak_usage();
        let response = request.await;
        let peak = ALLOCATOR.peak_usage().saturating_sub(before + AT_BROKER.swap(0, Relaxed));
        println!("{} MiB: {what}", peak >> 20);
        self.0.push((peak, what.to_owned()));
        response
    }
}

/// The variables that grow most: each number of four bytes takes nine as MsgPack.
fn dense_variables() -> String {
    format!("{{\"a\":[{}0.1]}}", "0.1,".repeat(BYTES / 4))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "exhaustive: it sends hundreds of requests of megabytes"]
async fn the_densest_requests_are_refused_or_stay_within_64_mib() {
    let embedded = Fixture::with_searches(|config| {
        config.rest.keys = Keys::String;
        config.long_polling.enabled = false;
    })
    .await;
    let job = rest::waiting_job(embedded.rest).await;
    let broker = FakeBroker::of_group(DEFAULT_PHYSICAL_TENANT, &[1]).await;
    broker.on_command(|arrived| {
        AT_BROKER.store(arrived.request.value.len(), Relaxed);
        arrived.fail(ErrorCode::MalformedRequest, "too dense");
    });
    let mut view = one_broker(1, &broker.address.to_string());
    view.brokers[0].version = "8.10.0".into();
    let fixture = Fixture::reading(embedded.config.clone(), embedded.api.clone(), view);
    let mut peaks = Peaks::default();
    grpc::send_all(&fixture, &mut peaks).await;
    rest::send_all(fixture.rest, &job, &mut peaks).await;
    peaks.0.sort_by(|a, b| b.cmp(a));
    assert!(peaks.0[0].0 <= PEAK_MAX, "{:#?}", &peaks.0[..5]);
}
