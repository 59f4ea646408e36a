//! Variable scopes: lookup through the enclosing scopes, and propagation of updates.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::execution::notes;
use crate::execution::transaction::Transaction;
use crate::state::{
    ConditionWait, Entries, Event, Loop, Name, State, VariableSource, VariableUpdate, document,
};
use crate::trigger::condition;
use beegate_model::Key;
use beegate_wire::record::Document;

/// A local variable of a scope.
pub fn own(state: &State, scope: Key, name: &Name) -> Option<Bytes> {
    let collection = || collected(state, scope, |known| known == &*name.0);
    state.variables.value(scope, name).or_else(|| Some(collection()?.1.into_owned().into()))
}

fn value<'a>(state: &'a State, scope: Key, name: &Name) -> Option<Cow<'a, [u8]>> {
    let set = state.variables.get(scope, name).map(Cow::from);
    set.or_else(|| collected(state, scope, |known| known == &*name.0).map(|(_, value)| value))
}

/// The output collection so far, which is a local variable of the multi-instance body. It is built
/// only if its name `is_wanted`: the list may be long.
fn collected<'a>(
    state: &'a State,
    scope: Key,
    is_wanted: impl FnOnce(&'a str) -> bool,
) -> Option<(&'a str, Cow<'a, [u8]>)> {
    let found = state.loops.get(scope)?;
    found.output_name().filter(|&name| is_wanted(&name.0))?;
    found.output().map(|(name, value)| (&*name.0, Vec::from(value).into()))
}

/// A scope and those whose variables it sees, innermost first.
fn scopes(state: &State, scope: Key) -> impl Iterator<Item = Key> {
    std::iter::successors(Some(scope), |key| parent(state, *key))
}

fn parent(state: &State, scope: Key) -> Option<Key> {
    Some(state.flow_scope(state.elements.get(scope)?.scope?))
}

/// The value of a variable as seen from a scope.
pub fn lookup(state: &State, scope: Key, name: &Name) -> Option<Bytes> {
    let scope = scopes(state, scope).find(|key| state.has_local(*key, name))?;
    own(state, scope, name)
}

/// The variables visible in a scope, innermost first. A non-empty `fetch` selects them by name.
pub fn collect(state: &State, scope: Key, fetch: &[String]) -> Document {
    let mut entries: Vec<(&str, Cow<'_, [u8]>)> = Vec::new();
    // The names in the scopes further in.
    let mut hidden = BTreeSet::new();
    for key in scopes(state, scope) {
        hidden.extend(entries[hidden.len()..].iter().map(|(name, _)| *name));
        let is_wanted = |name: &str| {
            (fetch.is_empty() || fetch.iter().any(|it| it == name)) && !hidden.contains(name)
        };
        let local = || state.variables.local(key).filter(|(name, _)| is_wanted(name));
        entries.extend(local().map(|(name, value)| (name, Cow::from(value))));
        let is_visible = |name| is_wanted(name) && local().all(|(other, _)| other != name);
        entries.extend(collected(state, key, is_visible));
    }
    document(entries)
}

/// All variables visible in a scope, innermost first, to pass them to another process instance.
pub fn visible(state: &State, scope: Key) -> Entries {
    let mut entries = Entries::new();
    for key in scopes(state, scope) {
        entries.extend(state.variables.local_entries(key));
        let output = state.loops.get(key).and_then(Loop::output);
        entries.extend(output.map(|(name, value)| (name.clone(), value)));
    }
    let mut seen = BTreeSet::new();
    entries.retain(|(name, _)| seen.insert(name.clone()));
    entries
}

/// Sets the variables of a client's command.
pub fn update(tx: &mut Transaction<'_>, scope: Key, update: VariableUpdate, entries: Entries) {
    notes::with_source(tx, VariableSource::Api, |tx| match update {
        VariableUpdate::Local => set_local(tx, scope, entries),
        VariableUpdate::Propagate => propagate(tx, scope, entries),
    });
}

/// Sets local variables of a scope.
pub fn set_local(tx: &mut Transaction<'_>, scope: Key, entries: Entries) {
    set_local_from(tx, scope, scope, entries);
}

/// Like [`set_local`], for variables that the element instance `by` passes to a scope.
pub fn set_local_from(tx: &mut Transaction<'_>, by: Key, scope: Key, entries: Entries) {
    let affected = set(tx, by, scope, entries);
    condition::check(tx, affected);
}

/// Sets each variable in the innermost enclosing scope that has it with another value, or else in
/// the process. That an unchanged value passes a scope is a bug of Camunda from 8.2 to 8.10, on
/// which models rely.
pub fn propagate(tx: &mut Transaction<'_>, scope: Key, entries: Entries) {
    propagate_from(tx, scope, scope, entries);
}

/// Like [`propagate`], for variables that the element instance `by` passes to a scope.
pub fn propagate_from(tx: &mut Transaction<'_>, by: Key, scope: Key, mut entries: Entries) {
    let mut current = if scope == by { scope } else { tx.state.flow_scope(scope) };
    let mut affected = Vec::new();
    while let Some(parent) = parent(tx.state, current) {
        let (here, above) = entries.into_iter().partition(|(name, new)| {
            tx.state.has_local(current, name)
                && value(tx.state, current, name).as_deref() != Some(&**new)
        });
        affected.extend(set(tx, by, current, here));
        entries = above;
        current = parent;
    }
    affected.extend(set(tx, by, current, entries));
    condition::check(tx, affected);
}

/// Stores the values that differ from the current ones, and returns the conditions that read them.
fn set(tx: &mut Transaction<'_>, by: Key, scope: Key, mut entries: Entries) -> Vec<ConditionWait> {
    let is_unchanged =
        |(name, new): &(Name, Bytes)| value(tx.state, scope, name).as_deref() == Some(&**new);
    if entries.iter().any(is_unchanged) {
        // For a repeated name, the last value counts.
        let last: BTreeMap<Name, Bytes> = entries.into_iter().collect();
        entries = last.into_iter().filter(|entry| !is_unchanged(entry)).collect();
    }
    if entries.is_empty() {
        return Vec::new();
    }
    entries.iter_mut().for_each(|(_, value)| tx.state.variables.share(value));
    let names = entries.iter().map(|(name, _)| (name, tx.state.has_local(scope, name)));
    let affected = condition::affected(tx, scope, names);
    tx.emit_variables(by, Event::VariablesSet { scope, entries });
    affected
}

/// Sets an item of an output collection, or appends it if `index` is past the end.
pub fn collect_output(tx: &mut Transaction<'_>, key: Key, index: usize, value: Bytes) {
    let name = tx.state.loops.get(key).and_then(|found| found.output_name());
    let affected = condition::affected(tx, key, name.map(|name| (name, true)).into_iter());
    tx.emit_variables(key, Event::LoopCollected { key, index, value });
    condition::check(tx, affected);
}
