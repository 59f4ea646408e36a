//! Caches a caller's tenants from Camunda Identity (gateway-behaviour §6).

use std::sync::Arc;

use serde::Deserialize;

use beegate_model::Millis;

/// Maximum number of tenants of one caller; more than a command could carry.
const TENANTS_MAX: usize = 10_000;

/// The delay before Identity is retried after a failure, if tenants are cached.
const RETRY: Millis = Millis(5_000);

/// The cached tenants of one token.
#[derive(Clone, Debug, Default)]
pub struct Tenants {
    /// The ids, and when they were requested.
    granted: Option<(Arc<[String]>, Millis)>,
    /// The latest failure since Identity last responded.
    failed: Option<Millis>,
}

/// How long cached tenants may be used.
#[derive(Clone, Copy, Debug)]
pub struct Freshness {
    /// Without fetching them again. Zero fetches them for each call.
    pub cached: Millis,
    /// While Identity is unavailable.
    pub outage: Millis,
}

impl Tenants {
    /// The tenants, if they can be used without a fetch. While another call is `fetching` them,
    /// slightly stale ones are accepted.
    pub fn usable(&self, rule: Freshness, fetching: bool, now: Millis) -> Option<Arc<[String]>> {
        let (tenants, at) = self.granted.as_ref()?;
        let age = now - *at;
        let fresh = age < rule.cached;
        let recent = fetching && age < rule.cached + rule.cached;
        let failing = self.failed.is_some_and(|failed| fetching || now - failed < RETRY);
        (fresh || recent || (failing && age < rule.outage)).then(|| Arc::clone(tenants))
    }

    /// When the tenants are no longer fresh; `None` if there are none.
    pub fn stale_at(&self, rule: Freshness) -> Option<Millis> {
        self.granted.as_ref().map(|(_, at)| *at + rule.cached)
    }

    /// Stores the response to a request sent at `at`.
    pub fn store(&mut self, tenants: Arc<[String]>, at: Millis) {
        self.granted = Some((tenants, at));
        self.failed = None;
    }

    /// Records an outage. Returns the cached tenants if they may still be used.
    pub fn failed(&mut self, rule: Freshness, now: Millis) -> Option<Arc<[String]>> {
        self.failed = Some(now);
        self.usable(rule, false, now)
    }

    /// Whether Identity failed at or after this time.
    pub fn failed_since(&self, time: Millis) -> bool {
        self.failed.is_some_and(|failed| failed >= time)
    }

    /// Identity refused the token.
    pub fn refused(&mut self) {
        *self = Self::default();
    }
}

#[derive(Deserialize)]
struct Tenant {
    #[serde(rename = "tenantId")]
    id: String,
}

/// Parses Identity's response: `[{"tenantId":…,"name":…}]`.
pub fn parse(body: &[u8]) -> Option<Arc<[String]>> {
    let tenants: Vec<Tenant> = serde_json::from_slice(body).ok()?;
    (tenants.len() <= TENANTS_MAX).then(|| tenants.into_iter().map(|tenant| tenant.id).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_list_of_tenants_is_parsed() {
        let body = br#"[{"tenantId":"t1","name":"One"},{"tenantId":"<default>"}]"#;
        assert_eq!(parse(body).expect("tenants").as_ref(), ["t1", "<default>"]);
        assert!(parse(b"[]").expect("none").is_empty());
        for other in [&b"{}"[..], b"", br#"["t1"]"#, br#"[{"name":"One"}]"#] {
            assert_eq!(parse(other), None);
        }
    }

    const RULE: Freshness = Freshness { cached: Millis(30_000), outage: Millis(3_600_000) };

    #[test]
    fn stale_tenants_are_fetched_again() {
        let mut tenants = Tenants::default();
        assert!(tenants.usable(RULE, true, Millis(0)).is_none());
        tenants.store([].into(), Millis(1_000));
        assert!(tenants.usable(RULE, false, Millis(30_999)).is_some());
        assert!(tenants.usable(RULE, false, Millis(31_000)).is_none());
        // While one call fetches, the others need not wait.
        assert!(tenants.usable(RULE, true, Millis(60_999)).is_some());
        assert!(tenants.usable(RULE, true, Millis(61_000)).is_none());
        let never = Freshness { cached: Millis(0), outage: Millis(0) };
        assert!(tenants.usable(never, true, Millis(1_000)).is_none());
    }

    #[test]
    fn cached_tenants_outlast_an_outage_but_not_a_refusal() {
        let mut tenants = Tenants::default();
        assert!(tenants.failed(RULE, Millis(0)).is_none());
        tenants.store([].into(), Millis(0));
        let hour = 3_600_000;
        assert!(tenants.failed(RULE, Millis(40_000)).is_some());
        assert!(tenants.usable(RULE, false, Millis(44_999)).is_some(), "no retry yet");
        assert!(tenants.usable(RULE, false, Millis(45_000)).is_none(), "retried");
        assert!(tenants.usable(RULE, true, Millis(hour - 1)).is_some());
        assert!(tenants.usable(RULE, true, Millis(hour)).is_none());
        assert!(tenants.failed(RULE, Millis(hour)).is_none());
        assert!(tenants.failed_since(Millis(hour)) && !tenants.failed_since(Millis(hour + 1)));
        tenants.store([].into(), Millis(hour));
        assert!(tenants.usable(RULE, true, Millis(hour + 60_000)).is_none(), "the outage is over");
        tenants.refused();
        assert!(tenants.usable(RULE, true, Millis(hour)).is_none());
    }
}
