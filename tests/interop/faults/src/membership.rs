//! Membership cases: joining through any broker, leaving, and duplicate member ids.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use xtask::gateway::{self, Backend, Gateway, http_request};

use crate::Options;
use crate::figures::ms;
use crate::stage::{Stage, start_beegate};
use crate::verdict::Verdicts;

/// A gateway must join within 2 s, including process startup on a busy machine.
const JOIN: Duration = Duration::from_secs(2);
/// A member that leaves gracefully is removed immediately; one that crashes, after 10 s or more.
const LEAVE: Duration = Duration::from_secs(5);
/// The two gateways discover each other with the next gossip or sync, at the latest after the sync
/// interval.
const CONFLICT: Duration = Duration::from_secs(30);

/// Runs the selected cases.
pub async fn play(stage: &Stage, options: &Options, verdicts: &mut Verdicts) {
    if !options.wants("membership", false) {
        return;
    }
    verdicts.begin("membership");
    for done in [join(stage, verdicts), leave(stage, verdicts), twins(stage, verdicts)] {
        done.unwrap_or_else(|error| verdicts.broke(&error));
    }
}

/// Any one live broker is enough to find all.
fn join(stage: &Stage, verdicts: &mut Verdicts) -> Result<()> {
    let binary = gateway::build()?;
    let log = xtask::cache()?.join("faults-join.log");
    for point in stage.cluster.shape.contact_points() {
        let points = [point.clone()];
        let joined = Gateway::start(&binary, Backend::Cluster(&points), &[], log.clone())?;
        let began = Instant::now();
        let wanted = usize::from(stage.cluster.shape.brokers);
        let seen = xtask::until("the members are known", JOIN, || Ok(brokers(&joined)? == wanted));
        verdicts.check(
            &format!("joins through {point} alone and sees every broker"),
            joined.ready_after < JOIN && seen.is_ok(),
            &format!(
                "ready {} ms after exec, all seen {} ms later",
                ms(joined.ready_after),
                ms(began.elapsed())
            ),
        );
        joined.stop()?;
    }
    Ok(())
}

/// After SIGTERM, all members remove the gateway immediately, without suspecting it first.
fn leave(stage: &Stage, verdicts: &mut Verdicts) -> Result<()> {
    let id = "faults-leaver";
    let setting = format!("cluster.member_id={id}");
    let leaver = start_beegate(&stage.cluster, id, &[&setting])?;
    xtask::until("the members are known", CONFLICT, || {
        Ok(members(&stage.beegate)?.iter().any(|member| member == id))
    })
    .context("the new member was never seen")?;
    let told = || stage.cluster.broker_log(0);
    let logged = told()?.len();
    let took = leaver.stop()?;
    let began = Instant::now();
    let dropped = xtask::until("the members are known", LEAVE, || {
        Ok(members(&stage.beegate)?.iter().all(|member| member != id))
    });
    verdicts.check(
        "a gateway that stops is dropped at once",
        dropped.is_ok(),
        &format!("stopped in {} ms, dropped {} ms later", ms(took), ms(began.elapsed())),
    );
    let removed = format!("event=member_removed id={id}");
    let broker_dropped =
        xtask::until("the members are known", LEAVE, || Ok(told()?[logged..].contains(&removed)));
    verdicts.check(
        "brokers drop it, too",
        broker_dropped.is_ok(),
        &format!("{} ms later", ms(began.elapsed())),
    );
    Ok(())
}

/// Of two gateways with the same member id, at least one reports the conflict and names the setting
/// to change.
fn twins(stage: &Stage, verdicts: &mut Verdicts) -> Result<()> {
    let setting = ["cluster.member_id=faults-twin"];
    let first = start_beegate(&stage.cluster, "faults-twin-1", &setting)?;
    let second = start_beegate(&stage.cluster, "faults-twin-2", &setting)?;
    let began = Instant::now();
    let told = |gateway: &Gateway| gateway.log_text().contains("event=member_id_conflict");
    let seen =
        xtask::until("the members are known", CONFLICT, || Ok(told(&first) || told(&second)));
    verdicts.check(
        "two gateways with the same member id are reported",
        seen.is_ok(),
        &format!(
            "after {} ms, by the first: {}, by the second: {}",
            ms(began.elapsed()),
            told(&first),
            told(&second)
        ),
    );
    second.stop()?;
    first.stop()?;
    Ok(())
}

fn cluster_of(gateway: &Gateway) -> Result<serde_json::Value> {
    let (_, body) = http_request("GET", gateway.admin, "/cluster", Duration::from_secs(5))?;
    Ok(serde_json::from_str(&body)?)
}

fn brokers(gateway: &Gateway) -> Result<usize> {
    Ok(cluster_of(gateway)?["brokers"].as_array().context("no brokers")?.len())
}

/// Ids of the members that a gateway sees.
fn members(gateway: &Gateway) -> Result<Vec<String>> {
    let cluster = cluster_of(gateway)?;
    let members = cluster["members"].as_array().context("no members")?;
    Ok(members.iter().filter_map(|m| m["id"].as_str().map(str::to_owned)).collect())
}
