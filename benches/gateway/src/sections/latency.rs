//! Latency with TLS and a token at fixed rates: alone, beside large payloads, and beside a stalled
//! partition.

use std::time::Duration;

use anyhow::{Result, ensure};
use xtask::load::{Call, Clients, Load, Rig, Security, Setup, Stub};

use crate::references::Reference;
use crate::run::{Run, goal_cells, median, percentile, ratios, rounded, spread};

pub const HEADER: &str = "\
| calls a second | call | meanwhile | p50, ms | p99, ms | p99 to alone | goal | met |
|---:|---|---|---:|---:|---:|---:|---|";

/// The most that a neighbour may multiply the p99 by.
const GOAL: f64 = 2.0;
/// The number of 1 MB payloads a second.
const NEIGHBOUR_RATE: u32 = 20;

/// What else happens while calls are measured.
#[derive(Clone, Copy)]
enum Meanwhile<'a> {
    Nothing,
    /// These clients send large payloads.
    Payloads(&'a Clients),
    /// These clients call a partition that does not respond.
    Stall(&'a Clients, &'a Stub),
}

/// Measures beegate, and the bare hop as a control for what the machine contributes.
pub fn rows(run: &Run) -> Result<Vec<String>> {
    let security = Security::new()?;
    let rig = Rig::start(&run.binary, Setup { security: Some(&security), ..Setup::default() })?;
    let hop = Reference::hop(Some(&rig.stub), Some(&security))?;
    let (create, complete) = (Load::full(Call::Create), Load::full(Call::Complete));
    let large = Load { variables: 1 << 20, ..Load::sequential(Call::Create) };
    let (creations, completions) = (rig.clients(create)?, rig.clients(complete)?);
    let (neighbour, stalled) =
        (rig.clients(large)?, rig.clients(Load { partition: 3, ..complete })?);
    let (hop_creations, hop_neighbour) = (hop.clients(create)?, hop.clients(large)?);
    let payloads = format!("{NEIGHBOUR_RATE} payloads of 1 MB a second");
    let cases = [
        ("creation", &creations, payloads.as_str(), Meanwhile::Payloads(&neighbour), true),
        (
            "completion",
            &completions,
            "another partition stalls",
            Meanwhile::Stall(&stalled, &rig.stub),
            true,
        ),
        (
            "creation on the bare hop",
            &hop_creations,
            &payloads,
            Meanwhile::Payloads(&hop_neighbour),
            false,
        ),
    ];
    let mut rows = Vec::new();
    for (rate, seconds) in [(500, 2.0), (2_000, 1.0)] {
        for (call, clients, what, meanwhile, has_goal) in cases {
            window(clients, rate, run.seconds(0.3), meanwhile)?;
            let measure = |side: &mut _| window(clients, rate, run.seconds(seconds), *side);
            let turns = run.alternate(5, &mut [Meanwhile::Nothing, meanwhile], measure)?;
            let [p50, p99] = [0.5, 0.99].map(|at| {
                turns
                    .each_ref()
                    .map(|side| side.iter().map(|w| percentile(w, at)).collect::<Vec<_>>())
            });
            let cells = |side: usize| [&p50, &p99].map(|p| rounded(median(&p[side]))).join(" | ");
            let ratios = ratios(&p99[1], &p99[0]);
            let goal = if has_goal { goal_cells(median(&ratios), GOAL) } else { "|".to_owned() };
            rows.push(format!("| {rate} | {call} | nothing | {} | | | |", cells(0)));
            rows.push(format!("| | | {what} | {} | {} | {goal} |", cells(1), spread(&ratios)));
        }
    }
    rows.push(String::new());
    rows.push(creations_during_a_stall(run, &creations, &rig.stub)?);
    drop((creations, completions, neighbour, stalled));
    rig.stop()?;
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
                // One of three partitions gets half as many calls as the other two.
                Some(scope.spawn(move || them.run_at(rate / 2, length)))
            }
        };
        let latencies = clients.run_at(rate, length);
        if let Meanwhile::Stall(_, stub) = other {
            stub.resume();
        }
        if let Some(background) = background {
            background.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        }
        Ok(latencies?.iter().map(|latency| latency.as_secs_f64() * 1e3).collect())
    })
}

/// Creations go to all partitions in turn, so some wait until the gateway avoids the stalled one.
fn creations_during_a_stall(run: &Run, clients: &Clients, stub: &Stub) -> Result<String> {
    let (rate, length) = (500, run.seconds(10.0));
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
