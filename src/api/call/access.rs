//! Gathers the facts of a call for the access rules, and records what they decide. Every frontend
//! asks through [`Asker::check`].

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

use super::account;
use super::caller::{Caller, is_blank};
use super::kind::CallKind;
use super::large::offload_if_large;
use beegate_access::{Decision, Doubt, Names, Refusal, Request, RuleSet, deployed_ids};
use beegate_actors::gateway::{Cause, Gateway};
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

pub(crate) const NO_PROCESS_ID: Doubt = Doubt(
    "The rules need the process id, which this call does not have. Create the instance with \
     processDefinitionId, or bpmnProcessId in gRPC, and no key.",
);
pub(crate) const NO_RESOURCE_ID: Doubt = Doubt(
    "The rules need the resource's id, which a deletion does not have. Send it as a caller that a \
     rule without `names` allows.",
);
const NO_CALLER: Doubt = Doubt(
    "The rules need to know who calls. Send credentials with a name in an Authorization header, \
     instead of a browser's session.",
);
const NO_GROUPS: Doubt = Doubt(
    "The rules need the caller's groups, which are not known. Send a token or password whose \
     groups the identity provider or the cluster lists.",
);
const NO_TENANTS: Doubt = Doubt(
    "The rules need the call's tenants, which are not known. Send a call that names its tenant, \
     with credentials in an Authorization header.",
);

/// What a call asks for.
#[derive(Clone, Debug)]
pub(crate) struct Asked<'a> {
    pub(crate) operation: AccessOperation,
    pub(crate) names: Names<'a>,
    /// The tenants that it names, without their physical tenant. If none, the caller's count.
    pub(crate) tenants: Names<'a>,
    pub(crate) bytes: Result<u64, Doubt>,
}

impl Asked<'_> {
    /// A call that names nothing.
    pub(crate) fn plain(operation: AccessOperation, bytes: Result<u64, Doubt>) -> Self {
        Self { operation, names: Ok(Vec::new()), tenants: Ok(Vec::new()), bytes }
    }
}

/// Who asks, and in which physical tenant.
#[derive(Clone, Copy)]
pub(crate) struct Asker<'a> {
    /// The gateway of the physical tenant for which the caller was authenticated.
    pub(crate) gateway: &'a Gateway,
    /// `None` if only the cluster knows it.
    pub(crate) caller: Option<&'a Caller>,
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

impl<'a> Asker<'a> {
    pub(crate) fn new(gateway: &'a Gateway, caller: &'a Caller) -> Self {
        Self { gateway, caller: Some(caller), physical_tenant: gateway.physical_tenant() }
    }

    /// Applies the rules, and records a refusal.
    ///
    /// # Errors
    /// [`GatewayError::AccessDenied`].
    pub(crate) fn check(self, asked: Asked<'_>) -> Result<(), GatewayError> {
        self.denial(asked).map_or(Ok(()), |denial| Err(denial.record(self.gateway)))
    }

    /// Applies the rules, and records only their reports.
    pub(crate) fn denial(self, asked: Asked<'_>) -> Option<Denial> {
        let rules = self.gateway.access().rules();
        let request = self.request(asked, &rules);
        let Decision { reported_by, refusal } = rules.decide(&request, wall());
        for rule in reported_by {
            report(self.gateway, &rules, rule, &request);
        }
        let refusal = refusal?;
        Some(Denial { rules: Arc::clone(&rules), refusal, call: described(&request) })
    }

    /// Like [`Self::denial`], for a command that was `bytes` long in its request.
    ///
    /// # Errors
    /// The command is unreadable, or the gateway stops.
    pub(crate) async fn denial_of_command(
        self,
        command: &Command,
        bytes: usize,
    ) -> Result<Option<Denial>, GatewayError> {
        let unreadable = |error| GatewayError::Internal(format!("unreadable command: {error}"));
        if is_exempt(command).map_err(unreadable)? {
            return Ok(None);
        }
        let mut asked = of_command(command, bytes).map_err(unreadable)?;
        if command.kind == CommandKind::Deploy && self.gateway.access().rules().needs_deployed_ids()
        {
            let record = command.value.clone();
            let read = move || ids_in_deployment(&record).map_err(unreadable);
            asked.names = offload_if_large(command.value.len(), read).await?;
        }
        Ok(self.denial(asked))
    }

