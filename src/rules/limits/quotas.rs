//! Client and tenant quotas, checked for every command, poll and job stream before it acquires
//! permits. The rules are in [`quota`](crate::quota).
//!
//! Invariants: without a configured quota nothing is looked up; a session caches its client's
//! account, so it needs no lock; commands of [`Class::Completion`] are only counted.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::client::SessionInfo;
use crate::quota::{
    ACCOUNTS_MAX, Account, Accounts, Entered, Exceeded, Measure, QuotaLimits, Source, Use,
};
use beegate_config::{self as config, Config};
use beegate_error::GatewayError;
use beegate_metrics::{Exposition, Kind, Source as MetricsSource};
use beegate_model::{CommandKind, Significance, event};
use beegate_routing::Class;
use beegate_runtime::clock::instant;

/// The retry delay when it depends on another call ending.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The minimum interval between two logged rejections.
const LOG_EVERY: Duration = Duration::from_secs(1);
/// How many accounts are listed; there may be thousands.
const LISTED_MAX: usize = 100;

/// Whom a quota applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    Client,
    Tenant,
}

impl Scope {
    const ALL: [Self; 2] = [Self::Client, Self::Tenant];

    fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Tenant => "tenant",
        }
    }

    /// The configuration key.
    fn key(self, measure: Measure) -> &'static str {
        match (self, measure) {
            (Self::Client, Measure::Rate) => "quotas.client.rate",
            (Self::Client, Measure::Concurrency) => "quotas.client.concurrency",
            (Self::Client, Measure::Streams) => "quotas.client.streams",
            (Self::Tenant, Measure::Rate) => "quotas.tenant.rate",
            (Self::Tenant, Measure::Concurrency) => "quotas.tenant.concurrency",
            (Self::Tenant, Measure::Streams) => "quotas.tenant.streams",
        }
    }
}

/// How a call counts against quotas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuotaUse {
    /// It starts work or waits for work.
    Work(Use),
    /// It completes work, and is never rejected.
    Completion,
}

impl QuotaUse {
    /// Classifies a command.
    pub fn of(kind: CommandKind) -> Self {
        match Class::of(kind) {
            Class::Completion => Self::Completion,
            _ => Self::Work(Use::Call),
        }
    }
}

/// Who makes a call, as far as that differs between the calls of one connection.
#[derive(Clone, Copy, Debug)]
pub enum Origin<'a> {
    /// An authenticated caller.
    Caller(Source, &'a str),
    /// The client that a trusted proxy has named. A certificate is then the proxy's.
    Forwarded(IpAddr),
    /// Whoever has opened the connection.
    Connection,
}

/// The accounts that a session used last.
#[derive(Debug, Default)]
pub struct AccountCache {
    client: ArcSwapOption<Account>,
    tenant: ArcSwapOption<Account>,
}

/// The quota that a call holds until it ends.
#[derive(Debug, Default)]
pub struct Held(Vec<Entered>);

impl Held {
    /// Gives the quota back, as if the call had not been made.
    pub fn refund(self) {
        self.0.into_iter().for_each(Entered::undo);
    }
}

/// The accounts of clients, or of tenants.
#[derive(Debug)]
struct Side {
    of: Scope,
    on: AtomicBool,
    accounts: Mutex<Accounts>,
    /// Rejections by measure: real ones, and those of a dry run.
    over: [[AtomicU64; 2]; Measure::ALL.len()],
}

/// The quotas of all clients and tenants.
#[derive(Debug)]
pub struct Quotas {
    started_at: Instant,
    dry_run: AtomicBool,
    clients: Side,
    tenants: Side,
    /// When a rejection was last logged, in milliseconds since `began` plus one.
    logged_at: AtomicU64,
    suppressed: AtomicU64,
}

impl Quotas {
    /// The configured quotas, with nothing in use.
    pub fn new(config: &Config) -> Self {
        let quotas = Self {
            started_at: instant(),
            dry_run: AtomicBool::new(false),
            clients: Side::new(Scope::Client),
            tenants: Side::new(Scope::Tenant),
            logged_at: AtomicU64::new(0),
            suppressed: AtomicU64::new(0),
        };
        quotas.reconfigure(&config.quotas);
        quotas
    }

