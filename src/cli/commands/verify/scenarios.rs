//! Runs each scenario of the table over both APIs, and at both gateways with `--compare`.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;

use http::HeaderValue;

use super::arguments::VerifyArguments;
use super::call::Api;
use super::cleanup::Cleanup;
use super::compare::{Difference, Transcript, differences};
use super::gateway::Gateway;
use super::leaders::unused_key;
use super::protection::Protection;
use super::report::{Finding, Outcome, Report, Verdict, fail, pass, skip, warn};
use super::rows::{Runner, WRONG_VALUE};
use super::table::pattern::Scope;
use super::table::{MODELS, Scenario, TABLE};
use crate::client::AdminClient;
use crate::commands::interruption::Interruption;
use beegate_model::DEFAULT_TENANT;

const REPORT_IT: &str = "report it as a bug of beegate, with the output of --json";

pub(super) struct Scenarios<'a> {
    pub(super) arguments: &'a VerifyArguments,
    pub(super) gateway: &'a Gateway,
    pub(super) admin: Option<&'a AdminClient>,
    pub(super) compared: Option<Gateway>,
    /// The credentials of a caller without permissions.
    pub(super) denied: Option<HeaderValue>,
    pub(super) apis: &'a [Api],
    /// The table's conditions that hold for the cluster.
    pub(super) conditions: Vec<String>,
    pub(super) may_delete: bool,
    pub(super) may_cancel: bool,
    pub(super) id: &'a str,
    pub(super) cleanup: &'a Cleanup,
    /// Set by a signal, and by a failed cleanup, after which nothing more is created.
    pub(super) interrupted: Cell<bool>,
}

