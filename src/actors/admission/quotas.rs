//! What clients and tenants may use: asked by the door for each command, poll and job stream of a
//! client, before anything is taken for it. The rules are [`routing::quota`](beegate_routing::quota).
//!
//! Invariants: while no quota is configured nothing is looked up; a session finds its client's account
//! without a lock, for it keeps it; commands of [`Class::Completion`] are only counted.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use serde_json::{Value, json};

use crate::client::SessionInfo;
use beegate_config::{self as config, Config};
use beegate_error::GatewayError;
use beegate_metrics::{Exposition, Kind, Source as MetricsSource};
use beegate_model::CommandKind;
use beegate_routing::Class;
use beegate_routing::quota::{
    ACCOUNTS_MAX, Account, Accounts, Entered, Exceeded, Measure, QuotaLimits, Source, Use,
};
use beegate_runtime::clock::instant;

/// When to try again where it depends on when a call ends.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How often a refusal is logged at most.
const LOG_EVERY: Duration = Duration::from_secs(1);
/// Accounts shown; there may be thousands.
const SHOWN_MAX: usize = 100;

/// Whose quotas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Of {
    Client,
    Tenant,
}

impl Of {
    const ALL: [Self; 2] = [Self::Client, Self::Tenant];

    fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Tenant => "tenant",
        }
    }

    /// The key of the configuration.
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

/// What a call is to the quotas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// It begins work, or waits for some.
    Work(Use),
    /// It ends work: never refused.
    Relief,
}

impl Wanted {
    /// What a command is.
    pub(crate) fn of(kind: CommandKind) -> Self {
        match Class::of(kind) {
            Class::Completion => Self::Relief,
            _ => Self::Work(Use::Call),
        }
    }
}

/// What a session keeps of the accounts it used last.
#[derive(Debug, Default)]
pub(crate) struct Seat {
    client: ArcSwapOption<Account>,
    tenant: ArcSwapOption<Account>,
}

/// What a call holds of quotas, until it ends.
#[derive(Debug, Default)]
pub(crate) struct Held(Vec<Entered>);

/// The accounts of clients, or of tenants.
#[derive(Debug)]
struct Side {
    of: Of,
    on: AtomicBool,
    accounts: Mutex<Accounts>,
    /// By measure: refused, and what would have been.
    over: [[AtomicU64; 2]; Measure::ALL.len()],
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Quotas {
    began: Instant,
    multi_tenancy: bool,
    dry_run: AtomicBool,
    clients: Side,
    tenants: Side,
    /// When a refusal was last logged, in milliseconds since the beginning, plus one.
    logged_at: AtomicU64,
    suppressed: AtomicU64,
}

impl Quotas {
    pub(crate) fn new(config: &Config) -> Self {
        let quotas = Self {
            began: instant(),
            multi_tenancy: config.multi_tenancy.enabled,
            dry_run: AtomicBool::new(false),
            clients: Side::new(Of::Client),
            tenants: Side::new(Of::Tenant),
            logged_at: AtomicU64::new(0),
            suppressed: AtomicU64::new(0),
        };
        quotas.reconfigure(&config.quotas);
        quotas
    }

    /// Puts other quotas in force; what is open stays.
    pub(crate) fn reconfigure(&self, quotas: &config::Quotas) {
        self.dry_run.store(quotas.dry_run, Relaxed);
        self.clients.set(&quotas.client, quotas.of_clients(), true);
        self.tenants.set(&quotas.tenant, quotas.of_tenants(), self.multi_tenancy);
    }

