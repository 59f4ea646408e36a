//! Who a call is made for: the tenants it may name, and what its commands carry as authorization
//! (gateway-behaviour §6, rest-v2 §4, command-api §2.4, §2.6).

use std::sync::Arc;

use beegate_auth::Identity;
use beegate_config::MultiTenancy;
use beegate_error::GatewayError;
use beegate_model::{ANY_TENANT, Authorization, DEFAULT_TENANT, Frontend, Millis, Subject};
use beegate_request_log as request_log;
use beegate_wire::record::AuthInfo;

/// Longest tenant identifier, in characters.
const TENANT_LENGTH_MAX: usize = 31;

/// The identity behind a call.
#[derive(Clone, Debug)]
pub struct Caller {
    frontend: Frontend,
    multi_tenancy: bool,
    name: Option<Arc<str>>,
    /// Nobody was asked for them where there is no authentication.
    tenants: Option<Arc<[String]>>,
    /// Whether it may use all there are.
    any_tenant: bool,
    authorization: Authorization,
    expires: Option<Millis>,
}

/// Why a call may not name a tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Disabled,
    Missing,
    TooLong,
    Illegal,
    NobodyAsked,
    NotGranted,
}

impl Fault {
    fn text(self) -> &'static str {
        match self {
            Self::Disabled => "multi-tenancy is disabled",
            Self::Missing => "no tenant identifier was provided",
            Self::TooLong => "tenant identifier is longer than 31 characters",
            Self::Illegal => "tenant identifier contains illegal characters",
            Self::NobodyAsked => "tenant could not be retrieved from the request context",
            Self::NotGranted => "tenant is not authorized to perform this request",
        }
    }
}

impl Caller {
    /// Whoever calls where nobody is authenticated.
    #[must_use]
    pub fn unknown(frontend: Frontend, tenancy: &MultiTenancy) -> Self {
        match tenancy.open {
            true => Self::developer(frontend),
            false => Self::anonymous(frontend, tenancy.enabled),
        }
    }

    /// A caller nobody authenticated.
    #[must_use]
    pub fn anonymous(frontend: Frontend, multi_tenancy: bool) -> Self {
        let subject = Subject::anonymous().into();
        let nobody = Identity { name: None, subject, tenants: None, expires: None };
        Self::new(frontend, multi_tenancy, nobody)
    }

    /// A caller who proved to be this one. Without multi-tenancy its tenants are ignored.
    #[must_use]
    pub fn new(frontend: Frontend, multi_tenancy: bool, identity: Identity) -> Self {
        let Identity { name, subject, tenants, expires } = identity;
        let authorization = match (multi_tenancy, &tenants) {
            (true, Some(tenants)) => AuthInfo::of(&subject, tenants),
            (true, None) if frontend == Frontend::Grpc => AuthInfo::of::<&str>(&subject, &[]),
            // Made once for all.
            _ if subject.anonymous => AuthInfo::anonymous(),
            _ => AuthInfo::of(&subject, &[DEFAULT_TENANT]),
        };
        Self { frontend, multi_tenancy, name, tenants, any_tenant: false, authorization, expires }
    }

    /// A caller nobody authenticated, in front of the embedded broker: all tenants are its own.
    #[must_use]
    fn developer(frontend: Frontend) -> Self {
        let authorization = AuthInfo::of(&Subject::anonymous(), &[ANY_TENANT]);
        Self { any_tenant: true, authorization, ..Self::anonymous(frontend, true) }
    }

    /// Its name, where it is known.
    #[must_use]
    pub fn name(&self) -> Option<&Arc<str>> {
        self.name.as_ref()
    }

    /// When what it showed ends to be good, on the wall clock.
    #[must_use]
    pub fn expires(&self) -> Option<Millis> {
        self.expires
    }

    /// What its commands carry.
    #[must_use]
    pub fn authorization(&self) -> Authorization {
        self.authorization.clone()
    }

    /// The tenants it may use.
    pub fn tenants(&self) -> impl Iterator<Item = &str> {
        let granted = self.tenants.as_deref().unwrap_or_default();
        let default = self.tenants.is_none().then_some(DEFAULT_TENANT);
        granted.iter().map(String::as_str).chain(default)
    }

    /// The same for who looks for itself what belongs to them; `None` where there are no others.
    #[must_use]
    pub fn restriction(&self) -> Option<String> {
        (self.multi_tenancy && !self.any_tenant)
            .then(|| self.tenants().collect::<Vec<_>>().join(","))
    }

