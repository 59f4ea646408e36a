//! Faults under command load: how requests behave when a leader is lost.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;

use crate::Options;
use crate::figures::{self, Fault, Figures, ms};
use crate::load::{self, Load, Sample};
use crate::stage::Stage;
use crate::verdict::Verdicts;

/// Requests per second for each partition and for creations.
const RATE: u32 = 10;
/// Load before the fault, for comparison.
const BEFORE: Duration = Duration::from_secs(4);
/// How long a broker is down.
const AWAY: Duration = Duration::from_secs(4);
/// Load after the recovery.
const AFTER: Duration = Duration::from_secs(2);
/// The time limit for discovering a restarted broker.
const RECOVERY: Duration = Duration::from_secs(30);
/// The limit for a request to a healthy partition and for a pause in creations. A request that
/// waits for a dead leader takes 10 to 15 s.
const UNTOUCHED: Duration = Duration::from_secs(3);
/// The gateway times out after 15 s, so no request may hang longer.
const HANGING: Duration = Duration::from_secs(17);

/// Runs the selected cases.
pub async fn play(stage: &Stage, options: &Options, verdicts: &mut Verdicts) {
    let pause = Duration::from_secs(if options.short { 15 } else { 60 });
    for (name, in_short) in
        [("kill", true), ("lead", true), ("terminate", false), ("moved", false), ("pause", true)]
    {
        if !options.wants(name, in_short) {
            continue;
        }
        let done = match name {
            "kill" => gone(stage, "kill", verdicts).await,
            "lead" => handed_over(stage, verdicts).await,
            "terminate" => gone(stage, "stop", verdicts).await,
            "moved" => moved(stage, verdicts).await,
            _ => stop_and_go(stage, pause, verdicts).await,
        };
        done.unwrap_or_else(|error| verdicts.broke(&error));
    }
}

/// A leader is killed or stopped, and restarted.
async fn gone(stage: &Stage, action: &str, verdicts: &mut Verdicts) -> Result<()> {
    verdicts.begin(&format!("{action} a leader, and start it again"));
    let (victim, affected) = stage.victim()?;
    let load = Load::start(stage, RATE);
    tokio::time::sleep(BEFORE).await;
    let fault =
        strike(&load, &affected, || stage.cluster.fault(&format!("{action} broker {victim}")))?;
    tokio::time::sleep(AWAY).await;
    stage.cluster.fault(&format!("start broker {victim}"))?;
    check_samples(&recover(load, &fault).await?, &fault, verdicts);
    all_is_well(stage, verdicts).await;
    Ok(())
}

/// Partitions move to another broker and back. No process exits, so no command may fail.
async fn handed_over(stage: &Stage, verdicts: &mut Verdicts) -> Result<()> {
    verdicts.begin("partitions are handed over");
    let (victim, affected) = stage.victim()?;
    let load = Load::start(stage, RATE);
    tokio::time::sleep(BEFORE).await;
    let fault = strike(&load, &affected, || {
        affected.iter().try_for_each(|partition| {
            stage.cluster.fault(&format!("move {partition} {}", (victim + 1) % 3))
        })
    })?;
    load.wait_until_served(&affected, load.now(), RECOVERY).await?;
    stage.rebalance()?;
    let mut leaders = stage.cluster.wait_for_leaders(RECOVERY)?;
    let home = |leaders: &std::collections::BTreeMap<u16, u16>| {
        leaders.iter().filter(|(_, node)| **node == victim).count() == affected.len()
    };
    let began = load.now();
    while !home(&leaders) && load.now() < began + RECOVERY {
        tokio::time::sleep(Duration::from_millis(50)).await;
        leaders = stage.cluster.leaders()?;
    }
    verdicts.check("rebalancing moves them back", home(&leaders), &format!("{leaders:?}"));
    let samples = recover(load, &fault).await?;
    let figures = check_samples(&samples, &fault, verdicts);
    let failures = figures.affected.failures() + figures.creates.failures();
    verdicts.check("no command failed", failures == 0, &failures);
    all_is_well(stage, verdicts).await;
    Ok(())
}

