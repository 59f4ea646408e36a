//! Asks a broker for jobs again when it has added this gateway to its members.
//!
//! Brokers remove a gateway that is frozen or unreachable, and announce no jobs to it until it is
//! back. So their empty responses from before then say nothing about the present.

use actix::Handler;

use super::actor::JobActivation;
use crate::runtime::mailbox::Mail;
use beegate_wire::Address;

/// The broker with this internal address has added this gateway to its members.
#[derive(Debug)]
pub struct Admitted(pub Address);

impl Handler<Mail<Admitted>> for JobActivation {
    type Result = ();

    fn handle(&mut self, mail: Mail<Admitted>, context: &mut Self::Context) {
        let Admitted(broker) = mail.open();
        let mut out = Vec::new();
        self.polls.leaders_changed(&self.led_by(&broker), self.now(), &mut out);
        self.perform(out, context);
    }
}
