//! Connection shedding: how many clients to disconnect when other gateways have fewer.
//!
//! Connections that are in use last for days, so a gateway that joins would get none. A gateway above the
//! fleet's mean asks some clients to reconnect, and on average they land elsewhere.
//!
//! Invariants: a gateway sheds nothing if it is alone or at or below the mean, and it ignores stale
//! loads; it sheds at most a tenth at a time; once started it stops at half the margin, so that
//! clients do not bounce between gateways.
//!
//! After a gateway joins, begins to shut down or leaves, shedding pauses for one
//! `fleet.shedding_interval`, because clients are moving anyway.

use super::announcement::Announcement;
use super::view::FleetView;
use beegate_model::{Frontend, MemberId, Millis};

/// Maximum share of its connections that a gateway sheds at once.
const SHARE: f64 = 0.1;
/// Connections that are always tolerated above the mean; this matters when there are few.
const SLACK: f64 = 1.0;

/// Makes one gateway's shedding decision for one frontend, once per interval.
#[derive(Debug)]
pub struct Shedding {
    frontend: Frontend,
    margin: f64,
    interval: Millis,
    next: Millis,
    /// The gateways that were not draining at the last decision.
    serving: Vec<MemberId>,
    active: bool,
}

impl Shedding {
    /// Sheds when connections exceed the mean by more than the fraction `margin`.
    pub fn new(frontend: Frontend, margin: f64, interval: Millis) -> Self {
        Self { frontend, margin, interval, next: Millis(0), serving: Vec::new(), active: false }
    }

    /// How many of the local `connections` to close now, given the loads that others announced.
    pub fn decide(&mut self, now: Millis, view: &FleetView, connections: u32) -> usize {
        if now < self.next {
            return 0;
        }
        self.next = now + self.interval;
        // A member joining or leaving redistributes connections, so wait one interval after that.
        // A suspicion does not count, because a slow gateway raises one every few seconds.
        let serving = view.members.iter().filter(|one| !one.announcement.draining);
        let serving: Vec<_> = serving.map(|one| one.gossip_id.clone()).collect();
        let settled = serving == self.serving;
        self.serving = serving;
        let own = f64::from(connections);
        let Some((mean, lowest)) = others(self.frontend, now, view, own).filter(|_| settled) else {
            self.active = false;
            return 0;
        };
        // If one gateway is far below the mean, the others shed even when they are within the
        // margin.
        let needed = lowest < mean * (1.0 - 1.5 * self.margin);
        let margin = if self.active || needed { self.margin / 2.0 } else { self.margin };
        let slack = if needed { 0.0 } else { SLACK };
        self.active = own > mean * (1.0 + margin) + slack;
        if !self.active {
            return 0;
        }
        // Only half the excess: the others' loads are seconds old, and they shed too.
        let excess = (own - mean) / 2.0;
        let max = (own * SHARE).max(1.0);
        let count = excess.max(1.0).min(max).min((own - mean).floor());
        // `count` is between 0 and the number of connections.
        count as usize
    }
}

/// The mean load of all usable gateways and the lowest load among the others; `None` without
/// others.
fn others(frontend: Frontend, now: Millis, view: &FleetView, own: f64) -> Option<(f64, f64)> {
    let local = view.own()?;
    let others = view.members.iter().filter(|one| !one.own);
    let known: Vec<f64> = others
        .filter(|one| one.is_usable() && !one.is_stale(now))
        .filter_map(|one| connections(frontend, &one.announcement))
        .map(f64::from)
        .collect();
    let lowest = known.iter().copied().reduce(f64::min)?;
    let mean = (known.iter().sum::<f64>() + own) / (known.len() as f64 + 1.0);
    local.is_usable().then_some((mean, lowest))
}

