//! When to tell the others of ourselves again.
//!
//! Each announcement is an update of a gossip member that travels through all brokers, so loads are told
//! only when they changed notably, and not too often; everything else at once.

use super::announcement::{Announcement, Load};
use beegate_model::Millis;

/// Something is said at least this often, so that others know that what they have is not stale.
const SILENCE_MAX: Millis = Millis(30_000);

/// Each member of the cluster adds this to the time between two loads, because all hear each of them.
const PER_MEMBER: Millis = Millis(100);

/// Decides what is announced and when.
#[derive(Debug)]
pub struct Pace {
    /// Shortest time between two announcements of which only the load differs.
    pub interval: Millis,
    /// Brokers and other gateways.
    pub members: usize,
    said: Option<(Millis, Announcement)>,
}

impl Pace {
    /// Others may take a load for stale that they have heard nothing new of for so long.
    pub const STALE_AFTER: Millis = Millis(3 * SILENCE_MAX.0);

    /// Nothing was said yet.
    #[must_use]
    pub fn new(interval: Millis) -> Self {
        Self { interval, members: 0, said: None }
    }

    /// What is to be announced now, if anything, given how we are. Its sequence is set here.
    pub fn announce(&mut self, now: Millis, we: &Announcement) -> Option<Announcement> {
        let interval = self.interval.max(Millis(PER_MEMBER.0 * self.members as i64));
        let sequence = match &self.said {
            None => 1,
            Some((at, said)) if is_due(now - *at, interval, said, we) => {
                said.sequence.wrapping_add(1)
            }
            Some(_) => return None,
        };
        let told = Announcement { sequence, ..we.clone() };
        self.said = Some((now, told.clone()));
        Some(told)
    }
}

fn is_due(silence: Millis, interval: Millis, said: &Announcement, we: &Announcement) -> bool {
    let same = Announcement { load: said.load, sequence: said.sequence, ..we.clone() };
    same != *said
        || silence >= SILENCE_MAX
        || (silence >= interval && is_notable(said.load, we.load))
}

/// Whether others would decide differently. What is in flight changes all the time and is only shown.
fn is_notable(said: Load, now: Load) -> bool {
    let tenth = |said: u32, now: u32| said.abs_diff(now) > 0 && said.abs_diff(now) >= said / 10;
    let twice = |said: u32, now: u32| said.abs_diff(now) > 64 && said.abs_diff(now) > said / 2;
    tenth(said.connections, now.connections)
        || tenth(said.streams, now.streams)
        || tenth(said.polls, now.polls)
        || twice(said.in_flight, now.in_flight)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(connections: u32) -> Announcement {
        let load = Load { connections, ..Load::default() };
        Announcement { member_id: "a".to_owned(), load, ..Announcement::default() }
    }

    #[test]
    fn loads_wait_and_the_rest_does_not() {
        let mut pace = Pace::new(Millis(5_000));
        let mut said = |at, we: &Announcement| pace.announce(Millis(at), we).map(|a| a.sequence);
        assert_eq!(said(0, &with(10)), Some(1), "the first");
        assert_eq!(said(1, &with(10)), None, "nothing new");
        assert_eq!(said(4_999, &with(90)), None, "too soon");
        assert_eq!(said(5_000, &with(90)), Some(2));
        assert_eq!(said(20_000, &with(95)), None, "not notable");
        assert_eq!(said(20_001, &with(99)), Some(3));
        let leaving = Announcement { draining: true, ..with(99) };
        assert_eq!(said(20_002, &leaving), Some(4), "at once");
        assert_eq!(said(50_001, &leaving), None);
        assert_eq!(said(50_002, &leaving), Some(5), "a sign of life");
    }

    #[test]
    fn small_loads_are_told_exactly_and_what_is_in_flight_only_roughly() {
        let load = |connections, in_flight| Load { connections, in_flight, ..Load::default() };
        assert!(is_notable(load(0, 0), load(1, 0)));
        assert!(is_notable(load(5, 0), load(4, 0)));
        assert!(!is_notable(load(100, 0), load(109, 0)));
        assert!(is_notable(load(100, 0), load(90, 0)));
        assert!(!is_notable(load(0, 0), load(0, 64)));
        assert!(!is_notable(load(0, 200), load(0, 290)));
        assert!(is_notable(load(0, 200), load(0, 301)));
    }

    #[test]
    fn loads_are_told_less_often_among_many_members() {
        for (members, expected) in [(10, 60), (50, 60), (100, 30), (300, 10), (1_000, 10)] {
            let mut pace = Pace { members, ..Pace::new(Millis(5_000)) };
            let told = (0..300).filter_map(|second| {
                let load = Load { connections: 1 << (second % 7), ..Load::default() };
                pace.announce(Millis(second * 1_000), &Announcement { load, ..Default::default() })
            });
            assert_eq!(told.count(), expected, "in five minutes, among {members}");
        }
    }

    #[test]
    fn a_busy_hour_costs_one_update_in_each_interval() {
        let mut pace = Pace::new(Millis(5_000));
        let told = (0..3_600).filter(|second: &u32| {
            let we = with(second.wrapping_mul(2_654_435_761) % 1_000);
            pace.announce(Millis(i64::from(*second) * 1_000), &we).is_some()
        });
        assert!(told.count() <= 720);
    }
}
