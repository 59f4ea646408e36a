//! Script tasks with a FEEL expression.

use super::context::{Context, Failure};
use super::{expression, trace};
use crate::execution::transaction::Transaction;
use crate::state::{Entries, Name};
use beegate_bpmn::Script;

/// Evaluates the script and returns its result variable.
pub fn run(tx: &Transaction<'_>, context: &Context, script: &Script) -> Result<Entries, Failure> {
    let target = || script.result_variable.clone();
    let value = trace::assigned(tx, context.key, &[], &script.expression, target)?;
    let name = Name(script.result_variable.as_str().into());
    Ok(vec![(name, expression::charged_bytes(tx, &value))])
}
