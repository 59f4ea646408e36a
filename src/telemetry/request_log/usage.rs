//! Counts requests and bytes by caller, tenant and operation.
//!
//! Each thread counts in a [`Table`] of its own (ADR 0014). The names that have a row are in the
//! shared [`CallerIndex`]. A thread locks it only to add a name, or to copy those that it lacks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use foldhash::{HashMap, HashSet};
use parking_lot::Mutex;

use super::entry::{Entry, Status};
use super::text::Short;
use beegate_model::AccessOperation;
use beegate_model::text::{controls_terminal, shortened};
use beegate_rest_model::callers::Usage;

/// Maximum number of callers that are counted under their name.
const CALLERS_MAX: usize = 200;
/// Maximum number of pairs of such a caller and a tenant.
const PAIRS_MAX: usize = 1_000;
/// Stands for all further callers, and for all further tenants of a caller.
const OTHER: &str = "other";
/// Stands for the callers without valid credentials.
const ANONYMOUS: &str = "anonymous";

/// What is counted for one operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    ok: u64,
    denied: u64,
    rejected: u64,
    failed: u64,
    cancelled: u64,
    pub request_bytes: u64,
    pub response_bytes: u64,
}

impl Counts {
    /// `is_refused` is for access rules, after which some polls and streams end without an error.
    pub fn add_request(&mut self, status: Status, is_refused: bool) {
        match status {
            _ if is_refused => self.denied += 1,
            _ if status.is_success() => self.ok += 1,
            Status::Cancelled => self.cancelled += 1,
            _ if status.is_denial() => self.denied += 1,
            _ if status.is_outage() => self.failed += 1,
            _ => self.rejected += 1,
        }
    }

    /// Grows with everything that is counted.
    fn total(&self) -> u64 {
        let requests = self.ok + self.denied + self.rejected + self.failed + self.cancelled;
        requests + self.request_bytes + self.response_bytes
    }

    fn add_to(&self, usage: &mut Usage) {
        usage.ok += self.ok;
        usage.denied += self.denied;
        usage.rejected += self.rejected;
        usage.failed += self.failed;
        usage.cancelled += self.cancelled;
        usage.request_bytes += self.request_bytes;
        usage.response_bytes += self.response_bytes;
    }
}

type Row = [Counts; AccessOperation::ALL.len()];

#[derive(Clone, Debug)]
struct Tenant {
    /// `None` for the default one.
    physical: Option<Arc<str>>,
    name: Option<Short<31>>,
}

impl Tenant {
    fn label(&self) -> String {
        let name = self.name.as_ref().map_or("", Short::as_str);
        match &self.physical {
            Some(physical) => label(&format!("{physical}/{name}")),
            None => label(name),
        }
    }
}

/// The callers and their tenants, in the order of their first calls. Only [`drop_idle`] removes
/// any.
#[derive(Debug, Default)]
pub(super) struct CallerIndex {
    list: Mutex<Vec<Place>>,
    length: AtomicUsize,
}

#[derive(Debug)]
enum Place {
    Caller(Arc<str>),
    Tenant(Arc<str>, Tenant),
}

/// The counts of one thread.
#[derive(Debug, Default)]
pub(super) struct Table {
    /// The position of each caller in `callers`.
    positions: HashMap<Arc<str>, usize>,
    callers: Vec<CallerRows>,
    /// The number of rows for tenants, of all callers.
    pairs: usize,
    other: Row,
}

#[derive(Debug, Default)]
struct CallerRows {
    without_tenant: Row,
    tenants: Vec<(Tenant, Row)>,
    other: Row,
    /// The total of its counts at the last search for idle callers.
    earlier_total: u64,
}

impl CallerRows {
    /// Whether anything was counted since this was last asked.
    fn take_activity(&mut self) -> bool {
        let of_tenants = self.tenants.iter().map(|(_, row)| row);
        let rows = of_tenants.chain([&self.without_tenant, &self.other]);
        let total = rows.flatten().map(Counts::total).sum();
        std::mem::replace(&mut self.earlier_total, total) != total
    }
}

impl Table {
    /// The counts of a call; `None` if it is no call of the API. `is_served` says whether it has
    /// succeeded so far.
    pub fn counts(
        &mut self,
        entry: &Entry,
        is_served: bool,
        places: &CallerIndex,
    ) -> Option<&mut Counts> {
        let operation = entry.note.operation.access? as usize;
        let certificate = || entry.client.certificate.as_ref().map(|it| &*it.name);
        let known_name = entry.note.principal.as_deref().or_else(certificate);
        let name = known_name.unwrap_or(ANONYMOUS);
        let Some(caller) = self.positions.get(name).copied().or_else(|| self.add(name, places))
        else {
            return self.other.get_mut(operation);
        };
        if entry.note.tenant.is_none() && entry.note.physical_tenant.is_none() {
            return self.callers[caller].without_tenant.get_mut(operation);
        }
        // An entry has only a tenant that its caller has, but under `dev` anyone has every tenant.
        let is_real = known_name.is_some() || is_served;
        let known = self.position_of_tenant(caller, entry);
        let row = match known.or_else(|| self.add_tenant(name, caller, entry, is_real, places)) {
            Some(tenant) => &mut self.callers[caller].tenants[tenant].1,
            None => &mut self.callers[caller].other,
        };
        row.get_mut(operation)
    }

    fn position_of_tenant(&self, caller: usize, Entry { note, .. }: &Entry) -> Option<usize> {
        let mut tenants = self.callers[caller].tenants.iter();
        tenants.position(|(it, _)| it.name == note.tenant && it.physical == note.physical_tenant)
    }

