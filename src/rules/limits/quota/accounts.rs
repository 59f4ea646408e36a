//! The table of accounts. Clients choose the names, so it holds at most [`ACCOUNTS_MAX`]. When it
//! is full, new names share an overflow account: that of their pattern, or else the general one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::account::Account;
use super::limits::{QuotaLimits, Source};
use beegate_model::NamePattern;

/// Maximum number of accounts, not counting those that the configuration names.
pub const ACCOUNTS_MAX: usize = 10_000;
/// Name of the overflow account.
pub const OTHER: &str = "other";
/// Minimum time between searches of a full table for idle accounts.
const SWEEP: Duration = Duration::from_secs(1);

/// All accounts, by source and name.
#[derive(Debug)]
pub struct Accounts {
    limits: QuotaLimits,
    /// Limits that override the default for specific names.
    named: BTreeMap<Box<str>, QuotaLimits>,
    /// Those for the other names that match a pattern, in order.
    patterns: Vec<(NamePattern, QuotaLimits)>,
    by_source: BTreeMap<Source, BTreeMap<Box<str>, Arc<Account>>>,
    count: usize,
    other: Arc<Account>,
    max: usize,
    swept: Option<Duration>,
}

impl Accounts {
    /// Creates an empty table with capacity for `max` accounts.
    pub fn new(max: usize) -> Self {
        let limits = QuotaLimits::default();
        Self {
            limits,
            named: BTreeMap::new(),
            patterns: Vec::new(),
            by_source: BTreeMap::new(),
            count: 0,
            other: Account::new(Source::Shared, OTHER, &limits),
            max,
            swept: None,
        }
    }

    /// Updates all accounts: the names and patterns in `named` get their own limits, and all others
    /// get `limits`.
    pub fn set_limits(&mut self, limits: QuotaLimits, named: Vec<(String, QuotaLimits)>) {
        self.limits = limits;
        let patterns = named.iter().filter(|(name, _)| name.contains('*'));
        self.patterns = patterns.map(|(name, limits)| (name.clone().into(), *limits)).collect();
        self.named = named.into_iter().map(|(name, limits)| (name.into(), limits)).collect();
        for account in self.by_source.values().flat_map(BTreeMap::values) {
            account.set_limits(self.limits_of(account.name()));
        }
        self.other.set_limits(&limits);
    }

    /// Whether any account has a limit.
    pub fn limits_anything(&self) -> bool {
        !self.limits.is_off() || self.named.values().any(|limits| !limits.is_off())
    }

    /// The account of this name.
    pub fn of(&mut self, source: Source, name: &str, now: Duration) -> Arc<Account> {
        if let Some(found) = self.by_source.get(&source).and_then(|names| names.get(name)) {
            return Arc::clone(found);
        }
        if self.count >= self.max && !self.named.contains_key(name) {
            self.sweep(now);
            if self.count >= self.max {
                let Some((pattern, _)) = self.pattern_of(name) else {
                    return Arc::clone(&self.other);
                };
                // A pattern's text is in `named`, so it always gets an account.
                return self.of(Source::Shared, &String::from(pattern.clone()), now);
            }
        }
        let account = Account::new(source, name, self.limits_of(name));
        self.by_source.entry(source).or_default().insert(name.into(), Arc::clone(&account));
        self.count += 1;
        account
    }

    /// The number of accounts.
    pub fn count(&self) -> usize {
        self.count
    }

    /// The default limits.
    pub fn limits(&self) -> QuotaLimits {
        self.limits
    }

    /// All accounts, including the overflow account.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Account>> {
        self.by_source.values().flat_map(BTreeMap::values).chain([&self.other])
    }

    fn limits_of(&self, name: &str) -> &QuotaLimits {
        let by_pattern = || self.pattern_of(name).map(|(_, limits)| limits);
        self.named.get(name).or_else(by_pattern).unwrap_or(&self.limits)
    }

    fn pattern_of(&self, name: &str) -> Option<&(NamePattern, QuotaLimits)> {
        self.patterns.iter().find(|(pattern, _)| pattern.matches(name))
    }

    /// Evicts idle accounts. It is rate limited, so that a client inventing names cannot trigger a
    /// search with every call.
    fn sweep(&mut self, now: Duration) {
        if self.swept.is_some_and(|at| now.saturating_sub(at) < SWEEP) {
            return;
        }
        self.swept = Some(now);
        for names in self.by_source.values_mut() {
            names.retain(|_, account| !account.is_idle(now));
        }
        self.count = self.by_source.values().map(BTreeMap::len).sum();
    }
}
