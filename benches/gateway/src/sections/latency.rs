//! Latency with TLS and a token at fixed rates: alone, beside large payloads, and beside a stalled
//! partition.

use std::time::Duration;

use anyhow::{Result, ensure};
use xtask::load::{Call, Clients, Load, Mode, Rig, Security, Setup, Stub, Variables};

use crate::references::Reference;
use crate::run::{Run, median, percentile, ratios, rounded, spread};

pub const HEADER: &str = "\
| calls a second | call | meanwhile | p50, ms | p99, ms | p99 to alone |
|---:|---|---|---:|---:|---:|";

/// The number of 1 MB payloads a second.
const NEIGHBOUR_RATE: u32 = 20;

/// What else happens while calls are measured.
#[derive(Clone, Copy)]
enum Meanwhile<'a> {
    Nothing,
    /// These clients send or receive large payloads.
    Payloads(&'a Clients),
    /// These clients call a partition that does not respond.
    Stall(&'a Clients, &'a Stub),
}

/// A name, and what happens.
type Case<'a> = (&'a str, Meanwhile<'a>);

const ALONE: Case = ("nothing", Meanwhile::Nothing);
const ELSEWHERE: &str = "the same at a second gateway";

fn setup(security: &Security) -> Setup<'_> {
    // A response has 32 documents.
    Setup { security: Some(security), variables: Variables::Order(32 << 10), ..Setup::default() }
}

/// Payloads to a second gateway show what the shared cores and the broker contribute.
pub fn neighbours(run: &Run) -> Result<Vec<String>> {
    let security = Security::new(Mode::Cluster)?;
    let setup = setup(&security);
    let rig = Rig::start(&run.binary, setup)?;
    let second = rig.with_another_gateway(&run.binary, setup)?;
    let hop = Reference::hop(Some(&rig.stub), Some(&security))?;

    let create = Load::full(Call::Create);
    let complete = Load::full(Call::Complete);
    let large = Load { variables: Variables::Order(1 << 20), ..Load::sequential(Call::Create) };
    let creations = rig.clients(create)?;
    let completions = rig.clients(complete)?;
    let neighbour = rig.clients(large)?;
    let distant = second.clients(large)?;
    let stalled = rig.clients(Load { partition: setup.partitions, ..complete })?;
    let hop_creations = hop.clients(create)?;
    let hop_neighbour = hop.clients(large)?;

    let payloads = "gRPC creations of 1 MB";
    let beside = (payloads, Meanwhile::Payloads(&neighbour));
    let elsewhere = (ELSEWHERE, Meanwhile::Payloads(&distant));
    let stall = ("another partition stalls", Meanwhile::Stall(&stalled, &rig.stub));
    let beside_hop = (payloads, Meanwhile::Payloads(&hop_neighbour));
    let mut rows = Vec::new();
    for rate in [500, 2_000] {
        rows.extend(compare(run, rate, "creation", &creations, [ALONE, beside, elsewhere])?);
        rows.extend(compare(run, rate, "completion", &completions, [ALONE, stall])?);
        rows.extend(compare(run, rate, "creation, bare hop", &hop_creations, [ALONE, beside_hop])?);
    }
    drop((creations, completions, neighbour, distant, stalled));
    second.stop()?;
    rig.stop()?;
    Ok(rows)
}

/// Creations beside large responses, and beside large REST requests.
pub fn payloads(run: &Run) -> Result<Vec<String>> {
    let security = Security::new(Mode::Cluster)?;
    let rig = Rig::start(&run.binary, setup(&security))?;
    let second = rig.with_another_gateway(&run.binary, setup(&security))?;
    let creations = rig.clients(Load::full(Call::Create))?;
    let mut rows = Vec::new();
    for (name, call) in [
        ("REST creations of 1 MB", Call::RestCreate),
        ("gRPC activations of 1 MB", Call::Activate),
        ("REST activations of 1 MB", Call::RestActivate),
        ("gRPC results of 1 MB", Call::CreateWithResult),
        ("REST results of 1 MB", Call::RestCreateWithResult),
    ] {
        let load = Load {
            variables: Variables::Order((1 << 20) / call.documents()),
            ..Load::sequential(call)
        };
        let neighbour = rig.clients(load)?;
        let distant = second.clients(load)?;
        let cases = [
            ALONE,
            (name, Meanwhile::Payloads(&neighbour)),
            (ELSEWHERE, Meanwhile::Payloads(&distant)),
        ];
        rows.extend(compare(run, 500, "creation", &creations, cases)?);
    }
    drop(creations);
    second.stop()?;
    rig.stop()?;
    Ok(rows)
}

