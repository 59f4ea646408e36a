//! The cache lines that all threads use in a call, and how often they are written (ADR 0014).
//!
//! Such a line moves from core to core, one move at a time, so enough cores fill it. Two cores cannot show that.
//! Instead `lines.c` watches each access to memory.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::load::valgrind::{tell, under_valgrind};
use crate::load::{Call, Rig};
use crate::{cache, root, skipped};

/// So many that the mailbox of one actor is not used by all.
const THREADS: usize = 32;
const WINDOWS: usize = 5;
const PARTITIONS: u16 = 3;
/// Job types and connections for each thread.
const EACH: usize = 4;
/// So that the slowness of valgrind changes nothing.
const SETTINGS: [&str; 2] = ["limits.max_queue_time=0s", "cluster.membership.probe_timeout=30s"];
/// A line that fewer calls write is not listed.
const RARE: f64 = 0.5;
/// Writes in a call that no line may have. The turn of a creation is one.
const TOO_MANY: f64 = 1.9;

/// Numbers each task: one for a call, two for a poll, and under valgrind one more to look how late the thread is.
const TOKIO_SPAWN: &str = "tokio::task::local::";

/// A line that all data threads use.
#[derive(Debug, PartialEq)]
struct Line {
    /// In one call.
    writes: f64,
    /// The function that wrote last.
    writer: String,
}

/// Lists them for each kind of call, and fails if one is written too often.
pub fn run() -> Result<()> {
    let here = cfg!(all(target_os = "linux", target_arch = "x86_64"));
    if !here {
        println!("skipped: the tool is built for x86-64 Linux");
        return Ok(());
    }
    if skipped(valgrind_has("--modversion"))? {
        return Ok(());
    }
    let folder = cache()?.join("sharing");
    // Valgrind takes the name of a tool for a path below its own folder.
    let tool = format!("--tool={}{} --log-file", "../".repeat(8), build_tool(&folder)?.display());
    let threads = format!("threads.data={THREADS}");
    let settings = [&SETTINGS[..], &[&threads]].concat();
    let mut rig = Rig::start(&under_valgrind(&folder, &tool)?, PARTITIONS, 1024, &settings)?;
    rig.job_types = EACH * THREADS;
    let mut crowded = Vec::new();
    for call in Call::ALL {
        let lines = watch(&rig, call)?;
        println!("{}: {:.1} writes to {} lines", call.name(), writes(&lines), lines.len());
        lines.iter().for_each(|line| println!("  {:>4.1}  {}", line.writes, line.writer));
        // There are fewer actors for pushes than data threads, so a busy one hears from all.
        if call != Call::Push
            && lines
                .iter()
                .any(|line| line.writes >= TOO_MANY && !line.writer.starts_with(TOKIO_SPAWN))
        {
            crowded.push(call.name());
        }
    }
    ensure!(crowded.is_empty(), "all threads write one line again and again: {crowded:?}");
    Ok(())
}

/// The lines of one kind of call. One is made at a time, so none waits for valgrind. Of several windows the one
/// with the fewest writes counts, because the timers of all connections fall into some.
fn watch(rig: &Rig, call: Call) -> Result<Vec<Line>> {
    let clients = rig.clients(call, rig.job_types, rig.job_types)?;
    let mut clients: Vec<_> = clients.into_iter().map(|client| vec![client]).collect();
    let mut one_call_each = || clients.iter_mut().try_for_each(|client| rig.run(client, 1));
    // Until each thread is connected to each partition.
    (0..PARTITIONS).try_for_each(|_| one_call_each())?;
    let window = |_| {
        tell(rig, "zero")?;
        one_call_each()?;
        shared(&tell(rig, "dump")?, rig.job_types)
    };
    let windows = (0..WINDOWS).map(window).collect::<Result<Vec<_>>>()?;
    Ok(windows.into_iter().min_by(|a, b| writes(a).total_cmp(&writes(b))).unwrap_or_default())
}

fn writes(lines: &[Line]) -> f64 {
    lines.iter().fold(0.0, |sum, line| sum + line.writes)
}

/// Of what the tool printed after so many `calls`, the lines that are not rare and that all data threads
/// use. Those with most writes come first.
fn shared(dump: &str, calls: usize) -> Result<Vec<Line>> {
    ensure!(!dump.is_empty(), "the tool saw no line that two threads use");
    let mut lines = Vec::new();
    for text in dump.lines() {
        let (threads, rest) = text.split_once(' ').with_context(|| format!("no line: {text}"))?;
        let (writes, writer) = rest.split_once(' ').with_context(|| format!("no line: {text}"))?;
        let writes = writes.parse::<f64>()? / calls as f64;
        if threads.parse::<usize>()? >= THREADS && writes >= RARE {
            lines.push(Line { writes, writer: writer.to_owned() });
        }
    }
    lines.sort_by(|a, b| b.writes.total_cmp(&a.writes));
    Ok(lines)
}

/// Gives its path without the platform at the end.
fn build_tool(folder: &Path) -> Result<PathBuf> {
    std::fs::create_dir_all(folder)?;
    let start = format!("-Wl,-Ttext-segment={}", valgrind_has("--variable=valt_load_address")?);
    crate::run(
        Command::new("cc")
            .args(["-O2", "-Wall", "-Wextra", "-Wno-unused-parameter", "-Werror"])
            .args(["-DVGA_amd64", "-DVGO_linux", "-DVGP_amd64_linux", "-fno-stack-protector"])
            .args(["-static", "-nostdlib", "-u", "_start", &start, "-o"])
            .args([folder.join("lines-amd64-linux"), root().join("xtask/src/sharing/lines.c")])
            .args([valgrind_has("--cflags")?, valgrind_has("--libs")?].join(" ").split_whitespace())
            .arg("-lgcc-sup-amd64-linux"),
    )?;
    Ok(folder.join("lines"))
}

fn valgrind_has(what: &str) -> Result<String> {
    let told =
        Command::new("pkg-config").args([what, "valgrind"]).output().context("no pkg-config")?;
    ensure!(told.status.success(), "pkg-config knows no valgrind");
    Ok(String::from_utf8(told.stdout)?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_count_that_many_threads_use_and_many_calls_write() {
        let line = |writes, writer: &str| Line { writes, writer: writer.to_owned() };
        let dump = "32 10 turn\n2 900 mailbox\n32 1 rare\n40 40 <A as B>::clone\n";
        assert_eq!(shared(dump, 10).unwrap(), [line(4.0, "<A as B>::clone"), line(1.0, "turn")]);
        assert!(shared("", 10).is_err());
    }
}