async fn stop_and_go(stage: &Stage, pause: Duration, verdicts: &mut Verdicts) -> Result<()> {
    verdicts.begin(&format!("SIGSTOP a leader for {} s", pause.as_secs()));
    let (victim, affected) = stage.victim()?;
    let load = Load::start(stage, RATE);
    tokio::time::sleep(BEFORE).await;
    let fault =
        strike(&load, &affected, || stage.cluster.fault(&format!("freeze broker {victim}")))?;
    tokio::time::sleep(pause).await;
    stage.cluster.fault(&format!("start broker {victim}"))?;
    check_samples(&recover(load, &fault).await?, &fault, verdicts);
    all_is_well(stage, verdicts).await;
    Ok(())
}

/// A broker restarts with the same id on other ports, as when its machine is replaced.
async fn moved(stage: &Stage, verdicts: &mut Verdicts) -> Result<()> {
    verdicts.begin("a broker restarts at another address");
    let (node, _) = stage.victim()?;
    for (step, option) in [("away", " --new-ports"), ("back", "")] {
        println!("  broker {node} moves {step}");
        stage.cluster.fault(&format!("kill broker {node}"))?;
        stage.cluster.fault(&format!("start broker {node}{option}"))?;
        let load = Load::start(stage, RATE);
        let served = load.wait_until_served(&stage.partitions(), load.now(), RECOVERY).await;
        load.finish().await;
        served?;
        all_is_well(stage, verdicts).await;
    }
    Ok(())
}

/// Injects the fault and records its time.
fn strike(load: &Load, affected: &[i32], harm: impl FnOnce() -> Result<()>) -> Result<Fault> {
    let at = load.now();
    harm()?;
    println!("  injected a fault into the leader of {affected:?}");
    Ok(Fault { at, affected: BTreeSet::from_iter(affected.iter().copied()) })
}

/// Waits until the partitions are served again, and stops the load shortly after.
async fn recover(load: Load, fault: &Fault) -> Result<Vec<Sample>> {
    let affected: Vec<i32> = fault.affected.iter().copied().collect();
    let served = load.wait_until_served(&affected, load.now(), RECOVERY).await;
    tokio::time::sleep(AFTER).await;
    let samples = load.finish().await;
    served.map(|()| samples)
}

/// Prints the statistics and runs the checks common to all cases.
fn check_samples(samples: &[Sample], fault: &Fault, verdicts: &mut Verdicts) -> Figures {
    let figures = Figures::of(samples, fault);
    figures::print(&figures);
    let Figures { affected, others, creates } = &figures;
    // If requests were already slow, the fault is not the cause.
    let bound = UNTOUCHED.max(others.p99_before * 5);
    verdicts.check(
        "no keyed command to another partition failed",
        others.failures() == 0,
        &others.failures(),
    );
    verdicts.check(
        "none of them was slow",
        others.longest < bound,
        &format!("{} ms, bound {} ms", ms(others.longest), ms(bound)),
    );
    verdicts.check(
        "creations continued",
        creates.pause < bound,
        &format!("a pause of {} ms, bound {} ms", ms(creates.pause), ms(bound)),
    );
    let groups = [affected, others, creates];
    let strange: Vec<&str> = groups
        .iter()
        .flat_map(|group| group.failed.keys())
        .map(|(_, message)| message.as_str())
        .filter(|message| !message.contains("partition"))
        .collect();
    verdicts.check("every failure names a partition", strange.is_empty(), &strange.join("; "));
    let longest = groups.iter().map(|group| group.longest).max().unwrap_or_default();
    verdicts.check("nothing hung", longest < HANGING, &format!("{} ms", ms(longest)));
    figures
}

/// The same gateway serves every partition, without having been restarted.
async fn all_is_well(stage: &Stage, verdicts: &mut Verdicts) {
    let probed = load::probe(stage).await;
    let found = probed.as_ref().err().map(|status| status.to_string()).unwrap_or_default();
    verdicts.check("beegate serves every partition afterwards", probed.is_ok(), &found);
}
