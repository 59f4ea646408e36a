//! Name lookups that keep the last good addresses while the name service fails or hangs.
//!
//! Names go to the system's resolver unchanged, so the search list and `ndots` of `resolv.conf`
//! apply. A lookup cannot be cancelled, so it has its own thread, which no runtime waits for.

use std::collections::HashMap;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use beegate_model::event;

/// How long addresses are used without another lookup.
const TTL: Duration = Duration::from_secs(5);
/// How long a routine lookup is awaited if addresses are known: a fraction of a probe's timeout.
const WAIT: Duration = Duration::from_millis(20);
/// The same after [`Names::doubt`]: a fraction of the timeout for connecting.
const WAIT_IN_DOUBT: Duration = Duration::from_millis(500);
/// Each unfinished lookup of a name delays the next by this much, which keeps the threads few.
const SPACING: Duration = Duration::from_secs(1);
/// How long addresses outlive a name that is said not to exist. They may pass to another host.
const DELETED_TTL: Duration = Duration::from_secs(120);
/// How often a name that keeps failing is logged.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// Capacity of the cache. It is cleared when it is full.
const NAMES_MAX: usize = 4096;

type Lookup = dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync;

/// Asks the system's resolver, and blocks.
///
/// # Errors
/// The lookup fails, with [`io::ErrorKind::NotFound`] if the name does not exist.
pub fn lookup(host: &str) -> io::Result<Vec<IpAddr>> {
    match (host, 0).to_socket_addrs() {
        Ok(found) => Ok(found.map(|address| address.ip()).collect()),
        Err(error) if is_no_name(&error) => Err(io::Error::new(io::ErrorKind::NotFound, error)),
        Err(error) => Err(error),
    }
}

/// Whether a lookup has failed because the name does not exist. No kind of error says that.
fn is_no_name(error: &io::Error) -> bool {
    // Windows translates its texts, but has a code: `WSAHOST_NOT_FOUND`.
    if error.raw_os_error() == Some(11001) {
        return true;
    }
    // On Unix, the standard library reports only the text of `EAI_NONAME`.
    let text = error.to_string();
    text.contains("not known") || text.contains("does not resolve")
}

/// A cache of host names.
pub struct Names {
    lookup: Arc<Lookup>,
    known: Mutex<HashMap<String, watch::Sender<Name>>>,
}

/// What is known of a name. Receivers are notified when a lookup ends.
#[derive(Default)]
struct Name {
    addresses: Vec<IpAddr>,
    /// The start of the lookup that found them.
    found_at: Option<Instant>,
    error: Option<String>,
    warned_at: Option<Instant>,
    is_doubted: bool,
    running: u32,
    /// The start of the latest lookup, and how long it is awaited.
    latest: Option<(Instant, Duration)>,
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Names").finish_non_exhaustive()
    }
}

impl Names {
    /// An empty cache in front of a function like [`lookup`].
    pub fn new(lookup: impl Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync + 'static) -> Self {
        Self { lookup: Arc::new(lookup), known: Mutex::default() }
    }

    /// The addresses of a host. Never empty.
    ///
    /// # Errors
    /// The lookup fails, and no earlier addresses are known.
    pub async fn resolve(&self, host: &str) -> io::Result<Vec<IpAddr>> {
        let name = self.name(host);
        let now = Instant::now();
        let mut lookups = name.subscribe();
        if update(&name, |name| name.begin_if_due(now)) {
            self.spawn_lookup(host, &name, now);
        }
        let (running, deadline) = update(&name, |name| (name.running, name.deadline()));
        // However the wait ends, the result is what is known by then.
        match deadline {
            Some(at) if running > 0 && now < at => drop(timeout_at(at, lookups.changed()).await),
            None if running > 0 => drop(lookups.changed().await),
            _ => {}
        }
        let Name { addresses, error, .. } = &*name.borrow();
        if addresses.is_empty() {
            return Err(io::Error::other(error.as_deref().unwrap_or("the name has no address")));
        }
        Ok(addresses.clone())
    }

    /// Makes the next use of a name look it up again, because its host may have moved.
    pub fn doubt(&self, host: &str) {
        if let Some(name) = self.known.lock().get(host) {
            update(name, |name| name.is_doubted = true);
        }
    }

    fn name(&self, host: &str) -> watch::Sender<Name> {
        let mut known = self.known.lock();
        if known.len() > NAMES_MAX {
            known.clear();
        }
        known.entry(host.to_owned()).or_default().clone()
    }

    fn spawn_lookup(&self, host: &str, name: &watch::Sender<Name>, now: Instant) {
        let lookup = Arc::clone(&self.lookup);
        let owned = host.to_owned();
        let shared = name.clone();
        let spawned = std::thread::Builder::new().name("dns".to_owned()).spawn(move || {
            let result = lookup(&owned);
            shared.send_modify(|name| name.end(&owned, now, result));
        });
        if let Err(error) = spawned {
            name.send_modify(|name| name.end(host, now, Err(error)));
        }
    }
}

/// Accesses a name without waking those who wait for its lookup.
fn update<T: Default>(name: &watch::Sender<Name>, access: impl FnOnce(&mut Name) -> T) -> T {
    let mut result = T::default();
    name.send_if_modified(|name| {
        result = access(name);
        false
    });
    result
}

