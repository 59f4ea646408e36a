//! A simulated network of gossip cores, with a shared clock and fault injection.
//!
//! `benches/cores/fleet.rs` includes this file, and runs it with a thousand members.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use beegate_gossip::{
    Event, Input, Output, ReplyToken, RequestToken, Swim, SwimConfig, SwimIdentity,
};
use beegate_model::{MemberId, MemberState, Millis};
use beegate_wire::swim::{Address, Member, Properties, Request, Response, Version, encode_gossip};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

/// Number of trace lines retained for failure messages.
const TRACE_LINES: usize = 40;

/// Network conditions.
#[derive(Clone, Copy, Debug)]
pub struct Network {
    /// Fraction of messages that are dropped.
    pub loss: f64,
    /// Fraction of datagrams that are duplicated.
    pub duplicate: f64,
    /// Bounds of the one-way delay.
    pub delay_min: Millis,
    pub delay_max: Millis,
}

impl Network {
    pub const HEALTHY: Network =
        Network { loss: 0.0, duplicate: 0.0, delay_min: Millis(1), delay_max: Millis(10) };
}

/// A message in transit.
enum Packet {
    Request { from: usize, generation: u32, token: RequestToken, to: Address, request: Request },
    Response { to: usize, generation: u32, token: RequestToken, response: Response },
    Refused { to: usize, generation: u32, token: RequestToken },
    Gossip { from: usize, to: Address, updates: Vec<Member> },
}

impl Packet {
    /// The size of its encoding, without the headers of TCP or UDP.
    fn size(&self) -> usize {
        match self {
            Self::Request { request, .. } => request.encode().len(),
            Self::Response { response, .. } => response.encode().len(),
            Self::Refused { .. } => 0,
            Self::Gossip { updates, .. } => encode_gossip(updates).len(),
        }
    }
}

/// A member's process, which may be stopped.
pub struct Node {
    pub id: MemberId,
    pub address: Address,
    pub contact_points: Vec<Address>,
    pub swim: Option<Swim>,
    /// Whether it never reads datagrams.
    pub deaf: bool,
    /// Its side of the network partition.
    pub side: u8,
    /// The members that it cannot exchange messages with, on any side.
    pub cut_from: Vec<usize>,
    /// Its membership events, if somebody takes them.
    pub events: Option<Vec<Event>>,
    generation: u32,
    /// Its entry in the timers.
    due: Millis,
    properties: Properties,
    /// The start time and highest incarnation that it has seen for each other member.
    seen: Vec<Option<(Millis, i64)>>,
    /// Requests that it has not responded to yet.
    pending: BTreeMap<ReplyToken, (usize, u32, RequestToken, Millis)>,
}

pub struct World {
    pub now: Millis,
    pub nodes: Vec<Node>,
    pub network: Network,
    /// The settings of members that start.
    pub config: SwimConfig,
    pub rng: StdRng,
    /// Whether the invariants are checked after each message, which is slow in a large cluster.
    pub is_checked: bool,
    /// The bytes sent, if somebody counts them.
    pub bytes: Option<usize>,
    seed: u64,
    packets: BTreeMap<(Millis, u64), Packet>,
    /// When each running member needs its next tick.
    timers: BTreeSet<(Millis, usize)>,
    next_number: u64,
    next_port: u16,
    trace: DefaultHasher,
    recent: VecDeque<String>,
    /// Removals by any member since the counter was reset.
    pub removals: usize,
    /// Suspicions by any member since the counter was reset.
    pub suspicions: usize,
}

fn number(member: &MemberId) -> usize {
    member.as_str().trim_start_matches("gateway-").parse().expect("the number of a node")
}

impl World {
    pub fn new(seed: u64, size: usize) -> Self {
        Self::on_host("sim", seed, size)
    }

    /// Members that differ in their ports. The host is part of most messages, and so of their size.
    pub fn on_host(host: &str, seed: u64, size: usize) -> Self {
        let address = |n: usize| Address::new(host, 1000 + n as u16);
        let node = |n: usize| Node {
            id: MemberId::new(n.to_string()),
            address: address(n),
            contact_points: (0..size.min(3)).map(address).collect(),
            swim: None,
            deaf: false,
            side: 0,
            cut_from: Vec::new(),
            events: None,
            generation: 0,
            due: Millis(0),
            properties: Properties::new(),
            seen: vec![None; size],
            pending: BTreeMap::new(),
        };
        Self {
            now: Millis(1_700_000_000_000),
            nodes: (0..size).map(node).collect(),
            network: Network::HEALTHY,
            config: SwimConfig::default(),
            rng: StdRng::seed_from_u64(seed),
            is_checked: true,
            bytes: None,
            seed,
            packets: BTreeMap::new(),
            timers: BTreeSet::new(),
            next_number: 0,
            next_port: 5000,
            trace: DefaultHasher::new(),
            recent: VecDeque::new(),
            removals: 0,
            suspicions: 0,
        }
    }

    /// A hash of all events so far.
    pub fn trace(&self) -> u64 {
        self.trace.finish()
    }

