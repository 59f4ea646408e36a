//! Gathers the facts of a call for the access rules, and records what they decide. Every frontend
//! asks through [`Requester::check`].

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

use super::account;
use super::caller::{Caller, is_blank};
use super::kind::CallKind;
use super::large::offload_if_large;
use super::lookups::LookupQuota;
use super::lookups::definitions::{Lookup, NO_RESPONSE, Need};
use super::lookups::sessions::NO_GROUPS;
use beegate_access::{
    Decision, Definition, Names, Refusal, Request, RuleSet, SessionUser, UnknownFact, deployed_ids,
};
use beegate_actors::gateway::{Cause, Gateway, SessionHandle};
use beegate_error::GatewayError;
use beegate_model::text::shortened;
use beegate_model::{
    AccessOperation, Command, CommandKind, DEFAULT_PHYSICAL_TENANT, DEFAULT_TENANT, Significance,
    ValueType, event,
};
use beegate_request_log::{Blame, note};
use beegate_runtime::clock::wall;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{DeploymentRecord, JobRecord, Record as _};

pub(crate) const NO_PROCESS_ID: UnknownFact = UnknownFact(
    "The rules need the process id, which this call does not have. Create the instance with \
     processDefinitionId, or bpmnProcessId in gRPC, and no key.",
);
pub(crate) const NO_RESOURCE_ID: UnknownFact = UnknownFact(
    "The rules need the resource's id, which is known only for a process that the cluster's REST \
     API shows this caller. Send the deletion as a caller that a rule without `names` allows.",
);
const NO_CALLER: UnknownFact = UnknownFact(
    "The rules need to know who calls, but the gateway has no name for this caller. Send \
     credentials with a name in an Authorization header.",
);
const NO_TENANTS: UnknownFact = UnknownFact(
    "The rules need the call's tenants, which are not known. Send a call that names its tenant, \
     with credentials in an Authorization header.",
);

/// What a call asks for.
#[derive(Clone, Debug)]
pub(crate) struct AccessRequest<'a> {
    pub(crate) operation: AccessOperation,
    pub(crate) names: Names<'a>,
    /// The tenants that it names, without their physical tenant. If none, the caller's count.
    pub(crate) tenants: Names<'a>,
    pub(crate) bytes: Result<u64, UnknownFact>,
    /// The key that it has in place of a name, if that may be a process definition's.
    pub(crate) definition: Option<i64>,
}

impl AccessRequest<'_> {
    /// A call that names nothing.
    pub(crate) fn plain(operation: AccessOperation, bytes: Result<u64, UnknownFact>) -> Self {
        Self { operation, names: Ok(Vec::new()), tenants: Ok(Vec::new()), bytes, definition: None }
    }
}

/// Who asks, and in which physical tenant.
#[derive(Clone, Copy)]
pub(crate) struct Requester<'a> {
    /// The gateway of the physical tenant for which the caller was authenticated.
    pub(crate) gateway: &'a Gateway,
    /// `None` if only the cluster knows it.
    pub(crate) caller: Option<&'a Caller>,
    /// The user of a browser's session, in place of `caller`, or why it is not known.
    pub(crate) session: Option<Result<&'a SessionUser, UnknownFact>>,
    /// The physical tenant that the call goes to.
    pub(crate) physical_tenant: &'a str,
}

/// A refusal that has not been recorded yet.
pub(crate) struct Denial {
    rules: Arc<RuleSet>,
    refusal: Refusal,
    /// Who has asked for what.
    call: String,
}

impl<'a> Requester<'a> {
    pub(crate) fn new(gateway: &'a Gateway, caller: &'a Caller) -> Self {
        let physical_tenant = gateway.physical_tenant();
        Self { gateway, caller: Some(caller), session: None, physical_tenant }
    }

    /// Applies the rules, and records a refusal.
    ///
    /// # Errors
    /// [`GatewayError::AccessDenied`].
    pub(crate) fn check(self, requested: AccessRequest<'_>) -> Result<(), GatewayError> {
        self.denial(requested).map_or(Ok(()), |denial| Err(denial.record(self.gateway)))
    }

    /// Applies the rules, and records only their reports.
    pub(crate) fn denial(self, requested: AccessRequest<'_>) -> Option<Denial> {
        let rules = self.gateway.access().rules();
        let request = self.request(requested, &rules);
        let Decision { reported_by, refusal, .. } = rules.decide(&request, wall());
        for rule in reported_by {
            report(self.gateway, &rules, rule, &request);
        }
        let refusal = refusal?;
        Some(Denial { rules: Arc::clone(&rules), refusal, call: described(&request) })
    }

    /// What the rules say about a call, as far as it is known. It records nothing.
    pub(crate) fn preview(self, requested: &AccessRequest<'_>) -> Decision {
        let rules = self.gateway.access().rules();
        rules.decide(&self.request(requested.clone(), &rules), wall())
    }

