//! The faults of a seed.

use std::collections::BTreeMap;
use std::fmt;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde::Serialize;

use super::history::{BROKERS, GATEWAYS, KEY_TTL, PARTITIONS, Time};
use Member::{Broker, Gateway};

const ACTORS: [&str; 11] = [
    "session",
    "dispatcher",
    "job-activation",
    "idempotency",
    "job-streams",
    "topology",
    "leader-connection",
    "management",
    "fleet",
    "workers",
    "isolation",
];
/// The waits between faults, with their weights. The longest outlasts a job's timeout, a request's
/// timeout and a suspicion.
const WAITS: [(Time, u32); 6] =
    [(0, 8), (300, 8), (1_000, 12), (3_000, 8), (7_000, 3), (17_000, 1)];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Member {
    Broker(u16),
    Gateway(u16),
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Broker(id) => write!(f, "broker {id}"),
            Gateway(id) => write!(f, "gateway {id}"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Step {
    Kill(Member),
    /// Like `Kill`, but the next step does not wait for the takeover, and so may strike during it.
    Crash(Member),
    Stop(Member),
    Freeze(Member),
    Start(Member),
    Move {
        partition: u16,
        broker: u16,
    },
    Reload {
        gateway: u16,
    },
    Panic {
        gateway: u16,
        actor: &'static str,
    },
    Wait(Time),
}

/// The steps of a seed, after which all members run again.
pub fn steps(seed: u64) -> Vec<Step> {
    let mut rng = StdRng::seed_from_u64(seed);
    let gateway = Gateway(rng.random_range(0..GATEWAYS));
    let mut actors = ACTORS.to_vec();
    actors.shuffle(&mut rng);
    let mut plan = Plan { rng, actors, steps: Vec::new(), away: BTreeMap::new() };
    let brokers: Vec<_> = (0..BROKERS).map(Broker).collect();
    let all: Vec<_> = brokers.iter().copied().chain((0..GATEWAYS).map(Gateway)).collect();
    match seed % 3 {
        // The gateways keep running, so that hardly an exception of the manual applies.
        0 => plan.disrupt(&brokers, 40_000),
        // Two situations that chance rarely brings about. First a gateway stalls in a fleet that is
        // older than its keys, and then it starts while all brokers are down.
        1 => {
            plan.disrupt(&brokers, KEY_TTL);
            plan.steps.extend([Step::Freeze(gateway), Step::Wait(8_000)]);
            plan.steps.extend([Step::Start(gateway), Step::Wait(10_000)]);
            plan.steps.push(Step::Stop(gateway));
            plan.steps.extend(brokers.iter().copied().map(Step::Crash));
            plan.steps.extend([Step::Start(gateway), Step::Wait(plan.rng.random_range(0..3_000))]);
            plan.steps.extend(brokers.iter().copied().map(Step::Start));
        }
        _ => plan.disrupt(&all, 40_000),
    }
    plan.steps.push(Step::Wait(3_000));
    plan.steps
}

struct Plan {
    rng: StdRng,
    /// The kinds that have yet to panic. Repeated panics of one would stop the process.
    actors: Vec<&'static str>,
    steps: Vec<Step>,
    /// The members that do not run, each with whether it is only frozen.
    away: BTreeMap<Member, bool>,
}

impl Plan {
    /// Adds faults of these members for this long, and then brings them all back.
    fn disrupt(&mut self, members: &[Member], mut time: Time) {
        while time > 0 {
            self.add_fault(members);
            let (wait, _) = WAITS.choose_weighted(&mut self.rng, |it| it.1).expect("weights");
            self.steps.push(Step::Wait(time.min(*wait)));
            time -= wait;
        }
        let mut away: Vec<_> = std::mem::take(&mut self.away).into_iter().collect();
        away.sort_by_key(|(_, is_frozen)| !is_frozen);
        self.steps.extend(away.into_iter().map(|(member, _)| Step::Start(member)));
    }

    fn add_fault(&mut self, members: &[Member]) {
        let Self { rng, actors, steps, away } = self;
        // The more members are away, the likelier one returns.
        if let Some(&member) = away.keys().nth(rng.random_range(0..4)) {
            away.remove(&member);
            return steps.push(Step::Start(member));
        }
        let brokers: Vec<_> = (0..BROKERS).filter(|id| !away.contains_key(&Broker(*id))).collect();
        let gateway = (0..GATEWAYS).filter(|id| !away.contains_key(&Gateway(*id))).choose(rng);
        match (rng.random_range(0..100), brokers.choose(rng), gateway) {
            (0..15, Some(&broker), _) => {
                steps.push(Step::Move { partition: rng.random_range(1..=PARTITIONS), broker });
            }
            (15..25, Some(_), _) => {
                let count = rng.random_range(2..=BROKERS).into();
                for id in brokers.into_iter().sample(rng, count) {
                    away.insert(Broker(id), false);
                    steps.push(Step::Crash(Broker(id)));
                }
            }
            (25..30, _, Some(gateway)) => steps.push(Step::Reload { gateway }),
            (30..55, _, Some(gateway)) => {
                steps.extend(actors.pop().map(|actor| Step::Panic { gateway, actor }));
            }
            _ => {
                let existing = members.iter().filter(|member| away.get(member) != Some(&false));
                let Some(&member) = existing.choose(rng) else { return };
                let step = match rng.random_range(0..3) {
                    0 if !away.contains_key(&member) => Step::Freeze(member),
                    1 => Step::Stop(member),
                    _ => Step::Kill(member),
                };
                away.insert(member, step == Step::Freeze(member));
                steps.push(step);
            }
        }
    }
}
