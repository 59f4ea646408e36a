//! The broker's one source of callers' rights.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::{Value as Json, json};

use super::policy::Policy;
use super::{defaults, validation};
use crate::metadata::{Directory, DirectoryError, Metadata};
use beegate_auth::{Passwords, Refusal, StartError};
use beegate_config as config;
use beegate_engine::{Access, CommandInput, Permission, Response};
use beegate_model::{BrokerCaller, CommandKind, Subject, Tenants};
use beegate_wire::DecodeError;
use beegate_wire::record::AuthInfo;

/// Resolves callers against the current directory.
#[derive(Debug)]
pub struct Authority {
    config: config::Broker,
    metadata: Arc<Metadata>,
    /// The index of the directory as it was last used.
    policy: Mutex<(Arc<Directory>, Arc<Policy>)>,
    /// Set if callers log in as stored users.
    passwords: Option<Passwords>,
}

impl Authority {
    /// Creates it.
    ///
    /// # Errors
    /// The threads that check passwords cannot be started.
    pub fn new(config: &config::Broker, metadata: Arc<Metadata>) -> Result<Self, StartError> {
        let directory = metadata.current();
        let policy = Arc::new(Policy::of(&directory));
        let start = || {
            // The gateway decides how long a login may take, and hangs up then.
            let defaults = config::Authentication {
                timeout: Duration::from_secs(3600),
                ..config::Config::defaults().authentication
            };
            Passwords::start(&config::Authentication { users: policy.users.clone(), ..defaults })
        };
        let passwords = config.callers.stored_users.then(start).transpose()?;
        let policy = Mutex::new((directory, policy));
        Ok(Self { config: config.clone(), metadata, policy, passwords })
    }

    /// Whether permissions and tenant memberships are enforced.
    #[must_use]
    pub const fn enforces(&self) -> bool {
        self.config.authorizations
    }

    /// The settings of the gateway that concern callers.
    #[must_use]
    pub const fn callers(&self) -> &config::BrokerCallers {
        &self.config.callers
    }

    fn policy(&self) -> Arc<Policy> {
        let mut cached = self.policy.lock().unwrap_or_else(PoisonError::into_inner);
        let directory = self.metadata.current();
        if !Arc::ptr_eq(&cached.0, &directory) {
            let policy = Arc::new(Policy::of(&directory));
            if let Some(passwords) = &self.passwords
                && policy.users != cached.1.users
            {
                passwords.reconfigure(&policy.users);
            }
            *cached = (directory, policy);
        }
        Arc::clone(&cached.1)
    }

    /// What a caller may do now. As in Camunda, an anonymous one has every permission: only a
    /// gateway without authentication sends it.
    #[must_use]
    pub fn access(&self, BrokerCaller { subject, tenants }: &BrokerCaller) -> Access {
        let name = subject.client_id.as_deref().or(subject.username.as_deref()).map(Arc::from);
        if !self.enforces() || subject.anonymous {
            return Access { name, ..Access::of(tenants.clone()) };
        }
        let (policy, multi_tenancy) = (self.policy(), self.callers().multi_tenancy);
        let memberships = policy.memberships(subject);
        let tenants =
            if multi_tenancy { Tenants::of(memberships.of("TENANT")) } else { Tenants::All };
        Access { name, tenants, grants: Some(Arc::new(policy.grants(subject, &memberships))) }
    }

    /// What the caller of a command may do now.
    ///
    /// # Errors
    /// Its claims are malformed.
    pub fn of_command(&self, info: &AuthInfo) -> Result<Access, DecodeError> {
        Ok(match (info.is_empty(), self.enforces()) {
            // Gateways before 8.8 name no caller in some commands. Brokers of their time grant
            // the default tenant, which is otherwise harmless only if there is no other.
            (true, false)
                if !self.callers().multi_tenancy || self.config.camunda_version.is_before_8_8() =>
            {
                Access::of(Tenants::Default)
            }
            (true, _) => Access::none(),
            (false, true) => self.access(&info.caller()?),
            (false, false) => {
                Access { name: info.name()?.map(Arc::from), ..Access::of(info.granted_tenants()?) }
            }
        })
    }

    /// Checks a command that no engine executes, and returns the response if it is refused.
    #[must_use]
    pub fn refusal(&self, kind: CommandKind, command: &mut CommandInput) -> Option<Response> {
        // Without multi-tenancy, anybody may prepare tenants and their variables, and control
        // every batch operation.
        if !self.callers().multi_tenancy && command.access.tenants == Tenants::Default {
            command.access.tenants = Tenants::All;
        }
        beegate_engine::authorize(kind, command).or_else(|| {
            let directory = self.enforces().then(|| self.metadata.current())?;
            validation::refusal(&directory, self.callers().stored_users, kind, command)
        })
    }

    /// The stored user that an `authorization` header names.
    ///
    /// # Errors
    /// The password is wrong or cannot be checked now, or callers do not log in as stored users.
    pub async fn log_in(&self, header: Option<&[u8]>) -> Result<Subject, Refusal> {
        let passwords = self.passwords.as_ref().ok_or(Refusal::Rejected)?;
        // Brings the users up to date.
        self.policy();
        Ok(Subject::user(&passwords.user_name(header).await?))
    }

    /// The response to `GET /v2/authentication/me`.
    #[must_use]
    pub fn describe(&self, subject: &Subject, access: &Access) -> Json {
        let (directory, memberships) =
            (self.metadata.current(), self.policy().memberships(subject));
        let field = |kind, id: &str, name| directory.get(kind, id)?.get(name).cloned();
        let own = |name| field("USER", subject.username.as_deref()?, name);
        let tenant = |id: String| {
            let [name, description] = ["name", "description"].map(|it| field("TENANT", &id, it));
            json!({"tenantId": id, "name": name, "description": description})
        };
        let components = access.ids(Permission::new("COMPONENT", "ACCESS"));
        json!({
            "username": subject.username,
            "displayName": own("name"),
            "email": own("email"),
            "authorizedComponents": components.unwrap_or_else(|| vec!["*".to_owned()]),
            "tenants": memberships.of("TENANT").into_iter().map(tenant).collect::<Vec<_>>(),
            "groups": memberships.of("GROUP"),
            "roles": memberships.of("ROLE"),
            "salesPlanType": null,
            "c8Links": {},
            "canLogout": false,
        })
    }

    /// Creates the default roles and the configured users that are missing.
    ///
    /// # Errors
    /// They cannot be stored.
    pub async fn initialize(&self) -> Result<(), DirectoryError> {
        match self.enforces() {
            true => defaults::create(&self.metadata, &self.config).await,
            false => Ok(()),
        }
    }
}
