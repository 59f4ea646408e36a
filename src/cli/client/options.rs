//! The options that all client commands share. Doc comments here are the text of `--help`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::environment::{Environment, TENANT};
use crate::error::CallError;
use crate::output::hints::duration_option;
use beegate_model::DEFAULT_TENANT;

pub(super) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

/// The options of a command that calls gRPC or REST.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct GatewayOptions {
    /// Prints JSON.
    #[arg(long)]
    pub(crate) json: bool,

    /// The gateway's gRPC address [default: $ZEEBE_ADDRESS, the configuration, 127.0.0.1:26500].
    #[arg(long, value_name = "HOST:PORT", help_heading = "Connection")]
    pub(super) address: Option<String>,

    /// The gateway's REST address, with its base path [default: $CAMUNDA_REST_ADDRESS, or found
    /// from the gRPC address].
    #[arg(long, value_name = "URL", help_heading = "Connection")]
    pub(super) rest_address: Option<String>,

    /// Timeout for a call [default: 5s].
    #[arg(long, value_name = "DURATION", value_parser = duration_option, help_heading = "Connection")]
    pub(crate) timeout: Option<Duration>,

    #[command(flatten)]
    pub(super) tls: TlsOptions,

    #[command(flatten)]
    pub(super) credentials: CredentialOptions,
}

/// The options of a command that calls the admin port.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct AdminOptions {
    /// Prints JSON.
    #[arg(long)]
    pub(crate) json: bool,

    /// The gateway's admin address [default: on the host of $ZEEBE_ADDRESS, the configuration,
    /// 127.0.0.1:9601].
    #[arg(
        long,
        visible_alias = "admin-address",
        value_name = "HOST:PORT",
        help_heading = "Connection"
    )]
    pub(super) address: Option<String>,

    /// Timeout for a call [default: 5s].
    #[arg(long, value_name = "DURATION", value_parser = duration_option, help_heading = "Connection")]
    pub(super) timeout: Option<Duration>,

    /// File with the gateway's admin token [default: `admin.token` of the configuration].
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    pub(super) token_file: Option<PathBuf>,

    #[command(flatten)]
    pub(super) tls: TlsOptions,
}

/// How to use TLS.
// `next_help_heading` would also apply to the options that a command declares after these.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct TlsOptions {
    /// Connects with TLS. An `https` address and the options below imply it.
    #[arg(long = "tls", help_heading = "Connection")]
    pub(super) enabled: bool,

    /// Certificate authorities (PEM) to trust instead of the system's.
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    pub(super) ca_file: Option<PathBuf>,

    /// Client certificate (PEM), with its intermediates.
    #[arg(long, value_name = "FILE", requires = "key_file", help_heading = "Connection")]
    pub(super) cert_file: Option<PathBuf>,

    /// Private key (PEM) of the client certificate.
    #[arg(long, value_name = "FILE", requires = "cert_file", help_heading = "Connection")]
    pub(super) key_file: Option<PathBuf>,
}

/// The caller's credentials.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Credentials")]
pub(super) struct CredentialOptions {
    /// File with a bearer token.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["user", "client_id"])]
    pub(super) token_file: Option<PathBuf>,

    #[command(flatten)]
    pub(super) login: LoginOptions,
}

/// A user's or an OAuth client's credentials.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct LoginOptions {
    /// User name for Basic authentication [default: $CAMUNDA_BASIC_AUTH_USERNAME].
    #[arg(long, value_name = "NAME", conflicts_with = "client_id")]
    pub(super) user: Option<String>,

    /// File with the user's password [default: $CAMUNDA_BASIC_AUTH_PASSWORD].
    #[arg(long, value_name = "FILE")]
    pub(super) password_file: Option<PathBuf>,

    /// OAuth client id, for the client credentials grant [default: $CAMUNDA_CLIENT_ID].
    #[arg(long, value_name = "ID")]
    pub(super) client_id: Option<String>,

    /// File with the client's secret [default: $CAMUNDA_CLIENT_SECRET].
    #[arg(long, value_name = "FILE")]
    pub(super) client_secret_file: Option<PathBuf>,

    /// The identity provider's token endpoint [default: $CAMUNDA_OAUTH_URL].
    #[arg(long, value_name = "URL")]
    pub(super) token_url: Option<String>,

    /// Audience to request [default: $CAMUNDA_TOKEN_AUDIENCE].
    #[arg(long)]
    pub(super) audience: Option<String>,

    /// Scope to request [default: $CAMUNDA_TOKEN_SCOPE].
    #[arg(long)]
    pub(super) scope: Option<String>,

    /// Certificate authorities (PEM) to trust for the token endpoint instead of the system's.
    #[arg(long, value_name = "FILE")]
    pub(super) token_ca_file: Option<PathBuf>,
}

/// The tenant of a command.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct TenantOption {
    /// The tenant [default: $CAMUNDA_DEFAULT_TENANT_ID].
    #[arg(long, value_name = "ID")]
    tenant: Option<String>,
}

impl TenantOption {
    /// The tenant, if one is named.
    pub(crate) fn named(&self) -> Option<String> {
        let variable = || Environment::of_process().get(TENANT).map(str::to_owned);
        self.tenant.clone().or_else(variable).filter(|id| !id.is_empty())
    }

    /// The one tenant in which a command may change something: that of the option, or else of the
    /// variable, or else the default tenant.
    pub(crate) fn or_default(&self) -> String {
        self.named().unwrap_or_else(|| DEFAULT_TENANT.to_owned())
    }

    /// For a command that changes many things. An unset variable in a script must not select those
    /// of another tenant.
    pub(crate) fn refuse_empty(&self) -> Result<(), CallError> {
        if self.tenant.as_deref() == Some("") {
            return Err(CallError::Failed("--tenant is empty; name a tenant".to_owned()));
        }
        Ok(())
    }

    /// The tenant as gRPC takes it: empty for the default one.
    pub(crate) fn id(&self) -> String {
        self.named().unwrap_or_default()
    }
}
