//! Gives the job type of a scenario a circuit breaker. It is the only use of the admin port.

use http::Method;
use serde_json::{Value, json};

use super::report::{Finding, fail};
use crate::client::AdminClient;
use beegate_rest_model::admin::RuleChange;

const CURE: &str = "pass the admin port of the same gateway with --admin-address, and its token in \
                    BEEGATE_ADMIN_TOKEN; all gateways of a fleet need circuit breakers";

pub(super) struct Protection<'a> {
    pub(super) admin: &'a AdminClient,
    pub(super) physical_tenant: Option<&'a str>,
    pub(super) job_type: &'a str,
}

impl Protection<'_> {
    /// Runs `rows` under a breaker that opens `after` so many failed jobs.
    pub(super) async fn during(
        &self,
        after: u32,
        rows: impl Future<Output = Result<(), Finding>>,
    ) -> Result<(), Finding> {
        // The rule ends by itself if it cannot be removed.
        let rule = json!({"after": after, "duration": "15m", "reason": "beegate verify"});
        self.change("protect", rule).await?;
        let result = rows.await;
        result.and(self.change("unprotect", json!({})).await)
    }

    async fn change(&self, action: &str, mut options: Value) -> Result<(), Finding> {
        options["physical_tenant"] = json!(self.physical_tenant);
        let path = format!("/job-types/{}/{action}", self.job_type);
        let error =
            match self.admin.request::<RuleChange>(Method::POST, &path, Some(&options)).await {
                Ok(change) => change.gateways.iter().find_map(|gateway| gateway.error.clone()),
                Err(error) => Some(error.to_string()),
            };
        match error {
            Some(error) => Err(fail(format!("cannot {action} the job type: {error}"), CURE)),
            None => Ok(()),
        }
    }
}
