//! Accounts by name. Clients choose names, so there are at most [`ACCOUNTS_MAX`]; who comes when there are as
//! many shares one account with all others of that kind.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::{Account, QuotaLimits, Source};

/// Most accounts, beside those that the configuration names.
pub const ACCOUNTS_MAX: usize = 10_000;
/// Name of the account of all who have none of their own.
pub const OTHER: &str = "other";
/// How often a full table is searched for accounts that nobody needs any more.
const SWEEP: Duration = Duration::from_secs(1);

/// See the module.
#[derive(Debug)]
pub struct Accounts {
    limits: QuotaLimits,
    /// Terms of those who have other ones.
    named: BTreeMap<Box<str>, QuotaLimits>,
    by_source: BTreeMap<Source, BTreeMap<Box<str>, Arc<Account>>>,
    count: usize,
    other: Arc<Account>,
    most: usize,
    swept: Option<Duration>,
}

impl Accounts {
    /// None yet, of at most `most`.
    #[must_use]
    pub fn new(most: usize) -> Self {
        let terms = QuotaLimits::default();
        Self {
            limits: terms,
            named: BTreeMap::new(),
            by_source: BTreeMap::new(),
            count: 0,
            other: Account::new(Source::Shared, OTHER, &terms),
            most,
            swept: None,
        }
    }

    /// Puts other terms in force, for all accounts: `named` for these names, `terms` for others.
    pub fn set_limits(&mut self, terms: QuotaLimits, named: Vec<(String, QuotaLimits)>) {
        self.limits = terms;
        self.named = named.into_iter().map(|(name, terms)| (name.into(), terms)).collect();
        for account in self.by_source.values().flat_map(BTreeMap::values) {
            account.set_terms(self.terms_of(account.name()));
        }
        self.other.set_terms(&terms);
    }

    /// Whether anything is limited for anybody.
    #[must_use]
    pub fn limits_anything(&self) -> bool {
        !self.limits.is_off() || self.named.values().any(|terms| !terms.is_off())
    }

    /// The account of this name.
    pub fn of(&mut self, source: Source, name: &str, now: Duration) -> Arc<Account> {
        if let Some(found) = self.by_source.get(&source).and_then(|names| names.get(name)) {
            return Arc::clone(found);
        }
        if self.count >= self.most && !self.named.contains_key(name) {
            self.sweep(now);
            if self.count >= self.most {
                return Arc::clone(&self.other);
            }
        }
        let account = Account::new(source, name, self.terms_of(name));
        self.by_source.entry(source).or_default().insert(name.into(), Arc::clone(&account));
        self.count += 1;
        account
    }

    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.count
    }

    /// What holds for names without terms of their own.
    #[must_use]
    pub fn limits(&self) -> QuotaLimits {
        self.limits
    }

    /// All of them, and that of all others.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Account>> {
        self.by_source.values().flat_map(BTreeMap::values).chain([&self.other])
    }

    fn terms_of(&self, name: &str) -> &QuotaLimits {
        self.named.get(name).unwrap_or(&self.limits)
    }

    /// Forgets those that nobody needs. Not often: whoever invents names must not cause a search each
    /// time.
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
