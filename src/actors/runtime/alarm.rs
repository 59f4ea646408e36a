//! An actor's single timer, set to the earliest of its deadlines.

use actix::{Actor, AsyncContext as _, Context, SpawnHandle};

use beegate_model::Millis;
use beegate_runtime::clock::Clock;

/// A timer that only moves earlier. Its callback must call [`Alarm::fired`] and set it again.
#[derive(Debug, Default)]
pub(crate) struct Alarm(Option<(Millis, SpawnHandle)>);

impl Alarm {
    /// Ensures that `wake` is called no later than `due`.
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

    /// Records that the timer has fired.
    pub(crate) fn fired(&mut self) {
        self.0 = None;
    }
}