    fn request(self, asked: Asked<'a>, rules: &RuleSet) -> Request<'a> {
        let Asked { operation, names, tenants, bytes } = asked;
        let name = self.caller.and_then(Caller::name);
        let groups = self.caller.filter(|_| rules.has_groups()).and_then(Caller::groups);
        Request {
            operation,
            caller: name.map(|name| vec![Cow::Borrowed(&**name)]).ok_or(NO_CALLER),
            groups: groups.map(|groups| groups.iter().map(Cow::from).collect()).ok_or(NO_GROUPS),
            names,
            tenants: tenants.and_then(|named| self.tenants(named)),
            bytes,
        }
    }

    /// The named tenants, or else the caller's, as rules write them.
    fn tenants(self, mut tenants: Vec<Cow<'a, str>>) -> Names<'a> {
        if tenants.is_empty() {
            let caller =
                self.caller.filter(|_| self.physical_tenant == &**self.gateway.physical_tenant());
            tenants = caller.and_then(Caller::usable_tenants).ok_or(NO_TENANTS)?;
        }
        for tenant in &mut tenants {
            if is_blank(tenant) {
                *tenant = DEFAULT_TENANT.into();
            }
            if self.physical_tenant != DEFAULT_PHYSICAL_TENANT {
                *tenant = format!("{}/{tenant}", self.physical_tenant).into();
            }
        }
        Ok(tenants)
    }
}

/// Whether the rules let a caller take jobs of this type and tenant now. It records nothing.
pub(crate) fn may_work(gateway: &Gateway, caller: &Caller, job_type: &str, tenant: &str) -> bool {
    let rules = gateway.access().rules();
    let asked = Asked {
        operation: AccessOperation::Work,
        names: Ok(vec![job_type.into()]),
        tenants: Ok(vec![tenant.into()]),
        bytes: Ok(0),
    };
    let request = Asker::new(gateway, caller).request(asked, &rules);
    rules.decide(&request, wall()).refusal.is_none()
}

/// Over REST, one command changes a job's timeout, its retries and its priority.
fn is_exempt(command: &Command) -> Result<bool, DecodeError> {
    if command.kind != CommandKind::UpdateJob {
        return Ok(CallKind::Command(command.kind).is_exempt());
    }
    Ok(JobRecord::from_bytes(&command.value)?.changed_attributes == ["timeout"])
}

fn of_command(command: &Command, bytes: usize) -> Result<Asked<'_>, DecodeError> {
    let text = |name| account::text(Reader::new(&command.value), name);
    let mut asked = Asked::plain(AccessOperation::of(command.kind), Ok(bytes as u64));
    let value_type = command.kind.value_type();
    asked.names = match value_type {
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
    if command.kind.names_tenant() || value_type == ValueType::Tenant {
        let tenant = text("tenantId")?;
        // A global cluster variable has no tenant.
        if !tenant.is_empty() || value_type != ValueType::ClusterVariable {
            asked.tenants = Ok(vec![tenant.into()]);
        }
    }
    Ok(asked)
}

fn ids_in_deployment(record: &Bytes) -> Result<Names<'static>, DecodeError> {
    let mut names = Vec::new();
    for file in DeploymentRecord::from_bytes(record)?.resources {
        match deployed_ids(&file.resource_name, &file.resource.0) {
            Ok(ids) => names.extend(ids.into_iter().map(Cow::Owned)),
            Err(doubt) => return Ok(Err(doubt)),
        }
    }
    Ok(Ok(names))
}

impl Denial {
    /// Whether a call whose facts are all known might pass.
    pub(crate) fn has_doubt(&self) -> bool {
        self.refusal.has_doubt
    }

    /// Counts, logs and audits it, and returns the caller's error.
    #[cold]
    pub(crate) fn record(self, gateway: &Gateway) -> GatewayError {
        let Self { rules, refusal: Refusal { rule, message, .. }, call } = self;
        // A request may be checked more than once, as when it goes to every partition.
        let mut is_new = true;
        note(|note| {
            is_new = note.refused_by.replace(rule).is_none();
            note.blame = Blame::Counted;
        });
        if is_new {
            rules.count(rule);
            let detail = format_args!("{call}. {message}");
            gateway.failures().record(
                Cause::AccessRefused,
                &rule.to_string(),
                &detail,
                gateway.now(),
            );
            event!(Warn as Significance::Ignored, "access_refused", rule, call = escaped(call));
        }
        GatewayError::AccessDenied(message)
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
        gateway.failures().record(Cause::AccessReported, &rule.to_string(), &call, gateway.now());
        event!(Warn as Significance::Ignored, "access_reported", rule, call = escaped(call));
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
