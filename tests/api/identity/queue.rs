//! The order in which waiting credentials are checked.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use beegate::config::AuthenticationMode;
use futures::future::join_all;
use harness::mock;

use super::passwords::basic_header;
use super::*;
use crate::setup::DEMO;

/// Far more than are checked at once.
const GUESSES: usize = 120;

#[tokio::test]
async fn a_client_of_a_trusted_proxy_does_not_wait_for_the_guesses_of_another() {
    let is_open = Arc::new(AtomicBool::new(false));
    let checked = Arc::new(Mutex::new(Vec::new()));
    let api = mock::serve({
        let is_open = Arc::clone(&is_open);
        let checked = Arc::clone(&checked);
        move |request| {
            while !is_open.load(Relaxed) {
                std::thread::sleep(Duration::from_millis(5));
            }
            checked.lock().unwrap().extend(request.headers.get("authorization").cloned());
            mock::Response::new(401)
        }
    });
    let mut config = config();
    config.rest.reads_from = vec![api.into()];
    config.authentication.mode = AuthenticationMode::Cluster;
    config.proxies.trusted = vec!["127.0.0.1/32".parse().expect("valid")];
    let fixture = Fixture::without_brokers(config);
    let client = fixture.client().await;
    let call = async |header: String, address: &str| {
        let mut call = authorized(&header, pb::TopologyRequest {});
        call.metadata_mut().insert("x-forwarded-for", address.parse().expect("a header"));
        client.clone().topology(call).await.expect_err("refused");
    };
    let mut calls = Vec::new();
    for user in 0..GUESSES {
        calls.push(Box::pin(call(basic_header(&user.to_string(), "x"), "192.0.2.1")));
    }
    calls.push(Box::pin(call(DEMO.to_owned(), "192.0.2.2")));
    for call in &mut calls {
        assert!(futures::poll!(call).is_pending());
        // Lets the channel send it.
        tokio::task::yield_now().await;
    }
    // It needs no check, and follows the others on their connection, so they are all waiting then.
    call("Digest x".to_owned(), "192.0.2.3").await;
    is_open.store(true, Relaxed);
    join_all(calls).await;
    let position = checked.lock().unwrap().iter().position(|header| header == DEMO);
    assert!(position.expect("it was checked") < GUESSES * 2 / 3, "{position:?}");
}