    /// Applies new quotas. Open calls are not affected.
    pub fn reconfigure(&self, quotas: &config::Quotas) {
        self.dry_run.store(quotas.dry_run, Relaxed);
        let clients = with_canonical_addresses(quotas.client_overrides());
        self.clients.set(&quotas.client, clients);
        self.tenants.set(&quotas.tenant, quotas.tenant_overrides());
    }

    /// Admits a call.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub fn admit<'t>(
        &self,
        accounts: &AccountCache,
        info: &SessionInfo,
        origin: Origin<'_>,
        tenants: impl Iterator<Item = &'t str>,
        wanted: QuotaUse,
    ) -> Result<Held, GatewayError> {
        let mut held = Held::default();
        let now = instant().saturating_duration_since(self.started_at);
        if self.clients.on.load(Relaxed) {
            let account = self.client(accounts, info, origin, now);
            self.enter(&self.clients, &account, wanted, now, &mut held)?;
        }
        if self.tenants.on.load(Relaxed) {
            for tenant in tenants {
                let account = self.tenants.account(&accounts.tenant, Source::Tenant, tenant, now);
                self.enter(&self.tenants, &account, wanted, now, &mut held)?;
            }
        }
        Ok(held)
    }

    fn client(
        &self,
        accounts: &AccountCache,
        info: &SessionInfo,
        origin: Origin<'_>,
        now: Duration,
    ) -> Arc<Account> {
        let of = |source, name: &str| self.clients.account(&accounts.client, source, name, now);
        let at = |address: IpAddr| of(Source::Address, &address.to_canonical().to_string());
        match (origin, &info.principal, info.peer) {
            (Origin::Caller(source, name), ..) => of(source, name),
            (Origin::Forwarded(address), ..) => at(address),
            (Origin::Connection, Some(principal), _) => of(Source::Certificate, &principal.name),
            (Origin::Connection, None, Some(peer)) => at(peer.ip()),
            (Origin::Connection, None, None) => of(Source::Address, "unknown"),
        }
    }

    fn enter(
        &self,
        side: &Side,
        account: &Arc<Account>,
        wanted: QuotaUse,
        now: Duration,
        held: &mut Held,
    ) -> Result<(), GatewayError> {
        let QuotaUse::Work(what) = wanted else {
            account.exempt();
            return Ok(());
        };
        let over = match account.enter(what, now) {
            Ok(entered) => {
                held.0.push(entered);
                return Ok(());
            }
            Err(over) => over,
        };
        let dry_run = self.dry_run.load(Relaxed);
        side.count(over.measure, dry_run);
        self.log_exceeded(side.of, account, over, dry_run, now);
        if dry_run {
            held.0.push(account.enter_anyway(what));
            return Ok(());
        }
        std::mem::take(held).refund();
        Err(refusal(side.of, account, over))
    }

    fn log_exceeded(
        &self,
        of: Scope,
        account: &Account,
        over: Exceeded,
        dry_run: bool,
        now: Duration,
    ) {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let now = ms(now).saturating_add(1);
        let due =
            |last: u64| (last == 0 || now >= last.saturating_add(ms(LOG_EVERY))).then_some(now);
        if self.logged_at.try_update(Relaxed, Relaxed, due).is_err() {
            self.suppressed.fetch_add(1, Relaxed);
            return;
        }
        event!(
            Warn as Significance::Ignored,
            "quota_exceeded",
            of = of.name(),
            name = escaped(account.name()),
            quota = over.measure.name(),
            limit = over.limit,
            refused = !dry_run,
            suppressed = self.suppressed.swap(0, Relaxed)
        );
    }

    /// The busiest accounts, for the admin port.
    pub fn snapshot(&self) -> Value {
        json!({
            "dry_run": self.dry_run.load(Relaxed),
            "clients": self.clients.snapshot(),
            "tenants": self.tenants.snapshot(),
        })
    }
}

/// Adds each address in the form that names its account, such as `::1` for `[0::1]`. The names as
/// written stay, because a token may have such a name.
fn with_canonical_addresses(written: Vec<(String, config::Quota)>) -> Vec<(String, config::Quota)> {
    let mut named = Vec::new();
    for (name, quota) in &written {
        if let Ok(address) = name.trim_matches(['[', ']']).parse::<IpAddr>() {
            named.push((address.to_canonical().to_string(), *quota));
        }
    }
    named.extend(written);
    named
}

