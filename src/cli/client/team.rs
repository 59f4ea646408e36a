//! The options by which a command of the admin port calls the REST port instead. Doc comments on
//! the fields are the text of `--help`.

use clap::Args;

use super::environment::{Environment, GRPC_ADDRESS, REST_ADDRESS};
use super::gateway::Client;
use super::options::{AdminOptions, CredentialOptions, GatewayOptions, LoginOptions, TenantOption};
use super::target::Sources;
use crate::error::CallError;
use beegate_config::Loader;

#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Without the admin port")]
pub(crate) struct TeamOptions {
    /// The REST address at which to ask about TYPE [default: $CAMUNDA_REST_ADDRESS]. Without
    /// --address, the admin port is not tried, and --token-file has the caller's bearer token.
    #[arg(long = "rest-address", value_name = "URL")]
    rest_url: Option<String>,

    #[command(flatten)]
    pub(crate) tenant: TenantOption,

    #[command(flatten)]
    login: LoginOptions,
}

impl TeamOptions {
    /// Whether only a REST address is given. The default admin port may be another gateway's.
    pub(crate) fn replaces(&self, admin: &AdminOptions) -> bool {
        self.rest_url.is_some() && admin.address.is_none()
    }

    /// Whether the REST port is known. An admin address alone does not say where that is.
    pub(crate) fn has_gateway_of(&self, admin: &AdminOptions) -> bool {
        let environment = Environment::of_process();
        let variable = environment.get(REST_ADDRESS).or(environment.get(GRPC_ADDRESS));
        admin.address.is_none() || self.rest_url.is_some() || variable.is_some()
    }

    /// A client of the REST port. It never gets the admin token.
    pub(crate) fn client(
        &self,
        admin: &AdminOptions,
        loader: &Loader,
    ) -> Result<Client, CallError> {
        let token_file = admin.token_file.clone().filter(|_| self.replaces(admin));
        let options = GatewayOptions {
            json: admin.json,
            address: None,
            rest_address: self.rest_url.clone(),
            timeout: admin.timeout,
            tls: admin.tls.clone(),
            credentials: CredentialOptions { token_file, login: self.login.clone() },
        };
        Client::new(&options, Sources::read(loader, self.rest_url.is_some())?)
    }
}
