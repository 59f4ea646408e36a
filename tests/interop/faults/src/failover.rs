//! Leaders are killed under load, and the surviving brokers take over their partitions.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use tokio::sync::watch;
use xtask::cluster::Shape;

use crate::Options;
use crate::client::Client;
use crate::figures::{Fault, Figures, ms};
use crate::load::Load;
use crate::stage::Stage;
use crate::verdict::Verdicts;

/// Requests per second for each partition and for each kind of creation.
const RATE: u32 = 25;
/// Load before each kill.
const BEFORE: Duration = Duration::from_secs(1);
const RECOVERY: Duration = Duration::from_secs(30);

/// Kills each broker in turn, on a cluster of its own.
pub async fn play(options: &Options, verdicts: &mut Verdicts) -> Result<()> {
    let stage = Stage::set(Shape { failover: true, ..Shape::at(options.ports) }).await?;
    let (stop, stopped) = watch::channel(false);
    let creations = tokio::spawn(create(stage.client(), stopped));
    let (mut recoveries, mut calls, mut failed, mut bystanders) = (Vec::new(), 0, 0, 0);
    for victim in (0..3).cycle().take(if options.short { 3 } else { 20 }) {
        let Figures { affected, others, creates } = kill(&stage, victim).await?;
        recoveries.push(affected.pause);
        bystanders += others.failures();
        for group in [affected, others, creates] {
            calls += group.ok + group.failures();
            failed += group.failures();
            for ((code, message), count) in &group.failed {
                println!("    {count} × {code} {message}");
            }
        }
    }
    recoveries.sort_unstable();
    let kills = recoveries.len();
    let [least, median, most] = [0, kills / 2, kills - 1].map(|index| ms(recoveries[index]));
    println!("  {kills} kills: {failed} of {calls} calls between kill and recovery failed");
    println!("  their partitions paused for {least} to {most} ms, median {median} ms");
    verdicts.check("no keyed command to another partition failed", bystanders == 0, &bystanders);

    stop.send_replace(true);
    let (keys, mut lost) = (creations.await?, 0);
    // A key that was given out twice fails the second time.
    for key in &keys {
        lost += usize::from(stage.client().cancel(*key).await.is_err());
    }
    let found = format!("{lost} of {} are lost", keys.len());
    verdicts.check("every acknowledged instance exists", lost == 0 && !keys.is_empty(), &found);
    Ok(())
}

/// Kills a broker, waits until its partition is served without it, and then gives that back to it.
async fn kill(stage: &Stage, victim: i32) -> Result<Figures> {
    let (partition, load) = (victim + 1, Load::start(stage, RATE));
    // The gateway must know of the last move, or it still calls the victim for that partition.
    load.wait_until_served(&stage.partitions(), load.now(), RECOVERY).await?;
    tokio::time::sleep(BEFORE).await;
    let at = load.now();
    stage.cluster.fault(&format!("kill broker {victim}"))?;
    load.wait_until_served(&[partition], load.now(), RECOVERY).await?;
    let fault = Fault { at, affected: BTreeSet::from([partition]) };
    let figures = Figures::of(&load.finish().await, &fault);
    stage.cluster.fault(&format!("start broker {victim}"))?;
    stage.cluster.fault(&format!("move {partition} {victim}"))?;
    Ok(figures)
}

/// Creates instances that wait, and returns the keys of those that were acknowledged.
async fn create(mut client: Client, stopped: watch::Receiver<bool>) -> Vec<i64> {
    let mut keys = Vec::new();
    while !*stopped.borrow() {
        keys.extend(client.create_work("nobody-takes-this").await);
        tokio::time::sleep(Duration::from_secs(1) / RATE).await;
    }
    keys
}
