//! How many connections to let go, because others of the fleet have fewer.
//!
//! gRPC connections live for days, so a gateway that joins gets none. Who has more than the others tells
//! some of its clients to connect again; wherever they come out, on average that is elsewhere.
//!
//! Invariants: nobody is sent away from a fleet of one, from a gateway that has no more than the mean, or
//! on the word of a gateway that was silent for long; never more at once than a tenth; and who began
//! goes on only until half of the margin is left, so that gateways do not pass clients to and fro.

use super::view::FleetView;
use beegate_model::Millis;

/// Most of its connections that a gateway lets go at once.
const SHARE: f64 = 0.1;
/// What a gateway may always have above the mean: between few connections one is much.
const SLACK: f64 = 1.0;

/// Decides for one gateway, once per interval.
#[derive(Debug)]
pub struct Shedding {
    margin: f64,
    interval: Millis,
    next: Millis,
    /// Shape of the fleet at the last decision.
    shape: Option<u64>,
    active: bool,
}

impl Shedding {
    /// Lets go what is over the mean by more than this share of it, with this pause in between.
    #[must_use]
    pub fn new(margin: f64, interval: Millis) -> Self {
        Self { margin, interval, next: Millis(0), shape: None, active: false }
    }

    /// How many of our `connections` are to go now. The others' are as they told.
    pub fn decide(&mut self, now: Millis, view: &FleetView, connections: u32) -> usize {
        if now < self.next {
            return 0;
        }
        self.next = now + self.interval;
        // Who just came or went changes where everybody connects: that is waited for.
        let settled = self.shape.replace(view.shape) == Some(view.shape);
        let own = f64::from(connections);
        let Some((mean, least)) = others(now, view, own).filter(|_| settled) else {
            self.active = false;
            return 0;
        };
        // Where somebody has far too few, all others help, though none of them has far too many.
        let needed = least < mean * (1.0 - 1.5 * self.margin);
        let margin = if self.active || needed { self.margin / 2.0 } else { self.margin };
        let slack = if needed { 0.0 } else { SLACK };
        self.active = own > mean * (1.0 + margin) + slack;
        if !self.active {
            return 0;
        }
        // Half of it: what the others told is some seconds old, and they let go, too.
        let excess = (own - mean) / 2.0;
        let most = (own * SHARE).max(1.0);
        let count = excess.max(1.0).min(most).min((own - mean).floor());
        // It is between 0 and the number of connections.
        count as usize
    }
}