    #[cold]
    fn add(&mut self, name: &str, places: &CallerIndex) -> Option<usize> {
        if self.callers.len() == CALLERS_MAX {
            return None;
        }
        let mut list = places.list.lock();
        self.copy(&list);
        if self.callers.len() < CALLERS_MAX && !self.positions.contains_key(name) {
            list.push(Place::Caller(name.into()));
            places.length.store(list.len(), Relaxed);
            self.copy(&list);
        }
        self.positions.get(name).copied()
    }

    #[cold]
    fn add_tenant(
        &mut self,
        name: &str,
        caller: usize,
        entry: &Entry,
        is_real: bool,
        places: &CallerIndex,
    ) -> Option<usize> {
        let is_current = places.length.load(Relaxed) == self.callers.len() + self.pairs;
        if self.pairs == PAIRS_MAX || (is_current && !is_real) {
            return None;
        }
        let mut list = places.list.lock();
        self.copy(&list);
        if is_real && self.pairs < PAIRS_MAX && self.position_of_tenant(caller, entry).is_none() {
            let physical = entry.note.physical_tenant.clone();
            list.push(Place::Tenant(name.into(), Tenant { physical, name: entry.note.tenant }));
            places.length.store(list.len(), Relaxed);
            self.copy(&list);
        }
        self.position_of_tenant(caller, entry)
    }

    /// Adds a row for each place that it lacks.
    fn copy(&mut self, places: &[Place]) {
        for place in &places[self.callers.len() + self.pairs..] {
            match place {
                Place::Caller(name) => {
                    self.positions.insert(Arc::clone(name), self.callers.len());
                    self.callers.push(CallerRows::default());
                }
                Place::Tenant(name, tenant) => {
                    let rows = &mut self.callers[self.positions[name]];
                    rows.tenants.push((tenant.clone(), Row::default()));
                    self.pairs += 1;
                }
            }
        }
    }

    /// Removes the rows of all other callers.
    fn keep(&mut self, names: &HashSet<Arc<str>>) {
        let mut earlier = std::mem::take(&mut self.callers);
        self.positions.retain(|name, _| names.contains(name));
        for position in self.positions.values_mut() {
            self.callers.push(std::mem::take(&mut earlier[*position]));
            *position = self.callers.len() - 1;
        }
        self.pairs = self.callers.iter().map(|rows| rows.tenants.len()).sum();
    }

    /// Each row with the labels of its caller and its tenant.
    fn rows(&self) -> Vec<(String, String, Row)> {
        let mut rows = vec![(OTHER.to_owned(), OTHER.to_owned(), self.other)];
        for (name, position) in &self.positions {
            let caller = &self.callers[*position];
            let name = label(name);
            rows.push((name.clone(), String::new(), caller.without_tenant));
            for (tenant, row) in &caller.tenants {
                rows.push((name.clone(), tenant.label(), *row));
            }
            rows.push((name, OTHER.to_owned(), caller.other));
        }
        rows
    }
}

/// If all places are taken, frees those of the callers for which nothing was counted since the last
/// call of this. Their counts are dropped, because adding them to `other` would look like new usage.
pub(super) fn drop_idle<'a, T>(tables: impl Fn() -> T, places: &CallerIndex)
where
    T: Iterator<Item = &'a Mutex<Table>>,
{
    // The same order of locks as in a call.
    let mut locked = Vec::from_iter(tables().map(Mutex::lock));
    let mut list = places.list.lock();
    // A thread that has just begun to count may have copied the list.
    if tables().count() > locked.len() {
        return;
    }
    let mut active = HashSet::default();
    let mut is_full = false;
    for table in &mut locked {
        table.copy(&list);
        let Table { positions, callers, pairs, .. } = &mut **table;
        is_full |= callers.len() == CALLERS_MAX || *pairs == PAIRS_MAX;
        for (name, position) in positions {
            if callers[*position].take_activity() {
                active.insert(Arc::clone(name));
            }
        }
    }
    if is_full {
        list.retain(|(Place::Caller(name) | Place::Tenant(name, _))| active.contains(name));
        places.length.store(list.len(), Relaxed);
        for table in &mut locked {
            table.keep(&active);
        }
    }
}

/// Adds up the tables of all threads. Names that have the same label share a row.
pub(super) fn sum<'a>(tables: impl Iterator<Item = &'a Mutex<Table>>) -> Vec<Usage> {
    let mut sums = BTreeMap::new();
    for table in tables {
        // Its thread waits for this lock.
        let rows = table.lock().rows();
        for (caller, tenant, row) in rows {
            for operation in AccessOperation::ALL {
                let counts = row[operation as usize];
                if counts == Counts::default() {
                    continue;
                }
                let new = || Usage {
                    caller: caller.clone(),
                    tenant: tenant.clone(),
                    operation: operation.name().to_owned(),
                    ..Usage::default()
                };
                let key = (caller.clone(), tenant.clone(), operation as usize);
                counts.add_to(sums.entry(key).or_insert_with(new));
            }
        }
    }
    sums.into_values().collect()
}

/// A name of limited length that no terminal acts on.
fn label(name: &str) -> String {
    let mut label = String::new();
    for letter in shortened(name).chars() {
        if controls_terminal(letter) {
            label.extend(letter.escape_default());
        } else {
            label.push(letter);
        }
    }
    label
}

#[cfg(test)]
mod tests;