fn refusal(of: Scope, account: &Account, over: Exceeded) -> GatewayError {
    let unit = match over.measure {
        Measure::Rate => "calls per second",
        Measure::Concurrency => "open calls",
        Measure::Streams => "open job streams",
    };
    let whose = of.name();
    let name = account.name();
    let limit = over.limit;
    GatewayError::QuotaExceeded {
        quota: of.key(over.measure),
        detail: format!("{whose} '{name}' may have {limit} {unit}"),
        retry_after: over.wait.unwrap_or(RETRY_AFTER),
    }
}

impl Side {
    fn new(of: Scope) -> Self {
        let accounts = Mutex::new(Accounts::new(ACCOUNTS_MAX));
        Self { of, on: AtomicBool::new(false), accounts, over: Default::default() }
    }

    fn set(&self, general: &config::Quota, named: Vec<(String, config::Quota)>) {
        let named = named.into_iter().map(|(name, quota)| (name, to_limits(&quota))).collect();
        let mut accounts = self.accounts.lock();
        accounts.set_limits(to_limits(general), named);
        self.on.store(accounts.limits_anything(), Relaxed);
    }

    /// The account of `name`, from `cache` if it was the last one used.
    fn account(
        &self,
        cache: &ArcSwapOption<Account>,
        source: Source,
        name: &str,
        now: Duration,
    ) -> Arc<Account> {
        if let Some(last) = &*cache.load()
            && last.belongs_to(source, name)
        {
            return Arc::clone(last);
        }
        let account = self.accounts.lock().of(source, name, now);
        // The shared overflow account is not cached: a dedicated one may become available.
        if account.source() != Source::Shared {
            cache.store(Some(Arc::clone(&account)));
        }
        account
    }

    fn count(&self, measure: Measure, dry_run: bool) {
        if let Some([refused, tried]) = self.over.get(measure as usize) {
            if dry_run { tried } else { refused }.fetch_add(1, Relaxed);
        }
    }

    fn snapshot(&self) -> Value {
        let (general, count, all): (_, _, Vec<_>) = {
            let accounts = self.accounts.lock();
            (accounts.limits(), accounts.count(), accounts.iter().cloned().collect())
        };
        let mut all: Vec<_> = all.iter().map(|account| (account, account.stats())).collect();
        all.sort_by_cached_key(|(account, stats)| {
            let over: u64 = stats.exceeded.iter().sum();
            let used = stats.admitted.saturating_add(stats.exempt);
            (std::cmp::Reverse((over, used)), account.name().to_owned())
        });
        let used = |stats: &crate::quota::AccountStats| {
            stats.admitted > 0 || stats.exempt > 0 || stats.exceeded != [0; Measure::ALL.len()]
        };
        let busiest = all.iter().filter(|(_, stats)| used(stats)).take(LISTED_MAX);
        let busiest = busiest.map(|(account, stats)| {
            let [rate, concurrency, streams] = stats.exceeded;
            json!({
                "name": account.name(),
                "source": account.source().as_str(),
                "limits": limits_json(&stats.limits),
                "open_calls": stats.open_calls,
                "open_streams": stats.open_streams,
                "admitted": stats.admitted,
                "exempt": stats.exempt,
                "over": { "rate": rate, "concurrency": concurrency, "streams": streams },
            })
        });
        json!({
            "on": self.on.load(Relaxed),
            "limits": limits_json(&general),
            "count": count,
            "busiest": busiest.collect::<Vec<_>>(),
        })
    }
}

fn to_limits(quota: &config::Quota) -> QuotaLimits {
    let config::Quota { rate, burst, concurrency, streams } = *quota;
    QuotaLimits { rate, burst, concurrency, streams }
}

fn limits_json(limits: &QuotaLimits) -> Value {
    let QuotaLimits { rate, burst, concurrency, streams } = *limits;
    json!({ "rate": rate, "burst": burst, "concurrency": concurrency, "streams": streams })
}