    #[track_caller]
    pub fn fail(&self, what: &str) -> ! {
        let recent: Vec<_> = self.recent.iter().map(String::as_str).collect();
        panic!(
            "{what}\nat {} in seed {seed}; rerun with SIM_SEED={seed}\nlast events:\n{}",
            self.now.0,
            recent.join("\n"),
            seed = self.seed
        );
    }

    fn record(&mut self, line: String) {
        line.hash(&mut self.trace);
        if self.recent.len() == TRACE_LINES {
            self.recent.pop_front();
        }
        self.recent.push_back(line);
    }

    pub fn is_contact_point(&self, n: usize) -> bool {
        self.nodes.iter().any(|node| node.contact_points.contains(&self.nodes[n].address))
    }

    pub fn start(&mut self, n: usize) {
        let seed = self.rng.random();
        let now = self.now;
        let contact_points = self.nodes[n].contact_points.clone();
        let node = &mut self.nodes[n];
        assert!(node.swim.is_none(), "already running");
        node.generation += 1;
        let identity = SwimIdentity {
            id: node.id.clone(),
            address: node.address.clone(),
            version: Some(Version::new(8, 6, 0)),
            properties: node.properties.clone(),
        };
        let swim = Swim::new(self.config.clone(), identity, contact_points, seed, now);
        node.swim = Some(swim);
        self.record(format!("{} start {n}", now.0));
        self.handle(n, Input::Tick);
    }

    pub fn stop(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        node.swim = None;
        node.seen.fill(None);
        node.pending.clear();
        self.timers.remove(&(node.due, n));
        self.record(format!("{} stop {n}", self.now.0));
    }

    /// Assigns a new address to a stopped member, as happens to a new container.
    pub fn relocate(&mut self, n: usize) {
        assert!(self.nodes[n].swim.is_none(), "still running");
        self.nodes[n].address.port = self.next_port;
        self.next_port += 1;
    }

    pub fn set_property(&mut self, n: usize, name: &str, value: String) {
        self.nodes[n].properties.insert(name.into(), value.clone());
        if self.nodes[n].swim.is_some() {
            self.handle(n, Input::SetProperty { name: name.into(), value: Some(value) });
        }
    }

    /// Advances the clock by `span`.
    pub fn run(&mut self, span: Millis) {
        let end = self.now + span;
        loop {
            let packet = self.packets.keys().next().map(|(at, _)| *at);
            match (packet, self.timers.first().copied()) {
                (Some(at), timer) if at <= end && timer.is_none_or(|(due, _)| at <= due) => {
                    self.now = at;
                    self.deliver();
                }
                (_, Some((due, n))) if due <= end => {
                    assert!(due >= self.now, "time runs forward");
                    self.now = due;
                    self.handle(n, Input::Tick);
                }
                _ => break,
            }
        }
        self.now = end;
    }

    fn post(&mut self, packet: Packet) {
        self.bytes = self.bytes.map(|bytes| bytes + packet.size());
        let delay =
            Millis(self.rng.random_range(self.network.delay_min.0..=self.network.delay_max.0));
        self.next_number += 1;
        self.packets.insert((self.now + delay, self.next_number), packet);
    }

    fn lost(&mut self) -> bool {
        let loss = self.network.loss;
        self.rng.random_bool(loss)
    }

    /// Returns the member at an address, if it is reachable from `from`.
    pub fn route(&self, from: usize, to: &Address) -> Option<usize> {
        let found = self.nodes.iter().position(|node| node.address.port == to.port)?;
        let node = &self.nodes[found];
        let is_cut = node.cut_from.contains(&from) || self.nodes[from].cut_from.contains(&found);
        (node.swim.is_some() && !is_cut && node.side == self.nodes[from].side).then_some(found)
    }

    fn deliver(&mut self) {
        let Some((_, packet)) = self.packets.pop_first() else { return };
        match packet {
            Packet::Request { from, generation, token, to, request } => {
                let Some(receiver) = self.route(from, &to) else {
                    self.post(Packet::Refused { to: from, generation, token });
                    return;
                };
                self.next_number += 1;
                let reply = ReplyToken(self.next_number);
                self.nodes[receiver].pending.insert(reply, (from, generation, token, self.now));
                self.handle(receiver, Input::Request { token: reply, request });
            }
            Packet::Response { to, generation, token, response } => {
                if self.is_running(to, generation) {
                    self.handle(to, Input::Response { token, response });
                }
            }
            Packet::Refused { to, generation, token } => {
                if self.is_running(to, generation) {
                    self.handle(to, Input::RequestFailed { token });
                }
            }
            Packet::Gossip { from, to, updates } => {
                if let Some(receiver) = self.route(from, &to).filter(|n| !self.nodes[*n].deaf) {
                    let from = self.nodes[from].address.clone();
                    self.handle(receiver, Input::Gossip { from, updates });
                }
            }
        }
    }

    fn is_running(&self, n: usize, generation: u32) -> bool {
        self.nodes[n].generation == generation && self.nodes[n].swim.is_some()
    }

