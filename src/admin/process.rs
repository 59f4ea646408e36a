//! Process metrics from the operating system. They are available only on Linux.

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

/// Resident memory in bytes.
pub(super) fn resident_bytes() -> Option<u64> {
    kilobytes(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS")
}

/// The memory limit in bytes: the cgroup's limit, or the machine's memory.
pub(super) fn memory_limit_bytes() -> Option<u64> {
    let group = fs::read_to_string("/sys/fs/cgroup/memory.max").ok();
    let group = group.and_then(|text| text.trim().parse().ok());
    let machine = fs::read_to_string("/proc/meminfo").ok();
    let machine = machine.and_then(|text| kilobytes(&text, "MemTotal"));
    group.into_iter().chain(machine).min()
}

/// CPU time used, in seconds.
pub(super) fn cpu_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The command name may contain spaces; the fields after it do not.
    let (_, rest) = stat.rsplit_once(')')?;
    let mut ticks = rest.split_whitespace().skip(11).map(str::parse::<u64>);
    let user = ticks.next()?.ok()?;
    let system = ticks.next()?.ok()?;
    Some((user + system) as f64 / TICKS_PER_SECOND)
}

/// Busy and total ticks of all CPUs.
fn machine_ticks() -> Option<(u64, u64)> {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    let line = stat.lines().find_map(|line| line.strip_prefix("cpu "))?;
    // The fields after these eight are guest times, which the first ones already include.
    let ticks: Vec<u64> = line.split_whitespace().take(8).map_while(|t| t.parse().ok()).collect();
    let all = ticks.iter().sum();
    // Idle and iowait.
    let idle = ticks.get(3)? + ticks.get(4)?;
    Some((u64::saturating_sub(all, idle), all))
}

/// The one-minute load average.
fn load() -> Option<f64> {
    fs::read_to_string("/proc/loadavg").ok()?.split_whitespace().next()?.parse().ok()
}

/// The CPU counters at the previous scrape, from which usage is computed.
#[derive(Debug)]
pub(super) struct Usage {
    at: Instant,
    cpu_seconds: f64,
    share: f64,
    machine: (u64, u64),
    machine_share: f64,
}

/// Scrapes closer together than this report the same usage, because ticks are too coarse.
const USAGE_SPAN: Duration = Duration::from_millis(500);

impl Usage {
    /// Starts measuring now.
    pub(super) fn new() -> Self {
        Self {
            at: Instant::now(),
            cpu_seconds: cpu_seconds().unwrap_or_default(),
            share: 0.0,
            machine: machine_ticks().unwrap_or_default(),
            machine_share: 0.0,
        }
    }

    /// The machine's CPU usage since the previous call, from 0 to 1.
    fn machine_share(&mut self, (busy, all): (u64, u64)) -> f64 {
        let (busy_before, all_before) = self.machine;
        let span = all.saturating_sub(all_before);
        if span > 0 {
            let share = busy.saturating_sub(busy_before) as f64 / span as f64;
            (self.machine, self.machine_share) = ((busy, all), share.min(1.0));
        }
        self.machine_share
    }

    /// The process's share of all CPUs since the previous call, from 0 to 1.
    fn share(&mut self, cpu_seconds: f64, cpus: usize) -> f64 {
        let span = self.at.elapsed();
        if span >= USAGE_SPAN {
            let used = (cpu_seconds - self.cpu_seconds).max(0.0) / span.as_secs_f64();
            self.share = (used / cpus.max(1) as f64).min(1.0);
            (self.at, self.cpu_seconds) = (Instant::now(), cpu_seconds);
        }
        self.share
    }
}

/// Open file descriptors.
fn open_files() -> Option<usize> {
    Some(fs::read_dir("/proc/self/fd").ok()?.count())
}

/// The limit on open file descriptors.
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

/// Appends the process's families. `started` is in seconds since the epoch.
pub(super) fn expose(out: &mut Exposition, started: f64, uptime_seconds: f64, usage: &mut Usage) {
    let mut one = |name, kind, help, value: f64| {
        out.family(name, kind, help);
        out.sample(&[], value);
    };
    let gauge = Kind::Gauge;
    let counter = Kind::Counter;
    one("process_uptime_seconds", gauge, "The uptime of the process.", uptime_seconds);
    let help = "Start time of the process since the Unix epoch.";
    one("process_start_time_seconds", gauge, help, started);
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    let help = "CPUs available to the process.";
    one("system_cpu_count", gauge, help, cpus as f64);
    if let Some(seconds) = cpu_seconds() {
        one("process_cpu_seconds_total", counter, "CPU time used.", seconds);
        let help = "CPU time used, in nanoseconds.";
        one("process_cpu_time_ns_total", counter, help, seconds * 1e9);
        let help = "CPU usage of the process since the last scrape, 0 to 1.";
        one("process_cpu_usage", gauge, help, usage.share(seconds, cpus));
    }
    if let Some(ticks) = machine_ticks() {
        let help = "CPU usage of the machine since the last scrape, 0 to 1.";
        one("system_cpu_usage", gauge, help, usage.machine_share(ticks));
    }
    if let Some(load) = load() {
        let help = "The machine's one-minute load average.";
        one("system_load_average_1m", gauge, help, load);
    }
    if let Some(count) = open_files() {
        one("process_files_open_files", gauge, "Open file descriptors.", count as f64);
    }
    if let Some(count) = max_files() {
        one("process_files_max_files", gauge, "Limit on open file descriptors.", count as f64);
    }
    if let Some(count) = threads() {
        one("process_threads", gauge, "Threads of the process.", count as f64);
        one("jvm_threads_live_threads", gauge, "Threads of the process.", count as f64);
    }
    memory(out);
}

/// Memory, also under the names that JVM dashboards use. There is no JVM heap, so resident memory
/// stands in for the used heap and the memory limit for the maximum.
fn memory(out: &mut Exposition) {
    let used = resident_bytes();
    let limit = memory_limit_bytes();
    if let Some(bytes) = used {
        out.gauge("process_resident_memory_bytes", "Resident memory.", bytes);
    }
    let labels = [("area", "heap"), ("id", "process")];
    for (name, help, value) in [
        ("jvm_memory_used_bytes", "Resident memory; there is no JVM heap.", used),
        ("jvm_memory_committed_bytes", "Resident memory; there is no JVM heap.", used),
        ("jvm_memory_max_bytes", "Memory limit of the process.", limit),
    ] {
        if let Some(bytes) = value {
            out.family(name, Kind::Gauge, help);
            out.sample(&labels, bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_is_a_share_of_all_cpus() {
        let at = Instant::now().checked_sub(Duration::from_secs(10)).expect("an uptime of 10 s");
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
