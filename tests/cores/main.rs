//! Seeded simulations of the cores, without sockets or a real clock.
//!
//! `SIM_SEED=n` runs one seed, `SIM_SEEDS=n` runs n random ones, and `SIM_STEPS=n` sets the number
//! of faults per run. A failure prints its seed; add it to `seeds.txt` with the fix.

mod fleet;
mod gossip;
mod job_rules;
mod procedures;

/// Reads a number from the environment.
fn setting(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}

/// Seeds that once failed or that cover an interesting scenario.
fn pinned_seeds() -> Vec<u64> {
    include_str!("seeds.txt")
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default().trim())
        .filter(|line| !line.is_empty())
        .map(|line| line.parse().expect("a seed per line"))
        .collect()
}