    /// The tenant that a request is made for; `request` is its name in messages.
    ///
    /// # Errors
    /// [`GatewayError::InvalidArgument`] or [`GatewayError::TenantNotAuthorized`].
    pub fn tenant(
        &self,
        request: &str,
        given: impl Into<Option<String>>,
    ) -> Result<String, GatewayError> {
        let given = given.into();
        self.check(given.as_deref())
            .map_err(|fault| self.refusal(request, given.as_deref(), fault))?;
        Ok(match given {
            Some(tenant) if self.multi_tenancy => tenant,
            _ => DEFAULT_TENANT.to_owned(),
        })
    }

    /// The tenants that a request takes jobs from; they are sent as given. Over REST the JVM gateway
    /// looks at none; here only without multi-tenancy.
    ///
    /// # Errors
    /// As [`Caller::tenant`], for the first tenant that offends.
    pub fn job_tenants(
        &self,
        request: &str,
        given: Vec<String>,
    ) -> Result<Vec<String>, GatewayError> {
        match (self.frontend, self.multi_tenancy) {
            (Frontend::Rest, false) => return Ok(given),
            (Frontend::Grpc, false) if given.is_empty() => {
                return Ok(vec![DEFAULT_TENANT.to_owned()]);
            }
            (Frontend::Grpc, true) if given.is_empty() => {
                return Err(GatewayError::InvalidArgument(format!(
                    "Expected to handle gRPC request {request} with tenant identifiers '[]', but \
                     no tenant identifiers were provided."
                )));
            }
            // Brokers take an empty list for the default tenant, so it needs the right to that one.
            (Frontend::Rest, true) if given.is_empty() => {
                self.tenant(request, DEFAULT_TENANT.to_owned())?;
            }
            _ => {}
        }
        for tenant in &given {
            let tenant = Some(tenant.as_str());
            self.check(tenant).map_err(|fault| self.refusal(request, tenant, fault))?;
        }
        Ok(given)
    }

    /// What its polls for jobs carry. The JVM gateway tells brokers nothing of callers over REST,
    /// who so get jobs of the default tenant only; here that is so for callers nobody knows.
    #[must_use]
    pub fn job_authorization(&self) -> Authorization {
        let known = self.multi_tenancy && (self.tenants.is_some() || self.any_tenant);
        match self.frontend {
            Frontend::Rest if !known => self.default_tenant_authorization(),
            _ => self.authorization(),
        }
    }

    /// The same of polls whose tenants nobody checked.
    #[must_use]
    pub fn default_tenant_authorization(&self) -> Authorization {
        self.authorization().with_legacy(AuthInfo::unknown())
    }

    /// The checks, in the order their answers are recorded.
    fn check(&self, tenant: Option<&str>) -> Result<(), Fault> {
        let tenant = tenant.filter(|tenant| !is_blank(tenant));
        if !self.multi_tenancy {
            return match tenant {
                None | Some(DEFAULT_TENANT) => Ok(()),
                Some(_) => Err(Fault::Disabled),
            };
        }
        let tenant = tenant.ok_or(Fault::Missing)?;
        if tenant.chars().count() > TENANT_LENGTH_MAX {
            return Err(Fault::TooLong);
        }
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
        if tenant != DEFAULT_TENANT && !tenant.chars().all(legal) {
            return Err(Fault::Illegal);
        }
        if self.any_tenant {
            request_log::tenant(tenant);
            return Ok(());
        }
        // Over REST whom nobody asked has the default tenant, over gRPC none.
        if self.tenants.is_none() && self.frontend == Frontend::Grpc {
            return Err(Fault::NobodyAsked);
        }
        if !self.tenants().any(|one| one == tenant) {
            return Err(Fault::NotGranted);
        }
        request_log::tenant(tenant);
        Ok(())
    }

    /// The answer in the words of the frontend: clients parse them.
    fn refusal(&self, request: &str, tenant: Option<&str>, fault: Fault) -> GatewayError {
        let (handled, stops) = match self.frontend {
            Frontend::Grpc => ("gRPC request", fault == Fault::Missing),
            Frontend::Rest => {
                ("request", matches!(fault, Fault::Missing | Fault::TooLong | Fault::Illegal))
            }
        };
        let (tenant, why) = (tenant.unwrap_or("null"), fault.text());
        let stop = if stops { "." } else { "" };
        let text = format!(
            "Expected to handle {handled} {request} with tenant identifier '{tenant}', but {why}{stop}"
        );
        match fault {
            Fault::NotGranted => GatewayError::TenantNotAuthorized(text),
            _ => GatewayError::InvalidArgument(text),
        }
    }
}

