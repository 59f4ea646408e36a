//! A group of clients on one thread, which call as fast as they can or at a fixed rate.

use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::client::{Client, Target};
use super::request::{Call, Load, Request};
use super::usage::{self, CpuTimer};

/// A runtime with one thread.
pub fn thread() -> Result<Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?)
}

/// The server's CPU time in µs for a connection with one call. They follow each other.
pub fn connection_cost(target: &Target, load: Load, duration: Duration) -> Result<f64> {
    let runtime = thread()?;
    let request = Request::new(load)?;
    let cpu = CpuTimer::start(&target.pids)?;
    let end = Instant::now() + duration;
    let mut connections = 0;
    while connections == 0 || Instant::now() < end {
        let mut client = runtime.block_on(Client::connect(target, load, request.clone()))?;
        runtime.block_on(client.call())?;
        connections += 1;
    }
    Ok(cpu.elapsed()?.as_secs_f64() * 1e6 / f64::from(connections))
}

/// The server's memory in bytes for a connection that is idle after these calls, which have the
/// protocol of `load`. `count` of them are measured, after half as many have filled what the server
/// had allocated before.
pub fn connection_memory(target: &Target, load: Load, calls: &[Call], count: usize) -> Result<f64> {
    let runtime = thread()?;
    let requests = calls.iter().map(|&call| Request::new(Load { call, ..load }));
    let requests: Vec<_> = requests.collect::<Result<_>>()?;
    let mut open = Vec::new();
    let mut memory_after = |connections: usize| -> Result<f64> {
        for _ in 0..connections {
            open.push(runtime.block_on(Client::after_calls(target, load, &requests))?);
        }
        target.pids.iter().map(|&pid| usage::anonymous(pid)).sum()
    };
    let before = memory_after(count / 2)?;
    Ok((memory_after(count)? - before) / count as f64)
}

/// Connected clients. One failed call fails the whole run.
pub struct Clients {
    clients: Vec<Client>,
    pids: Vec<u32>,
    runtime: Runtime,
}

impl Clients {
    /// Opens the connections, and spreads the clients over them.
    pub fn connect(target: &Target, load: Load) -> Result<Self> {
        let runtime = thread()?;
        let request = Request::new(load)?;
        let connections = if load.call.is_rest() { load.in_flight } else { load.connections };
        let mut clients: Vec<Client> = Vec::new();
        for index in 0..load.in_flight {
            clients.push(match index.checked_sub(connections) {
                None => runtime.block_on(Client::connect(target, load, request.clone()))?,
                Some(earlier) => clients[earlier].clone(),
            });
        }
        Ok(Self { clients, pids: target.pids.clone(), runtime })
    }

    /// Makes one call, and returns the size of the response's body.
    pub fn response_bytes(&mut self) -> Result<usize> {
        self.runtime.block_on(self.clients[0].call())
    }

    /// Makes `calls` sequential calls with each client.
    pub fn run(&mut self, calls: usize) -> Result<()> {
        self.run_until(move |made| made >= calls).map(drop)
    }

    /// Calls as fast as the responses arrive, and returns the number of calls.
    pub fn run_for(&mut self, duration: Duration) -> Result<usize> {
        let end = Instant::now() + duration;
        self.run_until(move |made| made > 0 && Instant::now() >= end)
    }

    fn run_until(&mut self, done: impl Fn(usize) -> bool + Copy + Send + 'static) -> Result<usize> {
        let run = |mut client: Client| async move {
            let mut made = 0;
            while !done(made) {
                client.call().await?;
                made += 1;
            }
            anyhow::Ok((client, made))
        };
        self.runtime.block_on(async {
            let running: JoinSet<_> = self.clients.drain(..).map(run).collect();
            let mut total = 0;
            for ended in running.join_all().await {
                let (client, made) = ended?;
                self.clients.push(client);
                total += made;
            }
            Ok(total)
        })
    }

    /// Starts `rate` calls a second, whether or not earlier ones have ended, and returns their
    /// latencies in order. Each counts from the call's planned start, so a delay cannot hide itself
    /// by holding back the calls behind it.
    pub fn run_at(&self, rate: u32, duration: Duration) -> Result<Vec<Duration>> {
        let interval = Duration::from_secs(1) / rate;
        let began = Instant::now();
        let planned = (0..).map(|n| began + interval * n).take_while(|at| *at < began + duration);
        let mut calls = Vec::new();
        for (at, client) in planned.zip(self.clients.iter().cycle()) {
            let mut client = client.clone();
            // Tokio's timers would add up to a millisecond.
            std::thread::sleep(at.saturating_duration_since(Instant::now()));
            calls.push(self.runtime.spawn(async move {
                client.call().await?;
                anyhow::Ok(at.elapsed())
            }));
        }
        calls.into_iter().map(|call| self.runtime.block_on(call)?).collect()
    }

    /// The server's CPU time per call in µs, under full load or at a fixed rate.
    pub fn cost(&mut self, rate: Option<u32>, duration: Duration) -> Result<f64> {
        let cpu = CpuTimer::start(&self.pids)?;
        let calls = match rate {
            Some(rate) => self.run_at(rate, duration)?.len(),
            None => self.run_for(duration)?,
        };
        Ok(cpu.elapsed()?.as_secs_f64() * 1e6 / calls as f64)
    }
}