    /// Replaces a definition's key by its process id, if that may spare the call a refusal or a
    /// report.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub(crate) async fn name_definition(
        self,
        requested: &mut AccessRequest<'_>,
        lookup: Lookup<'_>,
        quota: &mut LookupQuota<'_>,
    ) -> Result<(), GatewayError> {
        let Some(key) = requested.definition else { return Ok(()) };
        let Decision { reported_by, refusal, lacks_names, .. } = self.preview(requested);
        if !lacks_names || (refusal.is_none() && reported_by.is_empty()) {
            return Ok(());
        }
        // An API without authentication would show the definitions of every tenant.
        let tenants = requested.tenants.clone().and_then(|named| self.tenants(named));
        let is_in_reach = |it: &Definition| {
            let tenant = self.written(it.tenant.as_str().into());
            tenants.as_ref().ok().is_none_or(|tenants| tenants.contains(&tenant))
        };
        let is_deletion = requested.operation == AccessOperation::Deploy;
        let need = match refusal {
            None => Need::Report,
            Some(_) if is_deletion => Need::Deletion,
            Some(_) => Need::Creation,
        };
        requested.names = match lookup.definition(key, is_in_reach, need, quota).await? {
            Ok(found) => Ok(vec![found.process_id.clone().into()]),
            // The key need not be a process's.
            Err(unknown) if is_deletion && unknown != NO_RESPONSE => Err(NO_RESOURCE_ID),
            Err(unknown) => Err(unknown),
        };
        Ok(())
    }

    /// Like [`Self::denial`], for a command that was `bytes` long in its request. One that `has_key`
    /// pays its quota later even if it is denied, when its earlier attempt is searched.
    ///
    /// # Errors
    /// The command is unreadable, its lookup is over a quota, or the gateway stops.
    pub(crate) async fn denial_of_command(
        self,
        command: &Command,
        bytes: usize,
        has_key: bool,
        lookup: Lookup<'_>,
        session: &SessionHandle,
    ) -> Result<Option<Denial>, GatewayError> {
        let unreadable = |error| GatewayError::Internal(format!("unreadable command: {error}"));
        if is_exempt(command).map_err(unreadable)? {
            return Ok(None);
        }
        let mut requested = of_command(command, bytes).map_err(unreadable)?;
        if command.kind == CommandKind::Deploy && self.gateway.access().rules().needs_deployed_ids()
        {
            let record = command.value.clone();
            let read = move || ids_in_deployment(&record).map_err(unreadable);
            requested.names = offload_if_large(command.value.len(), read).await?;
        }
        let mut quota = LookupQuota::new(session);
        self.name_definition(&mut requested, lookup, &mut quota).await?;
        let denial = self.denial(requested);
        if denial.is_none() || has_key {
            quota.refund();
        }
        Ok(denial)
    }

    fn request(self, requested: AccessRequest<'a>, rules: &RuleSet) -> Request<'a> {
        let AccessRequest { operation, names, tenants, bytes, definition } = requested;
        let (name, groups) = match (self.caller, self.session) {
            (Some(caller), _) => {
                let groups = rules.has_groups().then(|| caller.groups()).flatten();
                (caller.name().ok_or(NO_CALLER), groups.ok_or(NO_GROUPS))
            }
            (None, Some(Ok(user))) => (Ok(&user.name), user.groups.as_deref().map_err(|it| *it)),
            (None, Some(Err(unknown))) => (Err(unknown), Err(unknown)),
            (None, None) => (Err(NO_CALLER), Err(NO_GROUPS)),
        };
        Request {
            operation,
            caller: name.map(|name| vec![Cow::Borrowed(&**name)]),
            groups: groups.map(|groups| groups.iter().map(Cow::from).collect()),
            names,
            tenants: tenants.and_then(|named| self.tenants(named)),
            bytes,
            has_secret_names: definition.is_some(),
        }
    }

    /// The named tenants, or else the caller's, as rules write them.
    fn tenants(self, mut tenants: Vec<Cow<'a, str>>) -> Names<'a> {
        if tenants.is_empty() {
            let caller =
                self.caller.filter(|_| self.physical_tenant == &**self.gateway.physical_tenant());
            let user = self.session.transpose()?;
            let of_session = || Some(user?.tenants.as_ref()?.iter().map(Cow::from).collect());
            tenants =
                caller.and_then(Caller::usable_tenants).or_else(of_session).ok_or(NO_TENANTS)?;
        }
        Ok(tenants.into_iter().map(|tenant| self.written(tenant)).collect())
    }

    fn written<'t>(self, tenant: Cow<'t, str>) -> Cow<'t, str> {
        let tenant = if is_blank(&tenant) { DEFAULT_TENANT.into() } else { tenant };
        match self.physical_tenant {
            DEFAULT_PHYSICAL_TENANT => tenant,
            physical_tenant => format!("{physical_tenant}/{tenant}").into(),
        }
    }
}

/// Whether the rules let a caller take jobs of this type and tenant now. It records nothing.
pub(crate) fn may_work(gateway: &Gateway, caller: &Caller, job_type: &str, tenant: &str) -> bool {
    let requested = AccessRequest {
        names: Ok(vec![job_type.into()]),
        tenants: Ok(vec![tenant.into()]),
        ..AccessRequest::plain(AccessOperation::Work, Ok(0))
    };
    Requester::new(gateway, caller).preview(&requested).refusal.is_none()
}

