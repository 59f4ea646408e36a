//! How evenly calls spread over the gateway's threads: the busiest one is full first.

use std::path::Path;

use anyhow::Result;

use crate::load::{Call, Rig};

/// Data threads, whatever the machine has.
const THREADS: [usize; 2] = [2, 64];
const CONNECTIONS: usize = 256;
/// Enough for each thread to keep some.
const ROOM_FOR_KEYS: [&str; 3] =
    ["idempotency.enabled=true", "idempotency.keys=6400000", "idempotency.bytes=1GB"];

/// Prints the time of all threads divided by that of the busiest: so many cores a load can use. Beside it
/// are the thousands of calls a second that would fill that thread.
pub fn run(binary: &Path) -> Result<()> {
    for call in Call::ALL.into_iter().chain([Call::CreateOnce]) {
        let has_jobs = matches!(call, Call::Activate | Call::Push);
        for &job_types in if has_jobs { &[CONNECTIONS, 1][..] } else { &[1] } {
            let types = if has_jobs { format!(", job types: {job_types}") } else { String::new() };
            print!("| {}{types} |", call.name());
            for threads in THREADS {
                let costs = costs(binary, threads, call, job_types)?;
                let busiest = costs.iter().copied().fold(0.0, f64::max);
                print!(" **{:.1}** ({:.0}) |", costs.iter().sum::<f64>() / busiest, 1e3 / busiest);
            }
            println!();
        }
    }
    Ok(())
}

fn costs(binary: &Path, threads: usize, call: Call, job_types: usize) -> Result<Vec<f64>> {
    let threads = format!("threads.data={threads}");
    let mut settings = vec![&threads, "limits.max_queue_time=0s"];
    if call == Call::CreateOnce {
        settings.extend(ROOM_FOR_KEYS);
    }
    let mut rig = Rig::start(binary, 3, 1024, &settings)?;
    rig.job_types = job_types;
    let mut clients = rig.clients(call, CONNECTIONS, CONNECTIONS)?;
    rig.run(&mut clients, 10)?;
    rig.cost_by_thread(&mut clients, if call == Call::Activate { 40 } else { 200 })
}
