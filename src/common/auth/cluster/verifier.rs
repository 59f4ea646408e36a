//! Caches the cluster's decisions and limits the requests for them.
//!
//! Results are cached under a keyed digest of the credentials. Concurrent calls with the same
//! credentials share one check. Checks queue fairly by address, so a client that tries many
//! passwords delays only itself, and credentials that were accepted before have their own queue.
//! While the cluster gives no verdict, an accepted token stays accepted until it expires.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use bytes::Bytes;
use hashlink::LruCache;
use http::header::{AUTHORIZATION, HeaderName};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot, watch};

use super::api::{Api, PermissionQuery};
use super::probe::{self, Protection};
use super::settings::{Revealed, Settings, TenantChecks};
use crate::client::Header;
use crate::core::credentials::{Credentials, bearer_token};
use crate::core::current_user::GroupSource;
use crate::core::fair_queue::FairQueue;
use crate::core::jwt::Claims;
use crate::core::principal::PrincipalClaims;
use crate::core::verdicts::Digest;
use crate::core::{Refusal, caller_header};
use crate::expiry::{self, SWEEP_INTERVAL};
use crate::identity::{Identity, StartError};
use crate::tokens::LastToken;
use beegate_config::{Config, ReadsApi};
use beegate_model::{DEFAULT_TENANT, Millis, Subject};
use beegate_runtime::clock::{self, Clock, whole_millis};
use beegate_runtime::subsystem::{Fatal, Subsystem};

/// Concurrent checks of each [`Lane`] and physical tenant. A password costs a bcrypt hash there.
const RUNNING_MAX: usize = 16;
/// Checks that wait for one of those slots.
const QUEUED_MAX: usize = 1024;
/// How long a verdict is cached that may soon change: a refusal, because a new user reaches the
/// cluster's secondary storage after a delay, and the acceptance of a token that has expired.
const BRIEF_TTL: Millis = Millis(1_000);
/// The pause after a check of accepted credentials that got no verdict.
const RETRY: Millis = Millis(5_000);
/// If a token stays accepted without a verdict, its calls wait only until the check is this old.
const RECHECK_WAIT: Millis = Millis(1_000);

/// Credentials to verify. It has no `Debug`, so that they cannot be logged by accident.
pub(super) struct Request {
    /// The value of the `authorization` header, or of the one that names a verified caller.
    pub(super) authorization: Box<[u8]>,
    /// Whether beegate has verified the caller, and only asks the embedded broker for its tenants.
    pub(super) is_verified: bool,
    pub(super) peer: Option<IpAddr>,
    pub(super) physical_tenant: Option<Arc<str>>,
}

impl Request {
    fn header(&self) -> Header<'_> {
        let name = HeaderName::from_static(caller_header::NAME);
        (if self.is_verified { name } else { AUTHORIZATION }, &self.authorization)
    }
}

/// The outcome of a check.
#[derive(Clone)]
pub(super) struct Decision {
    pub(super) result: Result<Accepted, Refusal>,
    /// When it must be checked again, in monotonic time.
    pub(super) stale_at: Millis,
    /// Whether it repeats an earlier acceptance, for lack of a verdict.
    is_kept: bool,
}

/// A caller that the cluster accepts.
#[derive(Clone)]
pub(super) struct Accepted {
    pub(super) identity: Identity,
    /// The body of the cluster's response.
    pub(super) current_user: Bytes,
    /// The groups that it lists.
    pub(super) groups: Option<Arc<[String]>>,
    pub(super) tenant_checks: Option<TenantChecks>,
}

/// Verifies credentials at the cluster. Its thread exits when this is dropped.
pub(crate) struct Cluster {
    api: Arc<Api>,
    runtime: Handle,
    state: Mutex<State>,
    permission_checks: Semaphore,
    protection: watch::Receiver<Option<Protection>>,
    key: hmac::Key,
    principal: PrincipalClaims,
    multi_tenancy: bool,
    pub(super) embedded: bool,
    ttl: Millis,
    keeps_tokens: bool,
    skew: Millis,
    /// How long a call waits for a decision, including the time in the queue.
    timeout: Duration,
    pub(super) clock: Clock,
    _stop: oneshot::Sender<()>,
}

