//! Rate limiting of this gateway's announcements.
//!
//! Each announcement is a gossip update that reaches every broker. Load changes are therefore
//! announced only when they are significant, and at a limited rate. Other changes are announced
//! immediately.

use super::announcement::{Announcement, Load};
use beegate_model::Millis;

/// Maximum time between announcements, so that other gateways can detect stale ones.
const SILENCE_MAX: Millis = Millis(30_000);

/// Minimum interval between load updates per cluster member, since every member receives each one.
const PER_MEMBER: Millis = Millis(100);

/// Decides when to announce.
#[derive(Debug)]
pub struct Pace {
    /// Minimum time between two announcements that differ only in load.
    pub interval: Millis,
    /// Number of brokers and other gateways.
    pub members: usize,
    last: Option<(Millis, Announcement)>,
}

impl Pace {
    /// A gateway's load counts as stale after this long without an announcement.
    pub const STALE_AFTER: Millis = Millis(3 * SILENCE_MAX.0);

    /// Starts with nothing announced.
    pub fn new(interval: Millis) -> Self {
        Self { interval, members: 0, last: None }
    }

    /// Returns the announcement to publish now, if one is due, with its sequence number set.
    pub fn announce(&mut self, now: Millis, current: &Announcement) -> Option<Announcement> {
        let interval = self.interval.max(Millis(PER_MEMBER.0 * self.members as i64));
        let sequence = match &self.last {
            None => 1,
            Some((at, last)) if is_due(now - *at, interval, last, current) => {
                last.sequence.wrapping_add(1)
            }
            Some(_) => return None,
        };
        let next = Announcement { sequence, ..current.clone() };
        self.last = Some((now, next.clone()));
        Some(next)
    }
}

fn is_due(silence: Millis, interval: Millis, last: &Announcement, current: &Announcement) -> bool {
    let same = Announcement { load: last.load, sequence: last.sequence, ..current.clone() };
    same != *last
        || silence >= SILENCE_MAX
        || (silence >= interval && is_notable(last.load, current.load))
}

/// Whether the change could matter to other gateways or to operators. `in_flight` fluctuates
/// constantly, so its threshold is higher.
fn is_notable(last: Load, now: Load) -> bool {
    let tenth = |last: u32, now: u32| last.abs_diff(now) > 0 && last.abs_diff(now) >= last / 10;
    let twice = |last: u32, now: u32| last.abs_diff(now) > 64 && last.abs_diff(now) > last / 2;
    tenth(last.connections, now.connections)
        || tenth(last.rest_connections, now.rest_connections)
        || tenth(last.streams, now.streams)
        || tenth(last.polls, now.polls)
        || twice(last.in_flight, now.in_flight)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(connections: u32) -> Announcement {
        let load = Load { connections, ..Load::default() };
        Announcement { member_id: "a".to_owned(), load, ..Announcement::default() }
    }

    #[test]
    fn load_changes_wait_and_other_changes_do_not() {
        let mut pace = Pace::new(Millis(5_000));
        let mut announce =
            |at, current: &Announcement| pace.announce(Millis(at), current).map(|a| a.sequence);
        assert_eq!(announce(0, &with(10)), Some(1), "the first");
        assert_eq!(announce(1, &with(10)), None, "nothing new");
        assert_eq!(announce(4_999, &with(90)), None, "too soon");
        assert_eq!(announce(5_000, &with(90)), Some(2));
        assert_eq!(announce(20_000, &with(95)), None, "not notable");
        assert_eq!(announce(20_001, &with(99)), Some(3));
        let leaving = Announcement { draining: true, ..with(99) };
        assert_eq!(announce(20_002, &leaving), Some(4), "at once");
        assert_eq!(announce(50_001, &leaving), None);
        assert_eq!(announce(50_002, &leaving), Some(5), "heartbeat");
    }

    #[test]
    fn small_loads_are_announced_exactly_and_in_flight_only_roughly() {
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
    fn loads_are_announced_less_often_in_large_clusters() {
        for (members, expected) in [(10, 60), (50, 60), (100, 30), (300, 10), (1_000, 10)] {
            let mut pace = Pace { members, ..Pace::new(Millis(5_000)) };
            let announced = (0..300).filter_map(|second| {
                let load = Load { connections: 1 << (second % 7), ..Load::default() };
                pace.announce(Millis(second * 1_000), &Announcement { load, ..Default::default() })
            });
            assert_eq!(announced.count(), expected, "in five minutes, among {members}");
        }
    }

    #[test]
    fn a_busy_hour_costs_one_update_in_each_interval() {
        let mut pace = Pace::new(Millis(5_000));
        let announced = (0..3_600).filter(|second: &u32| {
            let current = with(second.wrapping_mul(2_654_435_761) % 1_000);
            pace.announce(Millis(i64::from(*second) * 1_000), &current).is_some()
        });
        assert!(announced.count() <= 720);
    }
}