/// Blank as Java's `String.isBlank`: nothing but white space.
#[must_use]
pub fn is_blank(text: &str) -> bool {
    text.chars().all(char::is_whitespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text<T: std::fmt::Debug>(result: Result<T, GatewayError>) -> String {
        result.expect_err("must be refused").to_string()
    }

    fn granted(frontend: Frontend, multi_tenancy: bool, tenants: &[&str]) -> Caller {
        let tenants = tenants.iter().map(|&one| one.to_owned()).collect();
        let subject = Subject::user("demo").into();
        let identity = Identity { name: None, subject, tenants: Some(tenants), expires: None };
        Caller::new(frontend, multi_tenancy, identity)
    }

    #[test]
    fn without_multi_tenancy_only_the_default_tenant_is_taken() {
        let caller = Caller::anonymous(Frontend::Grpc, false);
        assert_eq!(caller.tenant("DeployResource", " ".to_owned()).unwrap(), DEFAULT_TENANT);
        assert_eq!(
            text(caller.tenant("DeployResource", "foo".to_owned())),
            "Expected to handle gRPC request DeployResource with tenant identifier 'foo', but \
             multi-tenancy is disabled"
        );
        let jobs = |tenants: &[&str]| {
            let tenants = tenants.iter().map(|&one| one.to_owned()).collect();
            caller.job_tenants("ActivateJobs", tenants)
        };
        assert_eq!(jobs(&[]).unwrap(), [DEFAULT_TENANT]);
        assert_eq!(jobs(&[""]).unwrap(), [""]);
        assert!(jobs(&["<default>", "x"]).is_err());
    }

    #[test]
    fn the_checks_keep_their_order_and_each_frontend_its_words() {
        let table = [
            (" ", "no tenant identifier was provided.", "no tenant identifier was provided."),
            (&"!".repeat(32), "longer than 31 characters", "longer than 31 characters."),
            ("ä", "contains illegal characters", "contains illegal characters."),
            ("a", "could not be retrieved from the request context", "to perform this request"),
        ];
        for (tenant, grpc, rest) in table {
            for (frontend, end) in [(Frontend::Grpc, grpc), (Frontend::Rest, rest)] {
                let caller = Caller::anonymous(frontend, true);
                let text = text(caller.tenant("Publish Message", tenant.to_owned()));
                assert!(text.ends_with(end), "{text}");
            }
        }
        for frontend in [Frontend::Grpc, Frontend::Rest] {
            let caller = granted(frontend, true, &["a"]);
            assert_eq!(caller.tenant("PublishMessage", "a".to_owned()).unwrap(), "a");
            let error = caller.tenant("PublishMessage", "b".to_owned()).unwrap_err();
            assert!(matches!(error, GatewayError::TenantNotAuthorized(_)));
        }
        let anonymous = Caller::anonymous(Frontend::Grpc, true);
        assert!(text(anonymous.job_tenants("ActivateJobs", vec![])).contains("'[]'"));
    }

    #[test]
    fn an_empty_list_of_a_poll_over_rest_needs_the_default_tenant() {
        let jobs = |caller: Caller| caller.job_tenants("Activate Jobs", vec![]);
        assert_eq!(jobs(granted(Frontend::Rest, true, &["<default>"])), Ok(vec![]));
        assert!(jobs(granted(Frontend::Rest, true, &["a"])).is_err());
        assert_eq!(jobs(Caller::anonymous(Frontend::Rest, true)), Ok(vec![]));
    }

    #[test]
    fn developers_use_all_tenants() {
        for frontend in [Frontend::Grpc, Frontend::Rest] {
            let caller = Caller::developer(frontend);
            assert_eq!(caller.tenant("PublishMessage", "a".to_owned()).unwrap(), "a");
            assert!(text(caller.tenant("PublishMessage", "ä".to_owned())).contains("illegal"));
            assert!(text(caller.tenant("PublishMessage", None)).contains("no tenant identifier"));
            assert_eq!(caller.restriction(), None);
            let all = AuthInfo::of(&Subject::anonymous(), &["*"]);
            assert_eq!((caller.authorization(), caller.job_authorization()), (all.clone(), all));
        }
        let both = granted(Frontend::Rest, true, &["a", "b"]);
        assert_eq!(both.restriction().as_deref(), Some("a,b"));
        assert_eq!(granted(Frontend::Rest, false, &["a"]).restriction(), None);
    }

    #[test]
    fn commands_name_the_granted_tenants() {
        let both = ["tenant-a", "tenant.b"];
        let caller = granted(Frontend::Grpc, true, &both);
        let demo = Subject::user("demo");
        assert_eq!(caller.authorization(), AuthInfo::of(&demo, &both));
        let ignored = granted(Frontend::Grpc, false, &both);
        assert_eq!(ignored.authorization(), AuthInfo::of(&demo, &[DEFAULT_TENANT]));
        let unknown = Caller::anonymous(Frontend::Rest, true);
        assert_eq!(unknown.authorization(), AuthInfo::anonymous());
        assert_eq!(unknown.job_authorization(), AuthInfo::own());
    }
}
