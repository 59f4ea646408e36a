//! Warnings for a gateway that finds no broker.

use beegate_model::Millis;
use beegate_net::membership::Contact;

/// A reachable cluster is found well within this time.
const WARN_AFTER: Millis = Millis(5_000);
/// Interval between two warnings.
const WARN_INTERVAL: Millis = Millis(60_000);

/// Decides when to warn that no broker was found.
#[derive(Debug, Default)]
pub(super) struct DiscoveryMonitor {
    /// When the cluster view became empty.
    empty_since: Option<Millis>,
    warned: Option<Millis>,
}

/// The unreachable contact points, each with its last error.
pub(crate) fn failures(contacts: &[Contact]) -> Vec<String> {
    let failure = |contact: &Contact| {
        let why = contact.failure.as_ref()?;
        Some(format!("{}: {why}", contact.address))
    };
    contacts.iter().filter_map(failure).collect()
}

impl DiscoveryMonitor {
    /// The warning to log now, if one is due.
    pub(super) fn check(
        &mut self,
        now: Millis,
        any_broker: bool,
        contacts: &[Contact],
    ) -> Option<String> {
        if any_broker {
            *self = Self::default();
            return None;
        }
        let since = *self.empty_since.get_or_insert(now);
        let due = self.warned.map_or(since + WARN_AFTER, |warned| warned + WARN_INTERVAL);
        let failures = failures(contacts);
        if now < due || failures.is_empty() {
            return None;
        }
        self.warned = Some(now);
        let causes = failures.join("; ");
        let hint = if contacts.iter().any(|contact| contact.unanswered) {
            "the handshake succeeds, so cluster.compression may differ from the brokers' (none, gzip \
             or snappy), or cluster.membership.probe_timeout may be too short"
        } else {
            "cluster.initial_contact_points must name the brokers' internal port, by default 26502, \
             and cluster.membership.probe_timeout must exceed three round trips"
        };
        Some(format!("after_ms={} cause=\"{causes}\" hint=\"{hint}\"", (now - since).0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_wire::Address;

    #[test]
    fn unreachable_contact_points_are_logged_after_5_s_and_then_every_minute() {
        let mut contacts = vec![Contact::new(Address::new("zeebe-0", 26502))];
        let mut monitor = DiscoveryMonitor::default();
        assert_eq!(monitor.check(Millis(0), false, &contacts), None);
        assert_eq!(monitor.check(Millis(5_000), false, &contacts), None, "nothing failed");
        contacts[0].failure = Some("connection refused".to_owned());
        let warning = monitor.check(Millis(6_000), false, &contacts).expect("a warning is due");
        assert!(warning.starts_with("after_ms=6000 cause=\"zeebe-0:26502: connection refused\""));
        assert_eq!(monitor.check(Millis(65_999), false, &contacts), None);
        assert!(warning.contains("internal port"), "{warning}");
        contacts[0].unanswered = true;
        let warning = monitor.check(Millis(66_000), false, &contacts).expect("a warning is due");
        assert!(warning.contains("cluster.compression"), "{warning}");
        assert_eq!(monitor.check(Millis(67_000), true, &contacts), None);
        assert_eq!(
            monitor.check(Millis(300_000), false, &contacts),
            None,
            "the delay starts again"
        );
    }
}
