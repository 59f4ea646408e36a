//! What the operating system says of this process. Only Linux tells; elsewhere it is unknown.

use std::fs;
use std::time::{Duration, Instant};

use beegate_metrics::{Exposition, Kind};

/// Clock ticks per second in `/proc`: fixed by the kernel's interface.
const TICKS_PER_SECOND: f64 = 100.0;

fn kilobytes(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let number = line.trim_start_matches(':').trim().strip_suffix("kB")?;
    number.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// Memory this process has in RAM, bytes.
pub(super) fn resident_bytes() -> Option<u64> {
    kilobytes(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS")
}

/// Memory this process may use, bytes: its control group's limit, or what the machine has.
pub(super) fn memory_limit_bytes() -> Option<u64> {
    let group = fs::read_to_string("/sys/fs/cgroup/memory.max").ok();
    let group = group.and_then(|text| text.trim().parse().ok());
    let machine = fs::read_to_string("/proc/meminfo").ok();
    let machine = machine.and_then(|text| kilobytes(&text, "MemTotal"));
    group.into_iter().chain(machine).min()
}

/// Seconds of processor time used.
pub(super) fn cpu_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The command's name may contain blanks; what follows it does not.
    let (_, rest) = stat.rsplit_once(')')?;
    let mut ticks = rest.split_whitespace().skip(11).map(str::parse::<u64>);
    let (user, system) = (ticks.next()?.ok()?, ticks.next()?.ok()?);
    Some((user + system) as f64 / TICKS_PER_SECOND)
}

/// Ticks of all processors together: those with something to do, and all.
fn machine_ticks() -> Option<(u64, u64)> {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    let line = stat.lines().find_map(|line| line.strip_prefix("cpu "))?;
    // After these eight come those of guests, which are in the first.
    let ticks: Vec<u64> = line.split_whitespace().take(8).map_while(|t| t.parse().ok()).collect();
    let all = ticks.iter().sum();
    // Idle, and waiting for a disk.
    let idle = ticks.get(3)? + ticks.get(4)?;
    Some((u64::saturating_sub(all, idle), all))
}

/// Mean number of tasks that could run in the last minute.
fn load() -> Option<f64> {
    fs::read_to_string("/proc/loadavg").ok()?.split_whitespace().next()?.parse().ok()
}

/// What was used of the processor when a scrape asked last, to tell how busy it was since.
#[derive(Debug)]
pub(super) struct Usage {
    at: Instant,
    cpu_seconds: f64,
    share: f64,
    machine: (u64, u64),
    machine_share: f64,
}

/// Scrapes closer together than this tell the same share: ticks are too coarse for it.
const USAGE_SPAN: Duration = Duration::from_millis(500);

impl Usage {
    /// From now on.
    pub(super) fn new() -> Self {
        Self {
            at: Instant::now(),
            cpu_seconds: cpu_seconds().unwrap_or_default(),
            share: 0.0,
            machine: machine_ticks().unwrap_or_default(),
            machine_share: 0.0,
        }
    }

    /// Part of all processors that the machine was busy with since the last time this was asked.
    fn machine_share(&mut self, (busy, all): (u64, u64)) -> f64 {
        let (busy_before, all_before) = self.machine;
        let span = all.saturating_sub(all_before);
        if span > 0 {
            let share = busy.saturating_sub(busy_before) as f64 / span as f64;
            (self.machine, self.machine_share) = ((busy, all), share.min(1.0));
        }
        self.machine_share
    }

    /// Part of all processors that was used since the last time this was asked.
    fn share(&mut self, cpu_seconds: f64, processors: usize) -> f64 {
        let span = self.at.elapsed();
        if span >= USAGE_SPAN {
            let used = (cpu_seconds - self.cpu_seconds).max(0.0) / span.as_secs_f64();
            self.share = (used / processors.max(1) as f64).min(1.0);
            (self.at, self.cpu_seconds) = (Instant::now(), cpu_seconds);
        }
        self.share
    }
}

/// Open file descriptors.
fn open_files() -> Option<usize> {
    Some(fs::read_dir("/proc/self/fd").ok()?.count())
}

/// The most there may be.
fn max_files() -> Option<u64> {
    let limits = fs::read_to_string("/proc/self/limits").ok()?;
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_whitespace().next()?.parse().ok()
}

fn threads() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("Threads:"))?;
    line.trim().parse().ok()
}