/// A gateway's connections to a frontend; `None` if it does not serve that.
fn connections(frontend: Frontend, gateway: &Announcement) -> Option<u32> {
    match frontend {
        Frontend::Grpc => Some(gateway.load.connections),
        Frontend::Rest if gateway.rest.is_empty() => None,
        Frontend::Rest => Some(gateway.load.rest_connections),
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::super::announcement::Load;
    use super::super::pace::Pace;
    use super::super::view::FleetMember;
    use super::*;

    fn member(name: usize, own: bool, connections: u32) -> FleetMember {
        let load = Load { connections, ..Load::default() };
        let announcement =
            Announcement { member_id: format!("g{name}"), load, ..Announcement::default() };
        let gossip_id = MemberId::new(format!("g{name}"));
        FleetMember {
            announcement,
            gossip_id,
            address: None,
            own,
            suspect: false,
            authenticated: true,
            updated_at: Millis(0),
        }
    }

    /// A fleet whose first member is ourselves.
    fn fleet(connections: &[u32]) -> FleetView {
        let each = connections.iter().enumerate();
        let members = each.map(|(name, count)| member(name, name == 0, *count)).collect();
        FleetView { shape: 1, members, ..FleetView::default() }
    }

    /// Returns the second decision; the first only records the fleet's members.
    fn decided(view: &FleetView, connections: u32) -> usize {
        let mut shedding = Shedding::new(Frontend::Grpc, 0.1, Millis(10_000));
        assert_eq!(shedding.decide(Millis(0), view, connections), 0);
        assert_eq!(shedding.decide(Millis(9_999), view, connections), 0, "not yet");
        shedding.decide(Millis(10_000), view, connections)
    }

    #[test]
    fn an_overloaded_gateway_sheds_at_most_a_tenth() {
        assert_eq!(decided(&fleet(&[500, 500, 0, 0]), 500), 50);
        assert_eq!(decided(&fleet(&[120, 80]), 120), 10);
        assert_eq!(decided(&fleet(&[115, 100]), 115), 0, "within the margin");
        assert_eq!(decided(&fleet(&[10, 500]), 10), 0, "less than the mean");
    }

    #[test]
    fn shedding_never_goes_below_the_mean() {
        assert_eq!(decided(&fleet(&[1, 0]), 1), 0);
        assert_eq!(decided(&fleet(&[2, 1]), 2), 0);
        assert_eq!(decided(&fleet(&[2, 0]), 2), 1);
        assert_eq!(decided(&fleet(&[4, 3, 3]), 4), 0);
        assert_eq!(decided(&fleet(&[4, 4, 4, 1]), 4), 0);
        assert_eq!(decided(&fleet(&[27, 28, 26, 19]), 27), 1, "one gateway has too few");
    }

    #[test]
    fn nothing_is_shed_without_a_usable_peer_with_a_fresh_load() {
        assert_eq!(decided(&fleet(&[500]), 500), 0);
        let change = |change: fn(&mut FleetMember)| {
            let mut view = fleet(&[500, 0]);
            view.members.iter_mut().skip(1).for_each(change);
            decided(&view, 500)
        };
        assert_eq!(change(|_| ()), 50);
        assert_eq!(change(|other| other.announcement.draining = true), 0);
        assert_eq!(change(|other| other.suspect = true), 0);
        let stale = Pace::STALE_AFTER.0;
        let mut shedding = Shedding::new(Frontend::Grpc, 0.1, Millis(10_000));
        for (at, expected) in [(stale - 10_000, 0), (stale, 50), (stale + 10_000, 0)] {
            assert_eq!(shedding.decide(Millis(at), &fleet(&[500, 0]), 500), expected, "{at}");
        }
    }

    #[test]
    fn rest_connections_are_compared_with_those_of_gateways_that_serve_rest() {
        let decided = |listener: &str, rest_connections| {
            let mut view = fleet(&[100, 100]);
            view.members[1].announcement.rest = listener.to_owned();
            view.members[1].announcement.load.rest_connections = rest_connections;
            let mut shedding = Shedding::new(Frontend::Rest, 0.1, Millis(10_000));
            shedding.decide(Millis(0), &view, 40);
            shedding.decide(Millis(10_000), &view, 40)
        };
        assert_eq!(decided("g1:8080", 0), 4);
        assert_eq!(decided("g1:8080", 40), 0);
        assert_eq!(decided("", 0), 0);
    }

    #[test]
    fn a_fleet_that_changes_is_left_to_settle() {
        let mut shedding = Shedding::new(Frontend::Grpc, 0.1, Millis(10_000));
        let two = fleet(&[500, 0]);
        let three = fleet(&[500, 0, 0]);
        let mut draining = fleet(&[500, 0, 0]);
        draining.members[2].announcement.draining = true;
        let rounds = [(&two, 0), (&three, 0), (&three, 50), (&draining, 0), (&two, 50)];
        for (round, (view, expected)) in (0..).zip(rounds) {
            assert_eq!(shedding.decide(Millis(round * 10_000), view, 500), expected, "{round}");
        }
    }

    #[test]
    fn suspicions_of_a_slow_gateway_do_not_stop_the_others() {
        let mut shedding = Shedding::new(Frontend::Grpc, 0.1, Millis(10_000));
        let mut view = fleet(&[60, 0, 30]);
        shedding.decide(Millis(0), &view, 60);
        for round in 1..4 {
            view.members[2].suspect = !view.members[2].suspect;
            view.shape += 1;
            assert_eq!(shedding.decide(Millis(round * 10_000), &view, 60), 6);
        }
    }

    /// Simulates gateways that announce by [`Pace`], and clients that reconnect to a random gateway
    /// within two seconds of being shed.
    struct World {
        rng: StdRng,
        connections: Vec<u32>,
        /// Times at which shed clients reconnect.
        reconnects: Vec<i64>,
        paces: Vec<Pace>,
        announced: Vec<(u32, Millis)>,
        deciders: Vec<Shedding>,
        shed: usize,
    }

    impl World {
        fn new(seed: u64, connections: &[u32], gateways: usize) -> Self {
            let mut all = connections.to_vec();
            all.resize(gateways, 0);
            Self {
                rng: StdRng::seed_from_u64(seed),
                connections: all,
                reconnects: Vec::new(),
                paces: (0..gateways).map(|_| Pace::new(Millis(5_000))).collect(),
                announced: vec![(0, Millis(0)); gateways],
                deciders: (0..gateways)
                    .map(|_| Shedding::new(Frontend::Grpc, 0.1, Millis(10_000)))
                    .collect(),
                shed: 0,
            }
        }

        /// Advances one second. Each gateway sees the others' announcements with a delay of one
        /// second.
        fn second(&mut self, now: Millis) {
            let arrived = self.reconnects.iter().filter(|at| **at <= now.0).count();
            self.reconnects.retain(|at| *at > now.0);
            for _ in 0..arrived {
                let to = self.rng.random_range(0..self.connections.len());
                self.connections[to] += 1;
            }
            let seen = self.announced.clone();
            for own in 0..self.connections.len() {
                let connections = self.connections[own];
                let local = member(own, true, connections).announcement;
                if let Some(update) = self.paces[own].announce(now, &local) {
                    self.announced[own] = (update.load.connections, now);
                }
                let members = seen.iter().enumerate().map(|(name, (count, updated_at))| {
                    FleetMember { updated_at: *updated_at, ..member(name, name == own, *count) }
                });
                let view =
                    FleetView { shape: 1, members: members.collect(), ..FleetView::default() };
                let count = self.deciders[own].decide(now, &view, connections);
                assert!(count as u32 <= connections);
                self.connections[own] -= count as u32;
                self.shed += count;
                for _ in 0..count {
                    self.reconnects.push(now.0 + self.rng.random_range(0..2_000));
                }
            }
        }
    }

    #[test]
    fn five_minutes_after_doubling_the_fleet_each_has_its_share_and_it_stays_so() {
        for seed in 0..15 {
            for start in [[500, 500], [60, 40], [2_000, 1_000]] {
                let mut world = World::new(seed, &start, 4);
                let total: u32 = start.iter().sum();
                let mean = f64::from(total) / 4.0;
                (0..300).for_each(|second| world.second(Millis(second * 1_000)));
                let even = |world: &World| {
                    let off = |count: &u32| (f64::from(*count) - mean).abs();
                    world.connections.iter().map(off).fold(0.0, f64::max) / mean
                };
                let off = even(&world);
                assert!(off <= 0.2, "seed {seed}: {:?} after 300 s", world.connections);
                // The balance is stable: few more clients move in the following hour.
                let moved = world.shed;
                (300..3_900).for_each(|second| world.second(Millis(second * 1_000)));
                assert!(even(&world) <= 0.2, "seed {seed}: {:?}", world.connections);
                let more = world.shed - moved;
                assert!(more <= moved / 4 + 4, "seed {seed}: {more} after {moved}");
                assert!(moved <= 2 * total as usize, "seed {seed}: {moved} of {total}");
            }
        }
    }
}