impl Scenarios<'_> {
    /// Finds out whether the caller may cancel instances, unless that is known or not needed.
    pub(super) async fn try_cancellation(&mut self, report: &mut Report) {
        // Only an access rule skips that check. It would also hide the end of a trial's instance.
        let is_refused = report.has_skipped("leaders");
        self.may_cancel &= !is_refused;
        if self.may_cancel || !self.arguments.scenarios().any(Scenario::starts_instances) {
            return;
        }
        let outcome = if is_refused {
            Ok(skip("an access rule denies it, so cleanup could not remove an instance"))
        } else {
            let (result, _) = self.run(&TABLE.cancellation, self.gateway, Api::Grpc, "a").await;
            result.map(|()| pass("the caller may cancel instances"))
        };
        self.may_cancel = report.record(&TABLE.cancellation.name, outcome);
    }

    pub(super) async fn check(&self, report: &mut Report, interruption: &mut Interruption) {
        report.left_out = &TABLE.left_out;
        let mut all = pin!(async {
            for scenario in self.arguments.scenarios() {
                let outcome = self.scenario(scenario, &mut report.differences).await;
                report.record(&scenario.name, outcome);
            }
        });
        if interruption.or(&mut all).await.is_none() {
            self.interrupted.set(true);
            all.await;
        }
    }

    async fn scenario(&self, scenario: &'static Scenario, found: &mut Vec<Difference>) -> Outcome {
        if let Some(missing) = scenario.when.iter().find(|it| !self.conditions.contains(it)) {
            return Ok(skip(format!("needs a cluster with {missing}")));
        }
        if let Some(permission) = scenario.deletes.as_ref().filter(|_| !self.may_delete) {
            return Ok(skip(format!(
                "cleanup needs {permission}: pass --may-delete if the caller has that"
            )));
        }
        if scenario.starts_instances() && !self.may_cancel {
            return Ok(skip("depends on the check `cancellation`"));
        }
        let mut counts = Vec::new();
        let mut incomplete = None;
        for &api in self.apis {
            let (mut result, ours) = self.run(scenario, self.gateway, api, "a").await;
            if let Some(compared) = &self.compared {
                let (other, theirs) = self.run(scenario, compared, api, "b").await;
                let new = differences(&scenario.name, &ours, &theirs);
                result = compared_result(result, other, &new);
                found.extend(new);
            }
            match result {
                Ok(()) if ours.is_empty() => {}
                Ok(()) => counts.push(format!("{} calls over {}", ours.len(), api.name())),
                Err(finding) if finding.status == Verdict::Fail => return Err(finding),
                Err(finding) => incomplete = incomplete.or(Some(finding)),
            }
        }
        let same = if self.compared.is_some() { ", the same at both gateways" } else { "" };
        let denied = if self.denied.is_some() { "; the second caller is denied" } else { "" };
        Ok(incomplete.unwrap_or_else(|| pass(counts.join(" and ") + same + denied)))
    }

    /// Runs a scenario with resources of its own, and removes them.
    async fn run(
        &self,
        scenario: &Scenario,
        gateway: &Gateway,
        api: Api,
        suffix: &str,
    ) -> (Result<(), Finding>, Transcript) {
        let id = format!("{}-{}-{}-{suffix}", self.id, scenario.name, api.name()).to_lowercase();
        let runner = Runner {
            gateway,
            denied: self.denied.clone().map(|header| gateway.with_caller(Some(header))),
            api,
            cleanup: self.cleanup,
            interrupted: &self.interrupted,
            scope: RefCell::new(self.scope(api, &id)),
            transcript: RefCell::default(),
        };
        if self.interrupted.get() {
            return (Err(skip("the run has ended early")), Transcript::new());
        }
        let rows = runner.run(&scenario.rows, "");
        let result = match self.admin.zip(scenario.breaker_after) {
            Some((admin, after)) => {
                let physical_tenant = self.arguments.physical_tenant.as_deref();
                Protection { admin, physical_tenant, job_type: &id }.during(after, rows).await
            }
            None => rows.await,
        };
        let cleaned = self.cleanup.run(gateway, &id).await;
        self.interrupted.set(self.interrupted.get() || cleaned.is_err());
        // The check `cleanup` reports what is left, so a failed row comes first.
        let has_failed = result.as_ref().is_err_and(|finding| finding.status == Verdict::Fail);
        (if has_failed { result } else { cleaned.and(result) }, runner.transcript.take())
    }

    fn scope(&self, api: Api, id: &str) -> Scope {
        let tenant = self.arguments.tenant.named().unwrap_or(DEFAULT_TENANT.to_owned());
        let models = MODELS.map(|(name, model)| (name, model.replace("$id", id)));
        let values = [("id", id.to_owned()), ("tenant", tenant), ("unused", unused_key(1))];
        let pause = format!("PT{}S", self.gateway.wait.as_secs().div_ceil(3));
        let variables = values.into_iter().chain(models).chain([("pause", pause)]);
        Scope {
            variables: variables.map(|(name, value)| (name.to_owned(), value)).collect(),
            conditions: self.conditions.iter().cloned().chain([api.name().to_owned()]).collect(),
            aliases: match api {
                Api::Grpc => TABLE.grpc_names.clone(),
                // Its name in 8.6.0.
                Api::Rest => BTreeMap::from([("jobKey".to_owned(), vec!["key".to_owned()])]),
            },
        }
    }
}

/// The cluster's own gateway has more authority than the table.
fn compared_result(
    ours: Result<(), Finding>,
    theirs: Result<(), Finding>,
    differences: &[Difference],
) -> Result<(), Finding> {
    if let Some(first) = differences.first() {
        let detail = format!("{} (1 of {} differences)", first.summary(), differences.len());
        return Err(fail(
            detail,
            format!("unless an outage or a setting such as rest.keys explains it, {REPORT_IT}"),
        ));
    }
    let row = |finding: &Finding| finding.detail.split_once(':').map(|(row, _)| row.to_owned());
    let is_value = |finding: &Finding| finding.cure.as_deref() == Some(WRONG_VALUE);
    match (ours, theirs) {
        (Err(ours), Err(theirs))
            if is_value(&ours) && is_value(&theirs) && row(&ours) == row(&theirs) =>
        {
            Err(warn(
                ours.detail,
                format!("both gateways agree, so the expectation is wrong: {REPORT_IT}"),
            ))
        }
        (Err(ours), _) if ours.status == Verdict::Fail => Err(ours),
        (ours, Err(theirs)) if ours.is_ok() || theirs.status == Verdict::Fail => {
            Err(Finding { detail: format!("at the compared gateway, {}", theirs.detail), ..theirs })
        }
        (ours, _) => ours,
    }
}
