//! CPU time and memory of other processes, from Linux's `/proc`.

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

/// Measures the CPU time of processes to the nanosecond, except for threads that exit meanwhile.
pub struct CpuTimer {
    pids: Vec<u32>,
    before: HashMap<PathBuf, u64>,
}

impl CpuTimer {
    /// Starts the measurement.
    pub fn start(pids: &[u32]) -> Result<Self> {
        Ok(Self { pids: pids.to_vec(), before: nanos_by_thread(pids)? })
    }

    /// The CPU time since the start.
    pub fn elapsed(&self) -> Result<Duration> {
        let now = nanos_by_thread(&self.pids)?;
        let before = |thread| self.before.get(thread).copied().unwrap_or(0);
        let used = now.iter().map(|(thread, nanos)| nanos.saturating_sub(before(thread)));
        Ok(Duration::from_nanos(used.sum()))
    }
}

fn nanos_by_thread(pids: &[u32]) -> Result<HashMap<PathBuf, u64>> {
    let mut threads = HashMap::new();
    for pid in pids {
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            let path = thread?.path().join("schedstat");
            // The thread may have exited since it was listed.
            let Ok(stat) = fs::read_to_string(&path) else { continue };
            threads.insert(path, stat.split(' ').next().unwrap_or_default().parse()?);
        }
    }
    ensure!(threads.values().any(|&nanos| nanos > 0), "no scheduler statistics for {pids:?}");
    Ok(threads)
}

/// The CPU time of a process including threads that have exited, in ticks of 10 ms.
pub fn coarse_cpu_time(pid: u32) -> Result<Duration> {
    let user = stat_field(pid, 14)?;
    let system = stat_field(pid, 15)?;
    Ok(Duration::from_millis((user + system) * 10))
}

/// The CPU time of this process's children that have been waited for, in ticks of 10 ms.
pub fn cpu_time_of_children() -> Result<Duration> {
    let user = stat_field(std::process::id(), 16)?;
    let system = stat_field(std::process::id(), 17)?;
    Ok(Duration::from_millis((user + system) * 10))
}

/// The resident memory of a process, in bytes.
pub fn resident(pid: u32) -> Result<f64> {
    memory(pid, "VmRSS:")
}

/// The resident memory of a process without the pages of files, in bytes.
pub fn anonymous(pid: u32) -> Result<f64> {
    memory(pid, "RssAnon:")
}

/// The most resident memory that a process has had, in bytes.
pub fn peak(pid: u32) -> Result<f64> {
    memory(pid, "VmHWM:")
}

fn memory(pid: u32, field: &'static str) -> Result<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field)).context(field)?;
    Ok(line.trim_end_matches("kB").trim().parse::<f64>()? * 1024.0)
}

/// The child processes of a process.
pub fn children(parent: u32) -> Result<Vec<u32>> {
    let pids = fs::read_dir("/proc")?.filter_map(|e| e.ok()?.file_name().to_str()?.parse().ok());
    Ok(pids.filter(|&pid| stat_field(pid, 4).is_ok_and(|of| of == u64::from(parent))).collect())
}

/// A field of `/proc/PID/stat`, by its number in proc(5).
fn stat_field(pid: u32, number: usize) -> Result<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The second field is a name in parentheses that may contain spaces.
    let (_, rest) = stat.rsplit_once(')').context("stat has no name")?;
    Ok(rest.split_whitespace().nth(number - 3).context("stat is too short")?.parse()?)
}