    /// Lets a call in. `caller` is whom its token names, if it has one.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub(crate) fn admit<'t>(
        &self,
        seat: &Seat,
        info: &SessionInfo,
        caller: Option<&str>,
        tenants: impl Iterator<Item = &'t str>,
        wanted: Wanted,
    ) -> Result<Held, GatewayError> {
        let mut held = Held::default();
        let now = instant().saturating_duration_since(self.began);
        if self.clients.on.load(Relaxed) {
            let account = self.client(seat, info, caller, now);
            self.enter(&self.clients, &account, wanted, now, &mut held)?;
        }
        if self.tenants.on.load(Relaxed) {
            for tenant in tenants {
                let account = self.tenants.kept(&seat.tenant, Source::Tenant, tenant, now);
                self.enter(&self.tenants, &account, wanted, now, &mut held)?;
            }
        }
        Ok(held)
    }

    fn client(
        &self,
        seat: &Seat,
        info: &SessionInfo,
        caller: Option<&str>,
        now: Duration,
    ) -> Arc<Account> {
        let of = |source, name: &str| self.clients.kept(&seat.client, source, name, now);
        match (caller, &info.principal, info.peer) {
            (Some(name), ..) => of(Source::Token, name),
            (None, Some(principal), _) => of(Source::Certificate, &principal.name),
            (None, None, Some(peer)) => of(Source::Address, &peer.ip().to_canonical().to_string()),
            (None, None, None) => of(Source::Address, "unknown"),
        }
    }

    fn enter(
        &self,
        side: &Side,
        account: &Arc<Account>,
        wanted: Wanted,
        now: Duration,
        held: &mut Held,
    ) -> Result<(), GatewayError> {
        let Wanted::Work(what) = wanted else {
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
        self.tell(side.of, account, over, dry_run, now);
        if dry_run {
            held.0.push(account.enter_anyway(what));
            return Ok(());
        }
        std::mem::take(held).0.into_iter().for_each(Entered::undo);
        Err(refusal(side.of, account, over))
    }

    fn tell(&self, of: Of, account: &Account, over: Exceeded, dry_run: bool, now: Duration) {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let now = ms(now).saturating_add(1);
        let due =
            |last: u64| (last == 0 || now >= last.saturating_add(ms(LOG_EVERY))).then_some(now);
        if self.logged_at.fetch_update(Relaxed, Relaxed, due).is_err() {
            self.suppressed.fetch_add(1, Relaxed);
            return;
        }
        log::warn!(
            "event=quota_exceeded of={} name={:?} quota={} limit={} refused={} suppressed={}",
            of.name(),
            account.name(),
            over.measure.name(),
            over.limit,
            !dry_run,
            self.suppressed.swap(0, Relaxed)
        );
    }

    /// Whose share is largest, for the admin port.
    pub(crate) fn shown(&self) -> Value {
        json!({
            "dry_run": self.dry_run.load(Relaxed),
            "clients": self.clients.shown(),
            "tenants": self.tenants.shown(),
        })
    }
}

fn refusal(of: Of, account: &Account, over: Exceeded) -> GatewayError {
    let unit = match over.measure {
        Measure::Rate => "calls per second",
        Measure::Concurrency => "open calls",
        Measure::Streams => "open job streams",
    };
    let (whose, name, limit) = (of.name(), account.name(), over.limit);
    GatewayError::QuotaExceeded {
        quota: of.key(over.measure),
        detail: format!("{whose} '{name}' may have {limit} {unit}"),
        retry_after: over.wait.unwrap_or(RETRY_AFTER),
    }
}

impl Side {
    fn new(of: Of) -> Self {
        let accounts = Mutex::new(Accounts::new(ACCOUNTS_MAX));
        Self { of, on: AtomicBool::new(false), accounts, over: Default::default() }
    }

    fn accounts(&self) -> MutexGuard<'_, Accounts> {
        self.accounts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(
        &self,
        general: &config::Quota,
        named: Result<Vec<(String, config::Quota)>, String>,
        applies: bool,
    ) {
        // Checked before it came into force.
        let named = named.unwrap_or_else(|mistake| {
            log::error!("event=quotas_unreadable cause=\"{mistake}\"");
            Vec::new()
        });
        let named = named.into_iter().map(|(name, quota)| (name, terms(&quota))).collect();
        let mut accounts = self.accounts();
        accounts.set_limits(terms(general), named);
        self.on.store(applies && accounts.limits_anything(), Relaxed);
    }