/// Appends the process's families.
pub(super) fn expose(out: &mut Exposition, uptime_seconds: f64, usage: &mut Usage) {
    let mut one = |name, kind, help, value: f64| {
        out.family(name, kind, help);
        out.sample(name, &[], value);
    };
    let (gauge, counter) = (Kind::Gauge, Kind::Counter);
    one("process_uptime_seconds", gauge, "The uptime of the process.", uptime_seconds);
    let started = beegate_runtime::clock::wall().0 as f64 / 1e3 - uptime_seconds;
    let help = "Start time of the process since the Unix epoch.";
    one("process_start_time_seconds", gauge, help, started);
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let help = "Processors that the process may use.";
    one("system_cpu_count", gauge, help, processors as f64);
    if let Some(seconds) = cpu_seconds() {
        one("process_cpu_seconds_total", counter, "Processor time used.", seconds);
        let help = "The same in billionths of a second.";
        one("process_cpu_time_ns_total", counter, help, seconds * 1e9);
        let help = "Part of all processors used since the last scrape, 0 to 1.";
        one("process_cpu_usage", gauge, help, usage.share(seconds, processors));
    }
    if let Some(ticks) = machine_ticks() {
        let help = "Part of all processors that the machine used since the last scrape, 0 to 1.";
        one("system_cpu_usage", gauge, help, usage.machine_share(ticks));
    }
    if let Some(load) = load() {
        let help = "Mean number of tasks of the machine that could run in the last minute.";
        one("system_load_average_1m", gauge, help, load);
    }
    if let Some(count) = open_files() {
        one("process_files_open_files", gauge, "Open file descriptors.", count as f64);
    }
    if let Some(count) = max_files() {
        one("process_files_max_files", gauge, "Most open file descriptors.", count as f64);
    }
    if let Some(count) = threads() {
        one("process_threads", gauge, "Threads of the process.", count as f64);
        one("jvm_threads_live_threads", gauge, "The same; none is a JVM's.", count as f64);
    }
    memory(out);
}

/// Memory, also under the names that dashboards of the JVM gateway look at: there is no heap here, so
/// what the process has in RAM stands for it, and what it may have for the largest heap.
fn memory(out: &mut Exposition) {
    let (used, limit) = (resident_bytes(), memory_limit_bytes());
    if let Some(bytes) = used {
        out.family("process_resident_memory_bytes", Kind::Gauge, "Memory in RAM.");
        out.sample("process_resident_memory_bytes", &[], bytes);
    }
    let labels = [("area", "heap"), ("id", "process")];
    for (name, help, value) in [
        ("jvm_memory_used_bytes", "Memory of the process in RAM; beegate has no heap.", used),
        ("jvm_memory_committed_bytes", "The same: all of it is in use.", used),
        ("jvm_memory_max_bytes", "Memory that the process may use.", limit),
    ] {
        if let Some(bytes) = value {
            out.family(name, Kind::Gauge, help);
            out.sample(name, &labels, bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_is_a_share_of_all_processors() {
        let at = Instant::now().checked_sub(Duration::from_secs(10)).expect("a machine up so long");
        let mut usage = Usage { at, cpu_seconds: 5.0, machine: (10, 100), ..Usage::new() };
        assert!((usage.machine_share((30, 150)) - 0.4).abs() < 1e-9);
        assert!((usage.machine_share((30, 150)) - 0.4).abs() < 1e-9, "no time passed");
        let share = usage.share(10.0, 2);
        assert!((share - 0.25).abs() < 0.01, "{share}");
        assert!((usage.share(99.0, 2) - share).abs() < f64::EPSILON, "too soon for another");
    }

    #[test]
    fn sizes_are_read() {
        let text = "Name:\tx\nVmRSS:\t   12 kB\nVmHWM:\t 99 kB\n";
        assert_eq!(kilobytes(text, "VmRSS"), Some(12 * 1024));
        assert_eq!(kilobytes(text, "VmSwap"), None);
    }
}