impl MetricsSource for Quotas {
    fn expose(&self, out: &mut Exposition) {
        let sides = Scope::ALL.into_iter().zip([&self.clients, &self.tenants]);
        let help = "Calls and job streams over a quota, by outcome.";
        out.family("beegate_quota_exceeded_total", Kind::Counter, help);
        for (of, side) in sides.clone() {
            for (measure, counts) in Measure::ALL.into_iter().zip(&side.over) {
                for (result, count) in ["refused", "dry_run"].into_iter().zip(counts) {
                    let labels = [("of", of.name()), ("quota", measure.name()), ("result", result)];
                    out.sample(&labels, count.load(Relaxed));
                }
            }
        }
        out.family("beegate_quota_names", Kind::Gauge, "Clients and tenants whose use is counted.");
        for (of, side) in sides {
            out.sample(&[("of", of.name())], side.accounts.lock().count());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INFO: SessionInfo =
        SessionInfo { frontend: beegate_model::Frontend::Grpc, peer: None, principal: None };

    fn call(quotas: &Quotas, session: &AccountCache, client: &str, tenant: &str) -> Option<Held> {
        let caller = Origin::Caller(Source::Token, client);
        quotas.admit(session, &INFO, caller, [tenant].into_iter(), QuotaUse::Work(Use::Call)).ok()
    }

    #[test]
    fn callers_of_one_connection_are_charged_apart_and_only_for_admitted_calls() {
        for (dry_run, admitted) in [(false, 0), (true, 1)] {
            let mut config = Config::defaults();
            config.quotas.dry_run = dry_run;
            (config.quotas.client.concurrency, config.quotas.tenant.concurrency) = (1, 1);
            let quotas = Quotas::new(&config);
            let session = AccountCache::default();
            let _open = call(&quotas, &session, "zoe", "a").unwrap();
            assert_eq!(call(&quotas, &session, "bob", "a").is_some(), admitted == 1);
            assert!(call(&quotas, &session, "bob", "b").is_some());
            let second = call(&quotas, &session, "zoe", "b");
            assert_eq!(second.is_some(), dry_run);
            let clients = &quotas.snapshot()["clients"]["busiest"];
            let zoe = 1 + u8::from(dry_run);
            assert_eq!([&clients[0]["admitted"], &clients[0]["open_calls"]], [zoe, zoe]);
            assert_eq!(
                (&clients[1]["admitted"], &clients[2]),
                (&json!(admitted + 1), &Value::Null)
            );
        }
    }

    #[test]
    fn a_quota_applies_to_its_address_in_any_spelling() {
        for (entries, peer, expected) in [
            (&["[::1] concurrency=1"][..], "[::1]:1", 1),
            (&["2001:DB8:0:0:0:0:0:01 concurrency=1"], "[2001:db8::1]:1", 1),
            (&["::ffff:10.0.0.1 concurrency=1"], "10.0.0.1:1", 1),
            (&["10.0.0.1 concurrency=1"], "[::ffff:10.0.0.1]:1", 1),
            (&["10.0.* concurrency=2"], "10.0.0.1:1", 2),
            (&["[::2] concurrency=1"], "[::1]:1", 3),
        ] {
            let mut config = Config::defaults();
            config.quotas.clients = entries.iter().map(|entry| entry.parse().unwrap()).collect();
            let quotas = Quotas::new(&config);
            let session = AccountCache::default();
            let info = SessionInfo { peer: Some(peer.parse().unwrap()), ..INFO };
            let wanted = QuotaUse::Work(Use::Call);
            let admit = |_| {
                quotas.admit(&session, &info, Origin::Connection, std::iter::empty(), wanted).ok()
            };
            let admitted: Vec<Held> = (0..3).filter_map(admit).collect();
            assert_eq!(admitted.len(), expected, "{entries:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn names_refusals_and_exempt_calls_are_counted() {
        let mut config = Config::defaults();
        config.quotas.client.concurrency = 1;
        let quotas = Quotas::new(&config);
        let session = AccountCache::default();
        let _calls = [(); 4].map(|()| call(&quotas, &AccountCache::default(), "zoe", "a"));
        let zoe = Origin::Caller(Source::Token, "zoe");
        quotas.admit(&session, &INFO, zoe, std::iter::empty(), QuotaUse::Completion).unwrap();
        assert_eq!(quotas.snapshot()["clients"]["busiest"][0]["exempt"], 1);
        assert!(session.client.load().is_some(), "its next call needs no lock");
        let mut out = Exposition::default();
        quotas.expose(&mut out);
        let text = out.finish();
        for expected in [
            "# TYPE beegate_quota_exceeded_total counter",
            r#"beegate_quota_exceeded_total{of="client",quota="concurrency",result="refused"} 3"#,
            "# TYPE beegate_quota_names gauge",
            r#"beegate_quota_names{of="client"} 1"#,
        ] {
            assert!(text.lines().any(|line| line == expected), "no {expected} in {text}");
        }
        assert_eq!(quotas.suppressed.load(Relaxed), 2);
    }
}