impl Name {
    fn begin_if_due(&mut self, now: Instant) -> bool {
        let ttl = if self.is_doubted || self.addresses.is_empty() { Duration::ZERO } else { TTL };
        let pause = ttl.max(SPACING * self.running);
        if self.latest.is_some_and(|(began, _)| now < began + pause) {
            return false;
        }
        // While an earlier lookup hangs, this one will probably hang too.
        let is_urgent = std::mem::take(&mut self.is_doubted) && self.running == 0;
        self.latest = Some((now, if is_urgent { WAIT_IN_DOUBT } else { WAIT }));
        self.running += 1;
        true
    }

    /// When callers stop waiting for the latest lookup; `None` if they have no alternative.
    fn deadline(&self) -> Option<Instant> {
        self.latest.filter(|_| !self.addresses.is_empty()).map(|(began, wait)| began + wait)
    }

    fn end(&mut self, host: &str, began: Instant, result: io::Result<Vec<IpAddr>>) {
        self.running -= 1;
        match result {
            _ if self.found_at > Some(began) => {}
            Ok(found) => (self.addresses, self.found_at, self.error) = (found, Some(began), None),
            Err(error) => {
                let is_old = self.found_at.is_some_and(|at| began > at + DELETED_TTL);
                if is_old && error.kind() == io::ErrorKind::NotFound {
                    self.addresses.clear();
                }
                self.error = Some(error.to_string());
                let is_due = self.warned_at.is_none_or(|at| began >= at + WARNING_INTERVAL);
                if is_due && !self.addresses.is_empty() {
                    self.warned_at = Some(began);
                    event!(Warn, "last_address_kept", host = escaped(host), cause = quoted(error));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::mpsc;

    use super::*;

    const OLD: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 1));
    const NEW: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));

    fn found(at: Instant) -> Name {
        let mut name = Name::default();
        assert!(name.begin_if_due(at));
        name.end("a", at, Ok(vec![OLD]));
        name
    }

    #[tokio::test]
    async fn the_last_address_is_used_until_a_hanging_lookup_returns() {
        let (answer, answers) = mpsc::channel();
        let answers = Mutex::new(answers);
        let names = Names::new(move |_| answers.lock().recv().map_err(io::Error::other)?);
        answer.send(Err(io::Error::other("no server"))).unwrap();
        assert_eq!(names.resolve("a").await.unwrap_err().to_string(), "no server");
        answer.send(Ok(vec![OLD])).unwrap();
        assert_eq!(names.resolve("a").await.unwrap(), [OLD]);
        names.doubt("a");
        assert_eq!(names.resolve("a").await.unwrap(), [OLD]);
        answer.send(Ok(vec![NEW])).unwrap();
        names.name("a").subscribe().wait_for(|name| name.running == 0).await.unwrap();
        assert_eq!(names.resolve("a").await.unwrap(), [NEW]);
    }

    #[test]
    fn a_name_is_looked_up_again_when_it_is_old_or_doubted() {
        let start = Instant::now();
        assert!(!found(start).begin_if_due(start + TTL / 2));
        assert!(found(start).begin_if_due(start + TTL));
        let mut doubted = Name { is_doubted: true, ..found(start) };
        assert!(doubted.begin_if_due(start));
        assert_eq!(doubted.deadline(), Some(start + WAIT_IN_DOUBT));
    }

    #[test]
    fn only_a_name_that_stays_deleted_loses_its_address() {
        let start = Instant::now();
        for (kind, after, is_kept) in [
            (io::ErrorKind::Other, DELETED_TTL * 1000, true),
            (io::ErrorKind::NotFound, DELETED_TTL, true),
            (io::ErrorKind::NotFound, DELETED_TTL + TTL, false),
        ] {
            let events = harness::events::Events::capture();
            let mut name = found(start);
            assert!(name.begin_if_due(start + after));
            name.end("gone", start + after, Err(kind.into()));
            assert_eq!(name.addresses == [OLD], is_kept, "{kind} after {after:?}");
            let warning = format!("WARN event=last_address_kept host=\"gone\" cause=\"{kind}\"");
            assert_eq!(events.with(&warning).len(), usize::from(is_kept));
        }
        // The empty label keeps the query from reaching a name server.
        assert_eq!(lookup("zeebe-0..zeebe").unwrap_err().kind(), io::ErrorKind::NotFound);
    }

    #[test]
    fn windows_reports_a_missing_name_by_its_code() {
        assert!(is_no_name(&io::Error::from_raw_os_error(11001)));
        assert!(!is_no_name(&io::Error::from_raw_os_error(11002)), "that is a temporary failure");
    }

    #[test]
    fn hanging_lookups_stay_few_and_their_late_results_are_ignored() {
        let start = Instant::now();
        let mut name = Name::default();
        let minute = (0..600).map(|tenth| start + Duration::from_millis(100 * tenth));
        let begun: Vec<_> = minute.filter(|now| name.begin_if_due(*now)).collect();
        assert_eq!(begun.len(), 11);
        name.end("a", begun[10], Ok(vec![NEW]));
        name.end("a", begun[0], Ok(vec![OLD]));
        assert_eq!(name.addresses, [NEW]);
    }
}
