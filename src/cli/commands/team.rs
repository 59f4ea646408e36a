//! `beegate workers TYPE` and `doctor TYPE` without the admin port. The REST port shows a caller
//! its own part of a job type.

use std::process::ExitCode;

use crate::client::{AdminClient, AdminOptions, TeamOptions};
use crate::error::{CallError, execute};
use crate::output::workers::duration;
use crate::output::{cell, print_result, printable, table, warn};
use beegate_config::Loader;
use beegate_operations::Rest as _;
use beegate_rest_model::items::Items;
use beegate_rest_model::job_status::{JobTypeStatus, JobTypes};
use beegate_rest_model::problems::Severity;
use beegate_rest_model::{WithRaw, object};

const NEEDS_ADMIN_PORT: &str = "the REST port shows only the status of one job type: name a TYPE \
    and leave out --local, --report and --disconnect, or pass --admin-address";

/// A command that prefers the admin port.
pub(super) struct Command<'a> {
    pub(super) admin: &'a AdminOptions,
    pub(super) team: &'a TeamOptions,
    /// `None` if only the admin port can do what is asked.
    pub(super) job_type: Option<&'a str>,
    /// The lowest severity of a likely cause that makes the exit code 1.
    pub(super) fail_on: Option<Severity>,
}

impl Command<'_> {
    /// Runs `as_operator`, or prints the job type's status if the admin port is out of reach.
    pub(super) fn run(
        &self,
        loader: &Loader,
        as_operator: impl AsyncFnOnce(&AdminClient) -> Result<ExitCode, CallError>,
    ) -> ExitCode {
        execute(async {
            if self.team.replaces(self.admin) {
                let missing = || CallError::Failed(NEEDS_ADMIN_PORT.to_owned());
                return self.print_status(self.job_type.ok_or_else(missing)?, loader).await;
            }
            let result = async { as_operator(&self.admin.client(loader)?).await }.await;
            match (result, self.job_type) {
                (Err(error), Some(job_type))
                    if error.is_out_of_reach() && self.team.has_gateway_of(self.admin) =>
                {
                    warn(format!("the admin port is out of reach: {error}"));
                    self.print_status(job_type, loader).await
                }
                (result, _) => result,
            }
        })
    }

    async fn print_status(&self, job_type: &str, loader: &Loader) -> Result<ExitCode, CallError> {
        let client = self.team.client(self.admin, loader)?;
        let request =
            JobTypes { job_types: vec![job_type.to_owned()], tenant_id: self.team.tenant.named() };
        let Items::<WithRaw<JobTypeStatus>> { items } =
            client.post("job-types/status", request).await?;
        let Some(status) = items.first() else {
            let refusal = format!("the access rules do not let this caller work on {job_type}");
            return Err(CallError::Failed(refusal));
        };
        print_result(client.json, status, text(status));
        let severity = status.likely_cause.as_ref().map(|cause| cause.severity);
        let fails = severity.zip(self.fail_on).is_some_and(|(found, lowest)| found <= lowest);
        Ok(u8::from(fails).into())
    }
}

fn text(status: &JobTypeStatus) -> String {
    let row = object! {
        "job type": status.job_type,
        "state": status.state,
        "workers": format!("{} connected", status.connected_workers),
        "open": status.open_jobs.map_or("?".to_owned(), |count| count.to_string()),
        "in progress": status.jobs_in_progress,
        "oldest": status.oldest_age_ms.map(duration),
    };
    let mut text = format!("{}\n{}", table([row]).trim_start(), cell(&status.reason));
    if let Some(cause) = &status.likely_cause {
        let severity = cause.severity.name().to_uppercase();
        let mut lines = vec![format!("{severity} {} [{}]", cause.summary, cause.kind)];
        lines.push(cause.evidence.clone());
        lines.extend(cause.job_error.iter().map(|error| format!("One of the errors: {error}")));
        lines.push(format!("Next: {}", cause.next_step));
        text += "\n\n";
        text += &Vec::from_iter(lines.iter().map(|line| printable(line))).join("\n  ");
    }
    text
}