/// Over REST, one command changes a job's timeout, its retries and its priority.
fn is_exempt(command: &Command) -> Result<bool, DecodeError> {
    if command.kind != CommandKind::UpdateJob {
        return Ok(CallKind::Command(command.kind).is_exempt());
    }
    Ok(JobRecord::from_bytes(&command.value)?.changed_attributes == ["timeout"])
}

fn of_command(command: &Command, bytes: usize) -> Result<AccessRequest<'_>, DecodeError> {
    let text = |name| account::text(Reader::new(&command.value), name);
    let mut requested = AccessRequest::plain(AccessOperation::of(command.kind), Ok(bytes as u64));
    let value_type = command.kind.value_type();
    requested.names = match value_type {
        // With an id, brokers ignore the key.
        ValueType::ProcessInstanceCreation => match text("bpmnProcessId")? {
            "" => Err(NO_PROCESS_ID),
            id => Ok(vec![id.into()]),
        },
        ValueType::Message | ValueType::MessageCorrelation => Ok(vec![text("name")?.into()]),
        ValueType::Signal => Ok(vec![text("signalName")?.into()]),
        ValueType::ConditionalEvaluation => Err(NO_PROCESS_ID),
        // A deployment's files are read only if a rule needs their ids.
        ValueType::Deployment | ValueType::ResourceDeletion => Err(NO_RESOURCE_ID),
        _ => Ok(Vec::new()),
    };
    let key = match value_type {
        ValueType::ProcessInstanceCreation if requested.names.is_err() => {
            Some("processDefinitionKey")
        }
        ValueType::ResourceDeletion => Some("resourceKey"),
        _ => None,
    };
    if let Some(name) = key
        && let Some(mut key) = Reader::new(&command.value).property(name)?
    {
        requested.definition = Some(key.int()?).filter(|key| *key >= 0);
    }
    if command.kind.names_tenant() || value_type == ValueType::Tenant {
        let tenant = text("tenantId")?;
        // A global cluster variable has no tenant.
        if !tenant.is_empty() || value_type != ValueType::ClusterVariable {
            requested.tenants = Ok(vec![tenant.into()]);
        }
    }
    Ok(requested)
}

fn ids_in_deployment(record: &Bytes) -> Result<Names<'static>, DecodeError> {
    let mut names = Vec::new();
    for file in DeploymentRecord::from_bytes(record)?.resources {
        match deployed_ids(&file.resource_name, &file.resource.0) {
            Ok(ids) => names.extend(ids.into_iter().map(Cow::Owned)),
            Err(unknown) => return Ok(Err(unknown)),
        }
    }
    Ok(Ok(names))
}

impl Denial {
    /// Whether a call whose facts are all known might pass.
    pub(crate) fn lacks_fact(&self) -> bool {
        self.refusal.lacks_fact
    }

    /// Counts, logs and audits it, and returns the caller's error.
    #[cold]
    pub(crate) fn record(&self, gateway: &Gateway) -> GatewayError {
        let rule = self.refusal.rule;
        // A request may be checked more than once, as when it goes to every partition.
        let mut is_new = true;
        note(|note| {
            is_new = note.refused_by.replace(rule).is_none();
            note.blame = Blame::Counted;
        });
        if is_new {
            self.rules.count(rule);
            self.show(gateway);
        }
        self.error()
    }

    /// Shows it in `doctor` and in the log, without counting it.
    pub(super) fn show(&self, gateway: &Gateway) {
        let Self { rules, refusal: Refusal { rule, explanation, .. }, call } = self;
        // Without the rule's number, which a reload may change.
        let detail = format_args!("{call}. The rule {explanation}");
        gateway.failures().record(Cause::AccessRefused, rules.id(*rule), &detail, gateway.now());
        if rules.is_news(*rule, call, gateway.now()) {
            event!(Warn as Significance::Ignored, "access_refused", rule, call = escaped(call));
        }
    }

    pub(super) fn error(&self) -> GatewayError {
        GatewayError::AccessDenied(self.refusal.message())
    }
}

#[cold]
fn report(gateway: &Gateway, rules: &RuleSet, rule: usize, request: &Request<'_>) {
    let mut is_new = true;
    note(|note| {
        is_new = !note.reported_by.contains(&rule);
        note.reported_by.extend(is_new.then_some(rule));
    });
    if is_new {
        rules.count(rule);
        let call = described(request);
        gateway.failures().record(Cause::AccessReported, rules.id(rule), &call, gateway.now());
        if rules.is_news(rule, &call, gateway.now()) {
            event!(Warn as Significance::Ignored, "access_reported", rule, call = escaped(call));
        }
    }
}

/// Such as `start of order by billing`.
fn described(request: &Request<'_>) -> String {
    let mut text = request.operation.name().to_owned();
    for (preposition, names) in [("of", &request.names), ("by", &request.caller)] {
        if let Ok(names @ [_, ..]) = names.as_deref() {
            text += &format!(" {preposition} {}", shortened(&names.join(", ")));
        }
    }
    text
}
