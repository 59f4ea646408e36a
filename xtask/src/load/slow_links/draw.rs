//! What a seed decides: the parties, their links and payloads, and who is in trouble.

use std::ops::RangeInclusive;
use std::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};

const KB: usize = 1_000;
const MB: usize = 1_000_000;
/// In bytes per second.
const MBIT: usize = MB / 8;
const PAYLOADS: RangeInclusive<usize> = KB..=2 * MB;
/// A few hundred of these fill a budget.
const LARGE_PAYLOADS: RangeInclusive<usize> = 250 * KB..=2 * MB;
/// More than any default budget, which is 64 MiB.
const BEYOND_BUDGET: usize = 70 * MB;

/// What the callers of a party do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Poll for jobs that have the payload, and complete them.
    Polls,
    /// The same with job streams.
    Streams,
    /// Complete jobs with the payload.
    Results,
    /// Publish messages with the payload. Unlike a creation, a message chooses its partition.
    Messages,
}

impl Role {
    const ALL: [Self; 4] = [Self::Polls, Self::Streams, Self::Results, Self::Messages];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Grpc,
    RestHttp1,
    RestHttp2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A broker responds late. A client has far too little bandwidth for its payloads.
    Slow,
    /// A broker only gossips. A client neither reads responses nor finishes large requests.
    Stalled,
    /// A broker closes its sockets. A client stalls, and then its link falls silent.
    Dead,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    Broker(Fault),
    Client(Fault),
}

/// An application behind one link.
#[derive(Clone, Debug)]
pub struct Party {
    pub role: Role,
    pub protocol: Protocol,
    /// Each has one call open at a time.
    pub callers: usize,
    /// Over HTTP/1.1, each caller has its own instead.
    pub connections: usize,
    pub job_types: usize,
    /// The maximum of a poll.
    pub batch: usize,
    /// The size of the variables in each round. A round has one job or command for each caller.
    pub payloads: Vec<usize>,
    /// The time from the start of one round to that of the next.
    pub interval: Duration,
    /// The size of the `Authorization` header.
    pub token: usize,
    /// Bytes per second in each direction.
    pub rate: usize,
    pub round_trip: Duration,
    /// The HTTP/2 receive window of a call.
    pub window: u32,
    /// Whether it sends a frame of each open request in turn, as gRPC for Go does. Otherwise it
    /// sends one body after the other.
    pub interleaves: bool,
}

impl Party {
    /// The number of its jobs or commands.
    pub fn work(&self) -> usize {
        self.callers * self.payloads.len()
    }
}

pub struct Draw {
    /// Together, their payloads fit into the default budgets, except for results, which may wait.
    pub healthy: Vec<Party>,
    pub trouble: Trouble,
    /// The troubled client, or the one whose calls wait for the troubled broker.
    pub troubled: Party,
}

impl Draw {
    pub fn new(seed: u64) -> Self {
        let mut dice = Dice(Xoshiro256PlusPlus::seed_from_u64(seed));
        let roles = [dice.pick([Role::Polls, Role::Streams]), Role::Results, Role::Messages];
        let mut healthy = Vec::from(roles.map(|role| dice.light(role)));
        match dice.0.random_range(0..8) {
            0 => healthy.push(dice.burst()),
            1..=4 => healthy.push(dice.heavy()),
            _ => {}
        }
        let fault = dice.pick([Fault::Slow, Fault::Stalled, Fault::Dead]);
        let trouble = dice.pick([Trouble::Broker(fault), Trouble::Client(fault)]);
        let mut troubled = dice.troubled(trouble);
        // Drawn last, so that the seeds which have found faults keep their other choices.
        for party in healthy.iter_mut().chain([&mut troubled]) {
            party.interleaves = dice.pick([false, true]);
        }
        if healthy.len() == roles.len()
            && troubled.role != Role::Results
            && dice.pick([false, true])
        {
            healthy.push(dice.flood());
        }
        Self { healthy, trouble, troubled }
    }
}

struct Dice(Xoshiro256PlusPlus);

impl Dice {
    fn pick<T: Copy, const N: usize>(&mut self, choices: [T; N]) -> T {
        choices[self.0.random_range(0..N)]
    }

