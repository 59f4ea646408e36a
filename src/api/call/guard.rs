//! Who makes a call: nothing else is done with it before that is known (gateway-behaviour §6,
//! rest-v2 §4).

use std::sync::Arc;

use super::Caller;
use crate::physical_tenant;
use beegate_actors::gateway::Gateway;
use beegate_auth::{Authenticator, Refusal};
use beegate_model::Frontend;
use beegate_request_log::{Client, note};

/// Turns what a call shows into its caller.
#[derive(Clone, Debug)]
pub struct Guard {
    authenticator: Authenticator,
    frontend: Frontend,
    multi_tenancy: bool,
}

impl Guard {
    /// A guard for a gateway with or without tenants.
    #[must_use]
    pub fn new(authenticator: Authenticator, frontend: Frontend, multi_tenancy: bool) -> Self {
        Self { authenticator, frontend, multi_tenancy }
    }

    /// The caller of a call of this client, which has this `authorization` header; `there` leads to the
    /// physical tenant that the call is for, if that is not the default one.
    ///
    /// # Errors
    /// A [`Refusal`], which the frontend puts into words.
    pub async fn caller(
        &self,
        authorization: Option<&[u8]>,
        client: &Client,
        there: Option<&Gateway>,
    ) -> Result<Arc<Caller>, Refusal> {
        let certificate = client.certificate.as_ref();
        let from = client.peer.map(|peer| peer.ip());
        let identity = self.authenticator.authenticate(authorization, certificate, from).await;
        let mut identity = identity.inspect_err(|refusal| {
            let frontend = match self.frontend {
                Frontend::Grpc => "grpc",
                Frontend::Rest => "rest",
            };
            log::debug!("event={frontend}_unauthenticated cause=\"{refusal}\"");
        })?;
        note(|note| {
            note.principal.clone_from(&identity.name);
            note.subject =
                identity.subject.token.get("sub").and_then(|sub| sub.as_str()).map(Arc::from);
        });
        client.set_principal(identity.name.clone());
        if let (Some(there), Some(tenants)) = (there, &identity.tenants) {
            identity.tenants = Some(physical_tenant::granted(there.group(), tenants));
        }
        Ok(Arc::new(Caller::new(self.frontend, self.multi_tenancy, identity)))
    }

    /// What a response with status 401 asks for.
    #[must_use]
    pub fn challenge(&self) -> Option<&'static str> {
        self.authenticator.challenge()
    }
}