/// The kind of a check. Each has its own workers, so that wrong passwords, which are slow to check,
/// cannot occupy those of callers that are logged in.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Lane {
    /// The credentials are unknown, or were refused.
    First,
    /// They were accepted the last time.
    Recheck,
}

/// The checks of one lane in one physical tenant, whose storage may hang while the others work.
struct Checks {
    queue: FairQueue<(Digest, Arc<Request>)>,
    workers: usize,
}

/// A check that is queued or running.
struct Pending {
    decision: watch::Sender<Option<Decision>>,
    queued_at: Millis,
}

struct State {
    accepted: LruCache<Digest, Decision>,
    /// Separate, so that a flood of wrong credentials evicts no valid ones.
    refused: LruCache<Digest, Decision>,
    pending: HashMap<Digest, Pending>,
    lanes: HashMap<(Option<Arc<str>>, Lane), Checks>,
    /// The settings of each physical tenant, and when they must be checked again.
    settings: HashMap<Option<Arc<str>>, (Settings, Millis)>,
}

impl State {
    fn checks(&mut self, physical_tenant: Option<&Arc<str>>, lane: Lane) -> &mut Checks {
        let new = || Checks { queue: FairQueue::new(QUEUED_MAX), workers: 0 };
        self.lanes.entry((physical_tenant.cloned(), lane)).or_insert_with(new)
    }
}