    fn handle(&mut self, n: usize, input: Input) {
        let now = self.now;
        let Some(swim) = &mut self.nodes[n].swim else { return };
        let time_only = input == Input::Tick;
        swim.handle(now, input);
        let outputs: Vec<_> = std::iter::from_fn(|| swim.poll_output()).collect();
        let due = swim.poll_timeout();
        self.timers.remove(&(std::mem::replace(&mut self.nodes[n].due, due), n));
        self.timers.insert((due, n));
        for output in outputs {
            self.act(n, output);
        }
        if self.is_checked && !time_only {
            self.check(n);
        }
    }

    fn act(&mut self, from: usize, output: Output) {
        match output {
            Output::Send { to, token, request, .. } => {
                self.record(format!("{} {from} requests {to} {:?}", self.now.0, request.kind()));
                if !self.lost() {
                    let generation = self.nodes[from].generation;
                    self.post(Packet::Request { from, generation, token, to, request });
                }
            }
            Output::Reply { token, response } => {
                let Some((to, generation, request, _)) = self.nodes[from].pending.remove(&token)
                else {
                    self.fail(&format!("{from} responds to {token:?}, which is not pending"));
                };
                let reachable = self.nodes[from].side == self.nodes[to].side;
                if reachable && !self.lost() {
                    self.post(Packet::Response { to, generation, token: request, response });
                }
            }
            Output::Refuse { token } => {
                let Some((to, generation, token, _)) = self.nodes[from].pending.remove(&token)
                else {
                    self.fail(&format!("{from} refuses {token:?}, which is not pending"));
                };
                self.post(Packet::Refused { to, generation, token });
            }
            Output::Datagram { to, updates } => {
                assert!(!updates.is_empty(), "an empty datagram");
                self.record(format!("{} {from} gossips to {to} {}", self.now.0, updates.len()));
                if self.lost() {
                    return;
                }
                let duplicate = self.network.duplicate;
                for _ in 0..1 + u8::from(self.rng.random_bool(duplicate)) {
                    let to = to.clone();
                    let updates = updates.clone();
                    self.post(Packet::Gossip { from, to, updates });
                }
            }
            Output::Event(event) => self.observe(from, &event),
        }
    }

    fn observe(&mut self, n: usize, event: &Event) {
        if let Some(events) = &mut self.nodes[n].events {
            events.push(event.clone());
        }
        let (what, member) = match event {
            Event::MemberAdded(member) => ("added", member),
            Event::MemberRemoved(member) => ("removed", member),
            Event::ReachabilityChanged(member) => ("reachability", member),
            Event::MetadataChanged(member) => ("metadata", member),
            Event::IdentityConflict(member) => {
                // Only a member that changed its address can be confused with another.
                assert_ne!(member.address, self.nodes[n].address);
                ("conflict", member)
            }
        };
        self.removals += usize::from(what == "removed");
        self.suspicions += usize::from(member.state == Some(MemberState::Suspect));
        if what == "removed" {
            self.nodes[n].seen[number(&member.id)] = None;
        }
        self.record(format!(
            "{} {n} sees {} {what} {:?} {}",
            self.now.0, member.id, member.state, member.incarnation
        ));
    }

    /// Checks the invariants.
    fn check(&mut self, n: usize) {
        let Some(swim) = &self.nodes[n].swim else { return };
        let mut problem = None;
        let mut seen = vec![None; self.nodes.len()];
        for known in swim.members() {
            let member = &known.member;
            let now = (member.timestamp, member.incarnation);
            let subject = number(&member.id);
            let before = self.nodes[n].seen[subject].unwrap_or(now);
            if now.0 == before.0 && now.1 < before.1 {
                problem = Some(format!("{n} sees the incarnation of {} fall", member.id));
            }
            seen[subject] = Some(now);
            let truth = self.nodes[subject].swim.as_ref().map(Swim::own);
            if truth.is_some_and(|truth| member.incarnation > truth.incarnation) {
                problem = Some(format!("{n} holds {} ahead of itself", member.id));
            }
        }
        let overdue = |pending: &(usize, u32, RequestToken, Millis)| {
            self.now - pending.3 > self.config.probe_timeout + Millis(400)
        };
        if self.nodes[n].pending.values().any(overdue) {
            problem = Some(format!("{n} has not responded in time"));
        }
        self.nodes[n].seen = seen;
        if let Some(problem) = problem {
            self.fail(&problem);
        }
    }

    /// Lists where the views of running members differ from reality. Empty once they have
    /// converged.
    pub fn disagreements(&self) -> Vec<String> {
        let mut found = Vec::new();
        let running = || self.nodes.iter().filter_map(|node| node.swim.as_ref());
        for observer in running() {
            let name = &observer.own().id;
            let count = observer.members().count();
            if count != running().count() - 1 {
                found.push(format!("{name} sees {count} others"));
            }
            for truth in running().map(Swim::own).filter(|truth| truth.id != *name) {
                match observer.member(&truth.id).map(|known| &known.member) {
                    None => found.push(format!("{name} does not know {}", truth.id)),
                    Some(seen) if seen != truth => {
                        found.push(format!("{name} sees {seen:?} instead of {truth:?}"));
                    }
                    Some(_) => {}
                }
            }
        }
        found
    }
}
