//! A fast worker without a limit of its own drains a backlog through a stream.

use std::collections::VecDeque;
use std::time::Duration;

use beegate::config::Config;
use beegate_actors::gateway::{SessionHandle, SessionInfo};
use beegate_model::Frontend;
use futures::future::try_join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::commands;
use crate::hosts::{self, BROKER, SharedState, WORK, gateway_name};

const JOBS: usize = 12_000;
/// The worker finishes this many jobs in each tick.
const SPEED: usize = 16;
const TICK: Duration = Duration::from_millis(1);
const FIRST_POLL_WAIT: Duration = Duration::from_secs(2);
/// A job's place is taken for its activation, its work and its completion.
const BATCH_TICKS: usize = 2 + 1 + 2;

#[test]
fn by_default_a_stream_gets_32_jobs_in_every_two_round_trips() -> turmoil::Result {
    run(hosts::config(), 32, JOBS / 32 * BATCH_TICKS)
}

#[test]
fn a_higher_limit_keeps_a_fast_worker_busy_without_flooding_it() -> turmoil::Result {
    let mut config = hosts::config();
    config.limits.polled_jobs = 1_024;
    run(config, 1_024, 2 * JOBS / SPEED)
}

fn run(config: Config, most_jobs: usize, most_ticks: usize) -> turmoil::Result {
    beegate_runtime::random::seed(1);
    let mut sim = turmoil::Builder::new()
        .rng_seed(1)
        .simulation_duration(Duration::from_secs(60))
        .tick_duration(TICK)
        .max_message_latency(TICK)
        .tcp_capacity(4096)
        .build();
    let state = SharedState::new();
    sim.host(BROKER, move || hosts::broker(state.clone()));
    sim.client(gateway_name(0), async move {
        let (gateway, _shutdown) = hosts::start_gateway(config, 0).await?;
        let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
        let session = gateway.open_session(info)?;
        create_backlog(&session).await?;
        let began = Instant::now();
        let most_in_progress = drain(&session).await?;
        assert!(most_in_progress <= most_jobs, "{most_in_progress} jobs were in progress");
        let took = began.elapsed() - FIRST_POLL_WAIT;
        assert!(took < TICK * u32::try_from(most_ticks)?, "{took:?} instead of {most_ticks} ticks");
        Ok(())
    });
    sim.run()
}

async fn create_backlog(session: &SessionHandle) -> turmoil::Result {
    // Gossip finds the leaders, and then the deployment reaches all partitions.
    sleep(Duration::from_secs(5)).await;
    session.execute(commands::deploy(WORK, 0)).await?;
    sleep(Duration::from_secs(1)).await;
    for _ in 0..JOBS / 100 {
        try_join_all((0..100).map(|_| session.execute(commands::create(WORK, 0)))).await?;
    }
    Ok(())
}

/// Completes all jobs, and returns the most that were in progress at once.
async fn drain(session: &SessionHandle) -> turmoil::Result<usize> {
    let mut stream = session.stream_jobs(commands::stream(WORK, 60_000));
    let mut ticks = tokio::time::interval(TICK);
    let mut waiting = VecDeque::new();
    let mut completions = JoinSet::new();
    let mut completed = 0;
    let mut most = 0;
    while completed < JOBS {
        tokio::select! {
            biased;
            Some(completion) = completions.join_next() => {
                completion??;
                completed += 1;
            }
            delivery = stream.next() => {
                let delivery = delivery.ok_or("the stream ended")??;
                waiting.extend(delivery.jobs.iter().map(|job| job.key));
                delivery.delivered();
            }
            _ = ticks.tick() => {
                for key in waiting.drain(..SPEED.min(waiting.len())) {
                    let session = session.clone();
                    let command = commands::complete(key);
                    completions.spawn_local(async move { session.execute(command).await });
                }
            }
        }
        most = most.max(waiting.len() + completions.len());
    }
    Ok(most)
}
