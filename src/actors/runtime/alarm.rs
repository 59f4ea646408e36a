//! The one timer of an actor, set to the earliest of its deadlines.

use actix::{Actor, AsyncContext as _, Context, SpawnHandle};

use beegate_model::Millis;
use beegate_runtime::clock::Clock;

/// See the module. Whoever it wakes says so with [`Alarm::fired`] and sets it anew.
#[derive(Debug, Default)]
pub(crate) struct Alarm(Option<(Millis, SpawnHandle)>);

impl Alarm {
    /// Wakes at `due` or before: what it is set to stays if that is earlier.
    pub(crate) fn set_by<A: Actor<Context = Context<A>>>(
        &mut self,
        due: Millis,
        clock: Clock,
        context: &mut Context<A>,
        wake: fn(&mut A, &mut Context<A>),
    ) {
        if self.0.is_none_or(|(at, _)| at > due) {
            let timer = context.run_later(clock.until(due), wake);
            if let Some((_, later)) = self.0.replace((due, timer)) {
                context.cancel_future(later);
            }
        }
    }

    /// It woke the actor.
    pub(crate) fn fired(&mut self) {
        self.0 = None;
    }
}