    /// The account of this name, from `place` if that is the one used last.
    fn kept(
        &self,
        place: &ArcSwapOption<Account>,
        source: Source,
        name: &str,
        now: Duration,
    ) -> Arc<Account> {
        if let Some(last) = &*place.load()
            && last.belongs_to(source, name)
        {
            return Arc::clone(last);
        }
        let account = self.accounts().of(source, name, now);
        // Who shares an account gets one of their own as soon as there is room.
        if account.source() != Source::Shared {
            place.store(Some(Arc::clone(&account)));
        }
        account
    }

    fn count(&self, measure: Measure, dry_run: bool) {
        if let Some([refused, tried]) = self.over.get(measure as usize) {
            if dry_run { tried } else { refused }.fetch_add(1, Relaxed);
        }
    }

    fn shown(&self) -> Value {
        let (general, count, all): (_, _, Vec<_>) = {
            let accounts = self.accounts();
            (accounts.limits(), accounts.count(), accounts.iter().cloned().collect())
        };
        let mut all: Vec<_> = all.iter().map(|account| (account, account.stats())).collect();
        all.sort_by_cached_key(|(account, figures)| {
            let over: u64 = figures.over.iter().sum();
            let used = figures.admitted.saturating_add(figures.exempt);
            (std::cmp::Reverse((over, used)), account.name().to_owned())
        });
        let used = |figures: &beegate_routing::quota::AccountStats| {
            figures.admitted > 0 || figures.exempt > 0 || figures.over != [0; Measure::ALL.len()]
        };
        let busiest = all.iter().filter(|(_, figures)| used(figures)).take(SHOWN_MAX);
        let busiest = busiest.map(|(account, figures)| {
            let [rate, concurrency, streams] = figures.over;
            json!({
                "name": account.name(),
                "source": account.source().as_str(),
                "limits": shown(&figures.terms),
                "open_calls": figures.open_calls,
                "open_streams": figures.open_streams,
                "admitted": figures.admitted,
                "exempt": figures.exempt,
                "over": { "rate": rate, "concurrency": concurrency, "streams": streams },
            })
        });
        json!({
            "on": self.on.load(Relaxed),
            "limits": shown(&general),
            "count": count,
            "busiest": busiest.collect::<Vec<_>>(),
        })
    }
}

fn terms(quota: &config::Quota) -> QuotaLimits {
    let config::Quota { rate, burst, concurrency, streams } = *quota;
    QuotaLimits { rate, burst, concurrency, streams }
}

fn shown(terms: &QuotaLimits) -> Value {
    let QuotaLimits { rate, burst, concurrency, streams } = *terms;
    json!({ "rate": rate, "burst": burst, "concurrency": concurrency, "streams": streams })
}

impl MetricsSource for Quotas {
    fn expose(&self, out: &mut Exposition) {
        const OVER: &str = "beegate_quota_exceeded_total";
        let sides = Of::ALL.into_iter().zip([&self.clients, &self.tenants]);
        out.family(
            OVER,
            Kind::Counter,
            "Calls and job streams over a quota, by what became of them.",
        );
        for (of, side) in sides.clone() {
            for (measure, counts) in Measure::ALL.into_iter().zip(&side.over) {
                for (result, count) in ["refused", "dry_run"].into_iter().zip(counts) {
                    let labels = [("of", of.name()), ("quota", measure.name()), ("result", result)];
                    out.sample(OVER, &labels, count.load(Relaxed));
                }
            }
        }
        const NAMES: &str = "beegate_quota_names";
        out.family(NAMES, Kind::Gauge, "Clients and tenants whose use is counted.");
        for (of, side) in sides {
            out.sample(NAMES, &[("of", of.name())], side.accounts().count());
        }
    }
}
