//! The probes of several connections to one leader, in simulated time.

use std::sync::Arc;

use super::*;
use crate::health::Fault;
use crate::health::breaker::CircuitBreaker;
use crate::health::tests::at;

struct Connection {
    detector: FailureDetector,
    prober: Prober,
    breaker: CircuitBreaker,
    /// Whether the broker's replies to pings arrive.
    is_working: bool,
}

impl Connection {
    fn new(partition: &Arc<PartitionHealth>) -> Self {
        let detector = FailureDetector::new(at(0));
        let breaker = CircuitBreaker::new(partition);
        Self { detector, prober: Prober::default(), breaker, is_working: true }
    }

    fn send(&mut self, now: i64) {
        self.prober.sent(at(now));
        self.detector.sent(at(now));
    }

    fn respond(&mut self, now: i64) {
        self.prober.responded(&mut self.detector, at(now));
        self.breaker.responded(at(now));
    }

    /// Returns whether it sends a probe.
    fn check(&mut self, now: i64) -> bool {
        if self.is_working {
            self.detector.received(at(now));
        }
        self.detector.check(at(now));
        self.prober.check(&mut self.detector, self.breaker.partition(), at(now))
    }

    fn is_idle(&self) -> bool {
        self.prober.is_idle(self.breaker.partition()) && !self.detector.is_waiting()
    }
}

fn connections<const N: usize>() -> (Arc<PartitionHealth>, [Connection; N]) {
    let partition = Arc::default();
    let connections = std::array::from_fn(|_| Connection::new(&partition));
    (partition, connections)
}

/// Checks all connections ten times a second, and returns the times of their probes.
fn run(connections: &mut [Connection], from: i64, to: i64) -> Vec<i64> {
    let mut probes = Vec::new();
    for now in (from..=to).step_by(100) {
        for connection in &mut *connections {
            if connection.check(now) {
                probes.push(now);
            }
        }
    }
    probes
}

#[test]
fn a_delayed_response_causes_probes_but_no_ejection() {
    let (partition, [mut connection]) = connections();
    connection.send(0);
    for now in (100..=20_000).step_by(100) {
        let is_probed = connection.check(now);
        assert_eq!(is_probed, now % 2_000 == 0, "{now}");
        if is_probed {
            connection.respond(now);
        }
    }
    assert_eq!(partition.counts(), (0, 10));
}

#[test]
fn a_partition_that_responds_on_any_connection_gets_no_probe() {
    let (partition, [mut waiting, mut served]) = connections();
    waiting.send(0);
    for now in (1_900..60_000).step_by(1_900) {
        waiting.check(now);
        served.respond(now);
    }
    assert_eq!(partition.counts(), (0, 0));
}

#[test]
fn a_stall_is_found_after_five_seconds_by_one_probe_of_all_connections() {
    let (partition, mut all) = connections::<16>();
    for connection in &mut all {
        connection.send(0);
    }
    assert_eq!(all[0].prober.next_check(at(0)), Some(at(2_000)));
    assert_eq!(run(&mut all, 100, 4_900), [2_000]);
    assert_eq!(all[0].prober.next_check(at(4_900)), Some(at(5_000)));
    assert_eq!(all[1].prober.next_check(at(4_900)), None, "a timer in the past would spin");
    assert_eq!(partition.ejected(), None);
    assert_eq!(run(&mut all, 5_000, 30_000), [12_000, 22_000]);
    assert_eq!(partition.ejected(), Some((Fault::Stuck, at(5_000))));
}

#[test]
fn probes_outlast_the_command_and_end_with_any_response() {
    let (partition, mut both) = connections::<2>();
    both[0].send(0);
    both[0].detector.ended();
    assert!(!both[0].is_idle(), "the command has only timed out");
    assert_eq!(run(&mut both, 100, 15_000), [2_000, 12_000]);
    assert!(partition.is_stalled() && !both[1].is_idle());
    both[1].respond(15_050);
    assert_eq!(run(&mut both, 15_100, 40_000), [0; 0]);
    assert!(both.iter().all(Connection::is_idle), "nobody waits for the lost probe");
    assert_eq!(partition.ejected(), None);
}

#[test]
fn a_probe_fails_only_after_its_connection_has_worked_for_the_whole_timeout() {
    let (partition, mut one) = connections::<1>();
    one[0].send(0);
    one[0].is_working = false;
    assert_eq!(run(&mut one, 100, 8_000), [2_000]);
    one[0].is_working = true;
    run(&mut one, 8_100, 10_900);
    assert!(!partition.is_stalled());
    run(&mut one, 11_000, 11_000);
    assert!(partition.is_stalled());
}

#[test]
fn a_probe_that_ends_with_its_connection_is_repeated_at_once() {
    let (partition, mut both) = connections::<2>();
    both[0].send(0);
    assert_eq!(run(&mut both, 100, 6_000), [2_000]);
    both[0].prober.retire(&partition);
    assert_eq!(run(&mut both[1..], 6_100, 7_000), [6_100]);
}