/// The paragraph below the table.
pub fn stall(run: &Run) -> Result<Vec<String>> {
    let security = Security::new(Mode::Cluster)?;
    let rig = Rig::start(&run.binary, setup(&security))?;
    let text = creations_during_a_stall(run, &rig.clients(Load::full(Call::Create))?, &rig.stub)?;
    rig.stop()?;
    Ok(vec![String::new(), text])
}

/// A row for each case, with its p99 relative to that of the first case.
fn compare<const N: usize>(
    run: &Run,
    rate: u32,
    call: &str,
    clients: &Clients,
    mut cases: [Case; N],
) -> Result<Vec<String>> {
    for (_, meanwhile) in cases {
        window(clients, rate, run.seconds(0.2), meanwhile)?;
    }
    // At least 1,000 calls, so that ten are slower than the p99.
    let length = run.seconds((1_000.0 / f64::from(rate)).max(1.0));
    let turns = run.alternate(5, &mut cases, |case| window(clients, rate, length, case.1))?;
    let per_turn = |case: usize, fraction| -> Vec<f64> {
        turns[case].iter().map(|latencies| percentile(latencies, fraction)).collect()
    };
    let times = |case| [0.5, 0.99].map(|at| rounded(median(&per_turn(case, at)))).join(" | ");
    let mut rows = vec![format!("| {rate} | {call} | {} | {} | |", cases[0].0, times(0))];
    for (case, (name, _)) in cases.into_iter().enumerate().skip(1) {
        let ratios = ratios(&per_turn(case, 0.99), &per_turn(0, 0.99));
        rows.push(format!("| | | {name} | {} | {} |", times(case), spread(&ratios)));
    }
    Ok(rows)
}

/// The latencies of one window, in ms.
fn window(clients: &Clients, rate: u32, length: Duration, other: Meanwhile) -> Result<Vec<f64>> {
    std::thread::scope(|scope| {
        let background = match other {
            Meanwhile::Nothing => None,
            Meanwhile::Payloads(them) => {
                Some(scope.spawn(move || them.run_at(NEIGHBOUR_RATE, length)))
            }
            Meanwhile::Stall(them, stub) => {
                stub.stall();
                // One of three partitions gets half as many calls as the other two. One more
                // keeps the two schedules from running in lockstep.
                Some(scope.spawn(move || them.run_at(rate / 2 + 1, length)))
            }
        };
        let latencies = clients.run_at(rate, length);
        if let Meanwhile::Stall(_, stub) = other {
            // In a smoke run, a window can end before the first call has reached the broker.
            let is_short = length < Duration::from_secs(1);
            ensure!(stub.resume() > 0 || is_short, "no call reached the stalled partition");
        }
        if let Some(background) = background {
            background.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        }
        Ok(latencies?.iter().map(|latency| latency.as_secs_f64() * 1e3).collect())
    })
}

/// Creations go to all partitions in turn, so some wait until the gateway avoids the stalled one.
fn creations_during_a_stall(run: &Run, clients: &Clients, stub: &Stub) -> Result<String> {
    let rate = 500;
    let length = run.seconds(10.0);
    stub.stall();
    let (latencies, delayed) = std::thread::scope(|scope| {
        let resumed = scope.spawn(|| {
            std::thread::sleep(length);
            stub.resume()
        });
        (clients.run_at(rate, length), resumed.join())
    });
    let delayed = delayed.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    let latencies = latencies?;
    ensure!(delayed <= latencies.len(), "creations were sent twice");
    let last: Vec<_> =
        latencies[latencies.len() * 7 / 10..].iter().map(|l| l.as_secs_f64() * 1e3).collect();
    Ok(format!(
        "In a stall of {:.0} s at {rate} creations a second, {delayed} of {} creations waited for \
         the stalled partition.\nIn the last {:.0} s, p50 was {} ms and p99 {} ms.",
        length.as_secs_f64(),
        latencies.len(),
        length.as_secs_f64() * 0.3,
        rounded(median(&last)),
        rounded(percentile(&last, 0.99)),
    ))
}
