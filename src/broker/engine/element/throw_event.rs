//! Intermediate throw events and end events.

use super::context::{Context, Failure};
use super::error::{self, Thrown};
use super::lifecycle::activated;
use super::{compensation, expression, job_task};
use crate::api::access::Access;
use crate::execution::transaction::Transaction;
use crate::state::{Entries, Event, Step, document};
use crate::trigger::signal;
use beegate_bpmn::Throw;

/// Executes a throw event.
pub fn begin(tx: &mut Transaction<'_>, context: &Context, throw: &Throw) -> Result<(), Failure> {
    match throw {
        Throw::Message(task) => {
            let job = job_task::new_job(tx, context, task)?;
            job_task::create(tx, job);
            activated(tx, context);
        }
        Throw::Error(code) => {
            // The end event is terminated with the scope that it interrupts.
            let catcher = error::prepare(tx, context, code)?;
            activated(tx, context);
            error::catch(tx, &catcher, Entries::new());
        }
        Throw::Escalation(code) => {
            let code = expression::string(tx, context.key, code)?;
            activated(tx, context);
            let catcher = error::find_catcher(tx, context.key, Thrown::Escalation(&code));
            let catch_event = catcher.as_ref().and_then(|catcher| catcher.event_id(tx));
            let key = tx.new_key();
            tx.emit(Event::Escalated { key, thrower: context.key, code, catch_event });
            if let Some(catcher) = &catcher {
                error::catch(tx, catcher, Entries::new());
            }
            // An interrupting catch event terminates this event with its scope.
            if !catcher.is_some_and(|catcher| catcher.interrupts) {
                tx.push(Step::Complete { key: context.key });
            }
        }
        Throw::Signal(name) => {
            let name = expression::string(tx, context.key, name)?;
            let variables = document(tx.state.variables.local(context.key));
            activated(tx, context);
            signal::broadcast(
                tx,
                &context.definition.tenant,
                &name,
                &variables,
                &Access::UNRESTRICTED,
            );
            tx.push(Step::Complete { key: context.key });
        }
        Throw::Compensation(activity) => {
            activated(tx, context);
            compensation::begin(tx, context, *activity);
        }
        Throw::None | Throw::Link | Throw::Terminate => {
            activated(tx, context);
            tx.push(Step::Complete { key: context.key });
        }
    }
    Ok(())
}