    /// Each order of magnitude is equally likely.
    fn size(&mut self, range: RangeInclusive<usize>) -> usize {
        let low = *range.start() as f64;
        let high = *range.end() as f64;
        (low * (high / low).powf(self.0.random())).round() as usize
    }

    /// A few callers with payloads of mixed sizes.
    fn light(&mut self, role: Role) -> Party {
        let largest = self.size(PAYLOADS);
        let mut payloads: Vec<_> = (0..5).map(|_| self.size(KB..=largest)).collect();
        payloads[self.0.random_range(0..5)] = largest;
        let bytes: usize = payloads.iter().sum();
        let callers = (4 * MB / bytes).clamp(1, 4);
        let rest = self.pick([Protocol::RestHttp1, Protocol::RestHttp2]);
        let protocol = self.pick([Protocol::Grpc, rest]);
        Party {
            role,
            protocol: if role == Role::Streams { Protocol::Grpc } else { protocol },
            callers,
            connections: 1,
            job_types: self.size(1..=callers),
            batch: self.pick([1, 4, 32]),
            payloads,
            interval: Duration::from_secs(2),
            token: 0,
            rate: self.size(MBIT..=1_000 * MBIT).max(callers * bytes / 5),
            round_trip: Duration::from_millis(self.size(1..=100) as u64),
            window: self.pick([65_535, 1 << 20, 4 << 20]),
            interleaves: false,
        }
    }

    /// Many callers, whose payloads take more than half of a budget and are long under way.
    fn heavy(&mut self) -> Party {
        let role = self.pick(Role::ALL);
        // A command counts twice: as a request, and translated.
        let copies = if role == Role::Messages { 2 } else { 1 };
        let bytes = self.size(35 * MB..=44 * MB) / copies;
        let payload = self.size(LARGE_PAYLOADS);
        let callers = bytes / payload;
        Party {
            callers,
            connections: self.pick([1, 4, callers]),
            job_types: self.size(1..=callers),
            payloads: vec![payload],
            rate: bytes / self.size(8..=16),
            ..self.light(role)
        }
    }

    /// So many small calls at once that their headers take longer than `abuse.header_timeout`.
    fn burst(&mut self) -> Party {
        let callers = self.size(200..=400);
        let token = self.size(4 * KB..=8 * KB);
        Party {
            protocol: self.pick([Protocol::Grpc, Protocol::RestHttp2]),
            callers,
            payloads: vec![0],
            token,
            rate: callers * token / 14,
            ..self.light(Role::Results)
        }
    }

    /// Results of twice their budget and more, interleaved on one fast connection.
    fn flood(&mut self) -> Party {
        let payload = self.size(LARGE_PAYLOADS);
        Party {
            protocol: self.pick([Protocol::Grpc, Protocol::RestHttp2]),
            callers: self.size(135 * MB..=170 * MB) / payload,
            payloads: vec![payload],
            rate: 1_000 * MBIT,
            round_trip: Duration::from_millis(1),
            interleaves: true,
            ..self.light(Role::Results)
        }
    }

    fn troubled(&mut self, trouble: Trouble) -> Party {
        let role = self.pick(Role::ALL);
        let sizes = if self.0.random_ratio(3, 4) { LARGE_PAYLOADS } else { PAYLOADS };
        let payload = self.size(sizes);
        let callers = (BEYOND_BUDGET / payload).min(280);
        // A stream's window may close within a small job, with a large one behind it.
        let small_jobs = if role == Role::Streams { self.pick([0, 1]) } else { 0 };
        let is_slow = trouble == Trouble::Client(Fault::Slow);
        Party {
            callers,
            connections: self.pick([1, 1, 8]),
            job_types: self.pick([1, 8, callers]),
            payloads: [vec![30 * KB; small_jobs], vec![payload]].concat(),
            interval: Duration::from_millis(500),
            rate: if is_slow { self.size(MBIT..=8 * MBIT) } else { 1_000 * MBIT },
            round_trip: Duration::ZERO,
            ..self.light(role)
        }
    }
}
