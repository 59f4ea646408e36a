//! A healthy gateway that members rarely call must not take that for a stall.

use std::time::Duration;

use beegate_model::Millis;
use beegate_runtime::clock;
use tokio::time::{sleep, timeout};

use crate::hosts::WORK;
use crate::{commands, stage};

#[test]
fn an_idle_gateway_delivers_pushes_that_look_late() {
    for seed in 0..4 {
        stage::run(seed, async {
            // Each push looks as if the broker had first tried a frozen gateway.
            clock::skew(Millis(5_000));
            let [member, _, _] = stage::gateways(["fleet"; 3]).await;
            let mut stream = member.session.stream_jobs(commands::stream(WORK, 300_000));
            for number in 0..5 {
                sleep(Duration::from_secs(17)).await;
                member.session.execute(commands::create(WORK, number)).await.unwrap();
                let next = timeout(Duration::from_secs(1), stream.next()).await;
                let delivery = next.expect("the job arrives").unwrap().unwrap();
                // Of small jobs, only the polled ones count against `limits.response_bytes`.
                assert!(delivery.charge.is_none(), "the push of job {number} was refused");
                delivery.delivered();
            }
        });
    }
}