/// The mean of all who can take clients, and the least that another has; none where there is no other.
fn others(now: Millis, view: &FleetView, own: f64) -> Option<(f64, f64)> {
    let we = view.own()?;
    let others = view.members.iter().filter(|one| !one.own);
    let known: Vec<f64> = others
        .filter(|one| one.is_usable() && !one.is_stale(now))
        .map(|one| f64::from(one.announcement.load.connections))
        .collect();
    let least = known.iter().copied().reduce(f64::min)?;
    let mean = (known.iter().sum::<f64>() + own) / (known.len() as f64 + 1.0);
    we.is_usable().then_some((mean, least))
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::super::announcement::{Announcement, Load};
    use super::super::pace::Pace;
    use super::super::view::FleetMember;
    use super::*;
    use beegate_model::MemberId;

    fn member(name: usize, own: bool, connections: u32) -> FleetMember {
        let load = Load { connections, ..Load::default() };
        let told = Announcement { member_id: format!("g{name}"), load, ..Announcement::default() };
        let gossip_id = MemberId::new(format!("g{name}"));
        FleetMember {
            announcement: told,
            gossip_id,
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

    /// The second decision: the first one only sees the fleet.
    fn decided(view: &FleetView, connections: u32) -> usize {
        let mut shedding = Shedding::new(0.1, Millis(10_000));
        assert_eq!(shedding.decide(Millis(0), view, connections), 0);
        assert_eq!(shedding.decide(Millis(9_999), view, connections), 0, "not yet");
        shedding.decide(Millis(10_000), view, connections)
    }

    #[test]
    fn who_has_more_than_the_others_lets_a_tenth_go_at_most() {
        assert_eq!(decided(&fleet(&[500, 500, 0, 0]), 500), 50);
        assert_eq!(decided(&fleet(&[120, 80]), 120), 10);
        assert_eq!(decided(&fleet(&[115, 100]), 115), 0, "within the margin");
        assert_eq!(decided(&fleet(&[10, 500]), 10), 0, "less than the mean");
    }

    #[test]
    fn few_connections_stay_and_the_mean_is_not_gone_below() {
        assert_eq!(decided(&fleet(&[1, 0]), 1), 0);
        assert_eq!(decided(&fleet(&[2, 1]), 2), 0);
        assert_eq!(decided(&fleet(&[2, 0]), 2), 1);
        assert_eq!(decided(&fleet(&[4, 3, 3]), 4), 0);
        assert_eq!(decided(&fleet(&[4, 4, 4, 1]), 4), 0);
        assert_eq!(decided(&fleet(&[27, 28, 26, 19]), 27), 1, "somebody has too few");
    }

    #[test]
    fn nobody_leaves_a_gateway_that_is_alone_or_does_not_know_better() {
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
        let mut shedding = Shedding::new(0.1, Millis(10_000));
        for (at, expected) in [(stale - 10_000, 0), (stale, 50), (stale + 10_000, 0)] {
            assert_eq!(shedding.decide(Millis(at), &fleet(&[500, 0]), 500), expected, "{at}");
        }
    }

    #[test]
    fn a_fleet_that_changes_is_left_to_settle() {
        let mut shedding = Shedding::new(0.1, Millis(10_000));
        let mut at = |seconds: i64, shape| {
            let view = FleetView { shape, ..fleet(&[500, 0]) };
            shedding.decide(Millis(seconds * 1_000), &view, 500)
        };
        assert_eq!([at(0, 1), at(10, 2), at(20, 2), at(30, 3), at(40, 3)], [0, 0, 50, 0, 50]);
    }

    /// Gateways that announce by the rules of [`Pace`], and clients that connect again at random, after
    /// up to two seconds, whenever they are told to go.
    struct World {
        rng: StdRng,
        connections: Vec<u32>,
        /// When clients that were told to go connect again.
        coming: Vec<i64>,
        paces: Vec<Pace>,
        told: Vec<(u32, Millis)>,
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
                coming: Vec::new(),
                paces: (0..gateways).map(|_| Pace::new(Millis(5_000))).collect(),
                told: vec![(0, Millis(0)); gateways],
                deciders: (0..gateways).map(|_| Shedding::new(0.1, Millis(10_000))).collect(),
                shed: 0,
            }
        }

        /// One second. Each gateway sees of the others what they told a second ago.
        fn second(&mut self, now: Millis) {
            let arrived = self.coming.iter().filter(|at| **at <= now.0).count();
            self.coming.retain(|at| *at > now.0);
            for _ in 0..arrived {
                let to = self.rng.random_range(0..self.connections.len());
                self.connections[to] += 1;
            }
            let seen = self.told.clone();
            for own in 0..self.connections.len() {
                let connections = self.connections[own];
                let we = member(own, true, connections).announcement;
                if let Some(told) = self.paces[own].announce(now, &we) {
                    self.told[own] = (told.load.connections, now);
                }
                let members = seen.iter().enumerate().map(|(name, (count, heard))| FleetMember {
                    updated_at: *heard,
                    ..member(name, name == own, *count)
                });
                let view =
                    FleetView { shape: 1, members: members.collect(), ..FleetView::default() };
                let count = self.deciders[own].decide(now, &view, connections);
                assert!(count as u32 <= connections);
                self.connections[own] -= count as u32;
                self.shed += count;
                for _ in 0..count {
                    self.coming.push(now.0 + self.rng.random_range(0..2_000));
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
                // Nobody passes clients to and fro: an hour later little more was moved.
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
