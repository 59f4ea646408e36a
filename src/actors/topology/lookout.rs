//! Sees that no broker is found, and why.

use beegate_model::Millis;
use beegate_net::membership::Contact;

/// A cluster that is there is found sooner.
const PATIENCE: Millis = Millis(5_000);
/// Pause between two warnings.
const AGAIN: Millis = Millis(60_000);

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Lookout {
    /// Since when there is no broker.
    alone_since: Option<Millis>,
    warned: Option<Millis>,
}

/// Each contact point that does not answer, and why.
pub(crate) fn failures(contacts: &[Contact]) -> Vec<String> {
    let failure = |contact: &Contact| {
        let why = contact.failure.as_ref()?;
        Some(format!("{}: {why}", contact.address))
    };
    contacts.iter().filter_map(failure).collect()
}

impl Lookout {
    /// What the log is to be told now, if anything.
    pub(super) fn look(
        &mut self,
        now: Millis,
        any_broker: bool,
        contacts: &[Contact],
    ) -> Option<String> {
        if any_broker {
            *self = Self::default();
            return None;
        }
        let since = *self.alone_since.get_or_insert(now);
        let due = self.warned.map_or(since + PATIENCE, |warned| warned + AGAIN);
        let failures = failures(contacts);
        if now < due || failures.is_empty() {
            return None;
        }
        self.warned = Some(now);
        let causes = failures.join("; ");
        Some(format!(
            "after_ms={} cause=\"{causes}\" hint=\"cluster.initial_contact_points must name the \
             brokers' internal port, by default 26502\"",
            (now - since).0
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_wire::Address;

    #[test]
    fn who_does_not_answer_is_named_after_a_while_and_again_after_a_minute() {
        let mut contacts = vec![Contact::new(Address::new("zeebe-0", 26502))];
        let mut lookout = Lookout::default();
        assert_eq!(lookout.look(Millis(0), false, &contacts), None);
        assert_eq!(lookout.look(Millis(5_000), false, &contacts), None, "nothing failed");
        contacts[0].failure = Some("connection refused".to_owned());
        let warning = lookout.look(Millis(6_000), false, &contacts).expect("it is time");
        assert!(warning.starts_with("after_ms=6000 cause=\"zeebe-0:26502: connection refused\""));
        assert_eq!(lookout.look(Millis(65_999), false, &contacts), None);
        assert!(lookout.look(Millis(66_000), false, &contacts).is_some());
        assert_eq!(lookout.look(Millis(67_000), true, &contacts), None);
        assert_eq!(lookout.look(Millis(300_000), false, &contacts), None, "it begins anew");
    }
}
