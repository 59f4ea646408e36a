//! Lets tests panic each kind of actor in a handler.

use actix::{Context, Handler};

use crate::dispatcher::Dispatcher;
use crate::jobs::polling::JobActivation;
use crate::jobs::streams::JobStreamActor;
use crate::leader::LeaderConnection;
use crate::runtime::mailbox::Mail;
use crate::topology::Topology;

/// Makes the receiver panic.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Panic;

/// Makes the dispatcher send [`Panic`] to all leader connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PanicLeaders;

macro_rules! panics {
    ($($actor:ty),*) => {$(
        impl Handler<Mail<Panic>> for $actor {
            type Result = ();

            fn handle(&mut self, mail: Mail<Panic>, _: &mut Context<Self>) {
                let Panic = mail.open();
                panic!("injected failure");
            }
        }
    )*};
}

panics!(Dispatcher, JobActivation, JobStreamActor, LeaderConnection, Topology);

impl Handler<Mail<PanicLeaders>> for Dispatcher {
    type Result = ();

    fn handle(&mut self, mail: Mail<PanicLeaders>, _: &mut Context<Self>) {
        let PanicLeaders = mail.open();
        self.leaders().for_each(|leader| leader.send(Panic));
    }
}