impl Cluster {
    /// Starts the thread that talks to the cluster, and the probe on it.
    pub(crate) fn start(config: &Config, reads: &ReadsApi) -> Result<Arc<Self>, StartError> {
        let settings = &config.authentication;
        let api =
            Arc::new(Api::new(reads.addresses(), &config.rest.reads_ca_file, settings.timeout)?);
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())
            .map_err(|_| StartError::Random)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (publisher, protection) = watch::channel(None);
        // Without the probe, the gateway would never become ready.
        let probing =
            Subsystem::essential("the probe of the cluster's security", Fatal::of_process());
        runtime.spawn(probing.run(probe::run(Arc::clone(&api), publisher)));
        let (stop, stopped) = oneshot::channel();
        // One timeout for each address, and one for the queue.
        let attempts = u32::try_from(api.failover.addresses().len() + 1).unwrap_or(u32::MAX);
        let cluster = Arc::new(Self {
            api,
            runtime: runtime.handle().clone(),
            state: Mutex::new(State {
                accepted: LruCache::new(settings.token_cache),
                refused: LruCache::new(QUEUED_MAX),
                pending: HashMap::new(),
                lanes: HashMap::new(),
                settings: HashMap::new(),
            }),
            permission_checks: Semaphore::new(RUNNING_MAX),
            protection,
            key,
            principal: PrincipalClaims::new(settings),
            multi_tenancy: config.multi_tenancy.enabled,
            embedded: reads.is_embedded(),
            // The embedded broker is cheap to ask, and changes to its users apply at once.
            ttl: match reads.is_embedded() {
                true => Millis(0),
                false => Millis(whole_millis(settings.cluster_cache)),
            },
            keeps_tokens: settings.outlast_outages,
            skew: Millis(whole_millis(settings.clock_skew)),
            timeout: settings.timeout.saturating_mul(attempts),
            clock: Clock::system(),
            _stop: stop,
        });
        let sweeping = Subsystem::optional("the removal of expired credentials");
        runtime.spawn(sweeping.run(Self::sweep(Arc::downgrade(&cluster))));
        let thread = std::thread::Builder::new().name("authentication".to_owned());
        thread.spawn(move || runtime.block_on(stopped))?;
        Ok(cluster)
    }

    async fn sweep(this: Weak<Self>) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            let Some(this) = this.upgrade() else { return };
            let _removed = expiry::remove(&mut this.state.lock().accepted, |decision| {
                decision.result.as_ref().is_ok_and(|accepted| accepted.identity.has_expired())
            });
        }
    }

    /// What the probes have found; `None` until the first one has finished.
    pub(crate) fn protection(&self) -> Option<Protection> {
        *self.protection.borrow()
    }

    /// Why the probes have not found an API that verifies credentials.
    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        match self.api.has_wrong_path.get() {
            Some(false) => None,
            Some(true) => Some("rest.reads_from has a context path, but the cluster has none"),
            None if self.protection() == Some(Protection::Open) => {
                Some("the API at rest.reads_from is unprotected")
            }
            None => Some("no API was found at rest.reads_from; check its address and context path"),
        }
    }

    /// Returns the cached decision, or waits for a check. `last` spares hashing a long token again.
    pub(super) async fn decide(
        self: &Arc<Self>,
        request: &Arc<Request>,
        last: Option<&LastToken>,
    ) -> Decision {
        let Request { authorization, physical_tenant, .. } = &**request;
        // A password must not stay in memory, and a physical tenant is part of the digest.
        let digest = match (last, bearer_token(authorization), physical_tenant) {
            (Some(last), Some(_), None) => last.digest(authorization, || self.digest(request)),
            _ => self.digest(request),
        };
        let now = self.clock.now();
        let (mut pending, wait) = {
            let mut state = self.state.lock();
            let accepted = state.accepted.get(&digest).cloned();
            let wait = match accepted.or_else(|| state.refused.get(&digest).cloned()) {
                Some(cached) if now < cached.stale_at => return cached,
                Some(cached) if self.kept(&cached).is_some() => {
                    let has_just_failed =
                        cached.is_kept && now < cached.stale_at + self.timeout.into();
                    let queued_at = state.pending.get(&digest).map_or(now, |it| it.queued_at);
                    let left = self.clock.until(queued_at + RECHECK_WAIT);
                    if has_just_failed { Duration::ZERO } else { left }
                }
                _ => self.timeout,
            };
            match state.pending.get(&digest) {
                Some(pending) => (pending.decision.subscribe(), wait),
                None => (self.enqueue(&mut state, digest, request), wait),
            }
        };
        let refusal = match tokio::time::timeout(wait, pending.wait_for(Option::is_some)).await {
            Ok(Ok(checked)) => match &*checked {
                Some(decision) => return decision.clone(),
                None => Refusal::Busy,
            },
            // It was evicted from the queue.
            Ok(Err(_)) => Refusal::Busy,
            Err(_) => Refusal::ClusterUnavailable,
        };
        let kept = self.state.lock().accepted.get(&digest).and_then(|last| self.kept(last));
        kept.unwrap_or(Decision { result: Err(refusal), stale_at: now, is_kept: false })
    }

    /// Extends the acceptance of a token that has not expired. A password has no expiry.
    fn kept(&self, last: &Decision) -> Option<Decision> {
        let left = last.result.as_ref().ok()?.identity.expires? - clock::wall();
        let ttl = left.min(self.retry_pause());
        let stale_at = self.clock.now() + ttl;
        (self.keeps_tokens && ttl > Millis(0)).then(|| Decision {
            stale_at,
            is_kept: true,
            ..last.clone()
        })
    }

    pub(super) fn retry_pause(&self) -> Millis {
        self.ttl.min(RETRY)
    }

    /// Whether the caller has a permission. The result is not cached.
    pub(super) async fn permits(
        &self,
        request: &Arc<Request>,
        query: PermissionQuery,
    ) -> Result<bool, Refusal> {
        let check = async {
            let _permit = self.permission_checks.acquire().await.map_err(|_| Refusal::Busy)?;
            let api = Arc::clone(&self.api);
            let request = Arc::clone(request);
            let task =
                self.runtime.spawn(async move { api.permits(&request.header(), &query).await });
            task.await.unwrap_or(Err(Refusal::ClusterUnavailable))
        };
        tokio::time::timeout(self.timeout, check).await.unwrap_or(Err(Refusal::ClusterUnavailable))
    }

    fn digest(&self, request: &Request) -> Digest {
        let mut context = hmac::Context::with_key(&self.key);
        context.update(&request.authorization);
        // A header value contains no line break, so the input is unambiguous.
        context.update(b"\n");
        context.update(request.physical_tenant.as_deref().unwrap_or_default().as_bytes());
        let mut digest = Digest::default();
        digest.copy_from_slice(context.sign().as_ref());
        digest
    }

    fn enqueue(
        self: &Arc<Self>,
        state: &mut State,
        digest: Digest,
        request: &Arc<Request>,
    ) -> watch::Receiver<Option<Decision>> {
        let (sender, receiver) = watch::channel(None);
        state.pending.insert(digest, Pending { decision: sender, queued_at: self.clock.now() });
        let user = Credentials::parse(&request.authorization).map(|basic| basic.user);
        let job = (digest, Arc::clone(request));
        let lane = if state.accepted.get(&digest).is_some() { Lane::Recheck } else { Lane::First };
        let checks = state.checks(request.physical_tenant.as_ref(), lane);
        let evicted = checks.queue.push(request.peer, &user.unwrap_or_default(), job);
        if checks.workers < RUNNING_MAX {
            checks.workers += 1;
            self.runtime.spawn(Arc::clone(self).work(request.physical_tenant.clone(), lane));
        }
        if let Some((evicted, _)) = evicted {
            state.pending.remove(&evicted);
        }
        receiver
    }

    /// Runs checks until the queue is empty.
    async fn work(self: Arc<Self>, physical_tenant: Option<Arc<str>>, lane: Lane) {
        while let Some((digest, request)) = self.next_check(physical_tenant.as_ref(), lane) {
            let started = self.clock.now();
            let result = self.check(&request).await;
            let wall = clock::wall();
            let ttl = match result.as_ref().map(|accepted| accepted.identity.expires) {
                Ok(None) => self.ttl,
                Ok(Some(expires)) if wall < expires => self.ttl.min(expires - wall),
                Ok(Some(_)) | Err(_) => self.ttl.min(BRIEF_TTL),
            };
            let mut state = self.state.lock();
            let last = state.accepted.remove(&digest);
            let has_no_verdict = result.as_ref().is_err_and(Refusal::is_no_verdict);
            let kept = last.filter(|_| has_no_verdict).and_then(|last| self.kept(&last));
            let decision =
                kept.unwrap_or(Decision { result, stale_at: started + ttl, is_kept: false });
            match decision.result {
                Ok(_) => state.accepted.insert(digest, decision.clone()),
                Err(_) => state.refused.insert(digest, decision.clone()),
            };
            if let Some(pending) = state.pending.remove(&digest) {
                pending.decision.send_replace(Some(decision));
            }
        }
    }

    /// Skips first checks that no call waits for any more. `None` retires the worker.
    fn next_check(
        &self,
        physical_tenant: Option<&Arc<str>>,
        lane: Lane,
    ) -> Option<(Digest, Arc<Request>)> {
        let mut state = self.state.lock();
        while let Some((digest, request)) = state.checks(physical_tenant, lane).queue.pop() {
            let is_awaited = state.pending.get(&digest).is_some_and(|it| !it.decision.is_closed());
            if is_awaited || matches!(lane, Lane::Recheck) {
                return Some((digest, request));
            }
            state.pending.remove(&digest);
        }
        state.checks(physical_tenant, lane).workers -= 1;
        None
    }

    /// The cluster's settings. They are cached, and checked with the credentials of whichever
    /// accepted `request` finds them stale.
    async fn settings(&self, request: &Request) -> Settings {
        if self.embedded {
            return Settings::EMBEDDED;
        }
        let now = self.clock.now();
        if let Some((settings, stale_at)) = self.cached_settings(request)
            && now < stale_at
        {
            return settings;
        }
        let physical_tenant = request.physical_tenant.as_deref();
        let revealed = Revealed::fetch(&self.api, &request.header(), physical_tenant).await;
        // Read again, because another check may have detected them meanwhile.
        let (known, _) = self.cached_settings(request).unwrap_or_default();
        let settings = known.updated(revealed, physical_tenant);
        // Nobody is refused for unknown groups, so a search that hangs must not delay every check.
        let was_slow = self.clock.now() > now + BRIEF_TTL;
        let asks_soon = settings.is_incomplete && (settings.tenant_checks.is_none() || !was_slow);
        let ttl = if asks_soon { self.ttl.min(BRIEF_TTL) } else { self.ttl };
        self.state.lock().settings.insert(request.physical_tenant.clone(), (settings, now + ttl));
        settings
    }

    fn cached_settings(&self, request: &Request) -> Option<(Settings, Millis)> {
        self.state.lock().settings.get(&request.physical_tenant).copied()
    }

    async fn check(&self, request: &Request) -> Result<Accepted, Refusal> {
        let physical_tenant = request.physical_tenant.as_deref();
        let (user, current_user) =
            self.api.current_user(&request.header(), physical_tenant).await?;
        let Settings { mut tenant_checks, mut groups, is_incomplete } =
            self.settings(request).await;
        let mut tenants = user.tenants();
        if is_incomplete {
            // Even a cluster without multi-tenancy lists tenants, which nobody may use then.
            let has_others = tenants.iter().any(|tenant| tenant != DEFAULT_TENANT);
            if has_others && tenant_checks.is_none() && !self.multi_tenancy {
                return Err(Refusal::ClusterUnavailable);
            }
            // With these values, the caller gets only the tenants and groups that were listed.
            tenant_checks.get_or_insert(TenantChecks::Off);
            groups.get_or_insert(GroupSource::Token);
        }
        // The cluster has just verified this token, so its claims can be trusted.
        let claims = bearer_token(&request.authorization).map(Claims::verified_elsewhere);
        let claims = claims.transpose()?;
        let expiry = claims.as_ref().map(Claims::expiry).transpose()?.flatten();
        let expires = expiry.map(|at| at + self.skew);
        let subject = match request.is_verified {
            true => Subject::default(),
            false => user.subject(claims.as_ref(), &self.principal, groups)?,
        };
        // Without multi-tenancy, the cluster need not assign the default tenant to anyone.
        if tenants.is_empty() && !self.multi_tenancy {
            tenants.push(DEFAULT_TENANT.to_owned());
        }
        let subject = subject.into();
        let tenants = Some(tenants.into());
        let identity = Identity { subject, tenants, expires };
        Ok(Accepted { identity, current_user, groups: user.groups.map(Arc::from), tenant_checks })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use harness::{eventually, soon};

    use super::*;

    fn header(login: &str) -> String {
        format!("Basic {}", STANDARD.encode(login))
    }

    /// An API that accepts `admin:right`, and never responds to other credentials. It counts those.
    fn serve(listener: &TcpListener, stalled: &AtomicUsize) {
        let mut open = Vec::new();
        for mut stream in listener.incoming().map(Result::unwrap) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: String = lines.take_while(|line| !line.is_empty()).collect();
            let (status, body) = if head.contains(&header("admin:right")) {
                (200, r#"{"username":"admin"}"#)
            } else if head.contains("Basic ") {
                stalled.fetch_add(1, Ordering::Relaxed);
                open.push(stream);
                continue;
            } else {
                (401, "")
            };
            let head = format!(
                "HTTP/1.1 {status} \r\nconnection: close\r\ncontent-length: {}",
                body.len()
            );
            write!(stream, "{head}\r\n\r\n{body}").unwrap();
        }
    }

    #[tokio::test]
    async fn an_expired_token_is_dropped_without_another_call() {
        let api = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut config = Config::defaults();
        config.rest.reads_from = vec![format!("http://{}", api.local_addr().unwrap()).into()];
        let cluster = Cluster::start(&config, &ReadsApi::choose(&config, None)).unwrap();
        let password = [0; 32];
        let lasting = [1; 32];
        let brief = [2; 32];
        for (digest, lifetime) in [(password, None), (lasting, Some(3_600_000)), (brief, Some(1))] {
            let expires = lifetime.map(|millis| clock::wall() + Millis(millis));
            let subject = Subject::user("demo").into();
            let identity = Identity { subject, tenants: None, expires };
            let result = Ok(Accepted {
                identity,
                current_user: Bytes::new(),
                groups: None,
                tenant_checks: None,
            });
            let decision = Decision { result, stale_at: Millis(0), is_kept: false };
            cluster.state.lock().accepted.insert(digest, decision);
        }
        let is_cached = |digest: Digest| cluster.state.lock().accepted.peek(&digest).is_some();
        eventually("it is dropped", || !is_cached(brief)).await;
        assert!(is_cached(password) && is_cached(lasting));
    }

    #[tokio::test]
    async fn a_connection_keeps_the_digest_of_a_token_but_no_password() {
        let config = Config::defaults();
        let api =
            ReadsApi::Embedded(harness::mock::serve(|_| harness::mock::Response::new(401)).into());
        let cluster = Cluster::start(&config, &api).unwrap();
        for (value, is_kept) in [(header("ann:secret"), false), ("Bearer a.b.c".to_owned(), true)] {
            let authorization = value.as_bytes().into();
            let request =
                Request { authorization, is_verified: false, peer: None, physical_tenant: None };
            let request = Arc::new(request);
            let last = LastToken::default();
            soon(cluster.decide(&request, Some(&last))).await;
            let kept = last.digest(value.as_bytes(), Digest::default);
            assert_eq!(kept == cluster.digest(&request), is_kept, "{value}");
        }
    }

    #[tokio::test]
    async fn slow_checks_of_wrong_passwords_do_not_delay_an_accepted_caller() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut config = Config::defaults();
        let api = ReadsApi::Embedded(format!("http://{}", listener.local_addr().unwrap()).into());
        config.authentication.timeout = Duration::from_secs(3600);
        let stalled = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&stalled);
        std::thread::spawn(move || serve(&listener, &counter));
        let cluster = Cluster::start(&config, &api).unwrap();
        let log_in = |login: &str| {
            let authorization = header(login).into_bytes().into();
            let request =
                Request { authorization, is_verified: false, peer: None, physical_tenant: None };
            let cluster = Arc::clone(&cluster);
            let request = Arc::new(request);
            tokio::spawn(async move { cluster.decide(&request, None).await.result.map(drop) })
        };
        assert_eq!(soon(log_in("admin:right")).await.unwrap(), Ok(()));
        for attempt in 0..2 * RUNNING_MAX {
            log_in(&format!("ann:wrong-{attempt}"));
        }
        eventually("all workers are busy", || stalled.load(Ordering::Relaxed) == RUNNING_MAX).await;
        assert_eq!(soon(log_in("admin:right")).await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn credentials_that_a_flood_evicted_or_that_nobody_awaited_can_be_checked_later() {
        let mut config = Config::defaults();
        let api =
            ReadsApi::Embedded(harness::mock::serve(|_| harness::mock::Response::new(401)).into());
        config.authentication.timeout = Duration::from_secs(3600);
        let cluster = Cluster::start(&config, &api).unwrap();
        let request = |attempt: usize| {
            let authorization = header(&format!("ann:{attempt}")).into_bytes().into();
            Arc::new(Request {
                authorization,
                is_verified: false,
                peer: None,
                physical_tenant: None,
            })
        };
        {
            let mut state = cluster.state.lock();
            for request in (0..=QUEUED_MAX).map(request) {
                cluster.enqueue(&mut state, cluster.digest(&request), &request);
            }
        }
        let is_idle = || cluster.state.lock().lanes.values().all(|lane| lane.workers == 0);
        eventually("the queue is empty", is_idle).await;
        assert!(cluster.state.lock().refused.is_empty(), "the cluster was not asked");
        for request in [0, QUEUED_MAX].map(request) {
            let decision = soon(cluster.decide(&request, None)).await;
            assert_eq!(decision.result.err(), Some(Refusal::Rejected));
        }
    }
}
