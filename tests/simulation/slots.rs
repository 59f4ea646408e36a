//! A limit on jobs in progress frees the slots of work that is over, and no others.

use std::time::Duration;

use beegate_actors::gateway::{Effect, RuleRequest, Scope};
use beegate_model::Key;
use tokio::time::{Instant, sleep, timeout};

use crate::commands;
use crate::hosts::{BROKER, WORK};
use crate::stage::{self, HOST, Member};

/// Sets a limit of four, and takes as many jobs of a backlog.
async fn fill_slots(member: &Member) -> Vec<Key> {
    let scope = Scope { physical_tenant: "default".into(), job_type: WORK.into(), tenant: None };
    let effects = vec![Effect::Concurrency(4)];
    let request =
        RuleRequest { scope, effects, duration: None, remove: false, by: None, reason: None };
    member.gateway.workers().change(request).await.unwrap();
    for number in 0..20 {
        member.session.execute(commands::create(WORK, number)).await.unwrap();
    }
    let keys = poll_for(member, 5).await;
    assert_eq!(keys.len(), 4);
    keys
}

async fn poll_for(member: &Member, seconds: u64) -> Vec<Key> {
    let end = Instant::now() + Duration::from_secs(seconds);
    let mut keys = Vec::new();
    while Instant::now() < end {
        let mut poll = member.session.activate_jobs(commands::poll(WORK, 3_600_000, 1_000));
        while let Some(delivery) = poll.next().await {
            let delivery = delivery.unwrap();
            keys.extend(delivery.jobs.iter().map(|job| job.key));
            delivery.delivered();
        }
    }
    keys
}

#[test]
fn a_gateway_that_stops_leaves_only_its_running_jobs_counted() {
    stage::run(1, async {
        let [stopping, second, third] = stage::gateways(["fleet"; 3]).await;
        let keys = fill_slots(&stopping).await;
        stopping.session.execute(commands::complete(keys[0])).await.unwrap();
        stopping.shutdown.stop(Duration::from_secs(1)).await;
        assert_eq!(poll_for(&third, 8).await.len(), 1);
        assert_eq!(poll_for(&third, 70).await.len(), 0, "three of its jobs still run");
        second.session.execute(commands::complete(keys[1])).await.unwrap();
        third.session.execute(commands::complete(keys[2])).await.unwrap();
        assert_eq!(poll_for(&third, 3).await.len(), 2);
    });
}

#[test]
fn a_result_frees_its_slot_although_it_fails_or_its_client_gives_up() {
    stage::run(1, async {
        let [member] = stage::gateways(["fleet"]).await;
        let keys = fill_slots(&member).await;
        turmoil::partition(HOST, BROKER);
        let abandoned = member.session.execute(commands::complete(keys[0]));
        timeout(Duration::from_millis(100), abandoned).await.unwrap_err();
        member.session.execute(commands::complete(keys[1])).await.unwrap_err();
        member.session.execute(commands::extend(keys[2], 3_600_000)).await.unwrap_err();
        turmoil::repair(HOST, BROKER);
        sleep(Duration::from_secs(30)).await;
        assert_eq!(poll_for(&member, 10).await.len(), 2);
    });
}

/// Camunda accepts a new timeout of zero or less, and then offers the job again.
#[test]
fn a_job_whose_timeout_is_set_to_zero_frees_its_slot() {
    stage::run(1, async {
        let [member] = stage::gateways(["fleet"]).await;
        let keys = fill_slots(&member).await;
        member.session.execute(commands::update(keys[0], "retries")).await.unwrap();
        assert_eq!(poll_for(&member, 10).await.len(), 0, "new retries end no job");
        member.session.execute(commands::update(keys[1], "timeout")).await.unwrap();
        member.session.execute(commands::extend(keys[2], 0)).await.unwrap();
        member.session.execute(commands::extend(keys[3], -1)).await.unwrap();
        assert_eq!(poll_for(&member, 10).await.len(), 3);
    });
}
