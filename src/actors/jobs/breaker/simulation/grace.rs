//! The promise of a grace period.

use super::*;

fn with_grace(seed: u64) -> (World, i64) {
    let grace = 10_000 + seed as i64 * 3_000;
    let breaker = BreakerSettings { after: 1 + seed as u32 % 4, rate: 1 + seed as u32 };
    (World::new(seed, Some(Protection { breaker, grace: Some(Millis(grace)) })), grace)
}

/// The time from a job's first failure to its incident, if it has one.
fn time_to_incident(job: &Job) -> Option<i64> {
    let (first, _) = job.attempts.first()?;
    let (last, _) = job.attempts.last()?;
    (job.record.retries == 0).then_some(last - first)
}

/// Each activation also checks that no first attempt is held.
#[test]
fn no_incident_comes_early_whatever_fails() {
    let mut incidents = 0;
    for seed in SEEDS {
        let (mut world, grace) = with_grace(seed);
        world.loss = 0.1;
        for _ in 0..8 {
            world.down = &TENANTS[..world.rng.random_range(0..=2)];
            world.flakiness = world.rng.random_range(0.0..1.0);
            world.backoff = [0, 0, 1_000, 20_000][world.rng.random_range(0..4)];
            world.error = ["", "connection refused"][world.rng.random_range(0..2)];
            world.create(5, 40_000, 2..5, 0.2);
            world.run(40_000);
            if world.rng.random_bool(0.3) {
                world.restart_a_gateway();
            }
        }
        (world.down, world.flakiness) = (&[], 0.0);
        world.run(30 * MINUTE);
        assert_eq!(world.open_good_jobs(), 0, "seed {seed}");
        for time in world.jobs.iter().filter_map(time_to_incident) {
            assert!(time >= grace, "seed {seed}: an incident after {time} of {grace} ms");
            incidents += 1;
        }
    }
    assert!(incidents > 0, "no job has outlasted its grace period");
}

#[test]
fn on_one_gateway_a_bad_job_among_good_ones_gets_its_incident_within_two_more_minutes() {
    for seed in SEEDS {
        let (mut world, grace) = with_grace(seed);
        world.gateways.truncate(1);
        world.backoff = [0, 1_000, 10_000][seed as usize % 3];
        world.create(1, 1, 2..5, 1.0);
        let record = world.jobs[0].record.clone();
        let deadline = grace + 2 * MINUTE;
        for due in (0..deadline).step_by(10_000) {
            let record = record.clone();
            let attempts = Vec::new();
            world.jobs.push(Job { record, due, is_bad: false, attempts, is_completed: false });
        }
        world.run(deadline);
        assert!(time_to_incident(&world.jobs[0]) >= Some(grace), "seed {seed}");
    }
}

#[test]
fn only_an_empty_message_is_replaced_and_only_while_there_is_a_grace_period() {
    let (mut protected, _) = with_grace(0);
    let mut without_grace = World::new(0, Some(Protection::default()));
    // The last text is that of Camunda's incident for a failure without a message.
    for (retries, sent, expected) in [
        (2, "down", "down"),
        (0, " ", " "),
        (1, "", "no message"),
        (0, "", "No more retries left."),
    ] {
        let failure = |message: &str| JobRecord {
            retries,
            retry_backoff: 7,
            error_message: message.to_owned(),
            job_lease_token: "token".to_owned(),
            ..JobRecord::default()
        };
        let through =
            |world: &mut World| through_gateway(Key(1), &failure(sent), &world.any_gateway().0);
        assert_eq!(through(&mut protected), failure(expected));
        assert_eq!(through(&mut without_grace), failure(sent));
    }
}
