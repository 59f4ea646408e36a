//! Variable scopes: lookup through the enclosing scopes, and propagation of updates.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::condition;
use super::state::{Entries, Event, Name, State, document};
use super::transaction::Transaction;
use beegate_model::Key;
use beegate_wire::record::Document;

/// A local variable of a scope.
pub fn own(state: &State, scope: Key, name: &Name) -> Option<Bytes> {
    let set = state.variables.get(scope, name).cloned();
    set.or_else(|| collected(state, scope).filter(|(known, _)| *known == name).map(|(_, v)| v))
}

/// The output collection so far, which is a local variable of the multi-instance body.
fn collected(state: &State, scope: Key) -> Option<(&Name, Bytes)> {
    state.loops.get(scope)?.output()
}

fn has_local(state: &State, scope: Key, name: &Name) -> bool {
    state.variables.get(scope, name).is_some()
        || state.loops.get(scope).and_then(|found| found.output_name()) == Some(name)
}

/// The value of a variable as seen from a scope.
pub fn lookup(state: &State, scope: Key, name: &Name) -> Option<Bytes> {
    let scope = state.elements.enclosing(scope).find(|key| has_local(state, *key, name))?;
    own(state, scope, name)
}

/// The variables visible in a scope, innermost first. A non-empty `fetch` selects them by name.
pub fn collect(state: &State, scope: Key, fetch: &[String]) -> Document {
    let mut seen = BTreeSet::new();
    let mut entries: Vec<(&Name, Bytes)> = Vec::new();
    let fetched =
        |name: &Name| fetch.is_empty() || fetch.iter().any(|fetched| **fetched == *name.0);
    for key in state.elements.enclosing(scope) {
        for (name, value) in state.variables.local(key) {
            if fetched(name) && seen.insert(name) {
                entries.push((name, value.clone()));
            }
        }
        // Built only on demand: the list may be long.
        let output = state.loops.get(key).and_then(|found| found.output_name());
        if output.is_some_and(|name| fetched(name) && seen.insert(name)) {
            entries.extend(collected(state, key));
        }
    }
    document(entries.iter().map(|(name, value)| (*name, value)))
}

/// Sets local variables of a scope.
pub fn set_local(tx: &mut Transaction<'_>, scope: Key, entries: Entries) {
    if !entries.is_empty() {
        condition::on_variables_change(tx, scope, &entries);
        tx.emit(Event::VariablesSet { scope, entries });
    }
}

/// Sets each variable in the innermost enclosing scope that defines it, or else in the process.
pub fn propagate(tx: &mut Transaction<'_>, scope: Key, mut entries: Entries) {
    let mut current = scope;
    while let Some(parent) = tx.state.elements.get(current).and_then(|element| element.scope) {
        let (here, above) =
            entries.into_iter().partition(|(name, _)| has_local(tx.state, current, name));
        set_local(tx, current, here);
        entries = above;
        current = parent;
    }
    set_local(tx, current, entries);
}
