//! Fields of job requests that gRPC and REST share: leases, the tenant filter and results.

use super::caller::Caller;
use super::fields::{LEASE_TOKEN, RESULT, TENANT_FILTER, WITH_LEASE};
use super::user_task::check_dates;
use super::versioned::VersionedFields;
use beegate_error::GatewayError;
use beegate_wire::record::{JobResult, JobResultCorrections, Symbol};

/// Maximum size of a request for jobs. It is copied for each partition or broker, and no budget
/// counts it while it waits.
const REQUEST_BYTES_MAX: usize = 128 * 1024;

/// Checks the size of a request that polls for jobs or opens a stream.
///
/// # Errors
/// [`GatewayError::InvalidArgument`] if it is too large.
pub(crate) fn check_request_size(bytes: usize) -> Result<(), GatewayError> {
    if bytes > REQUEST_BYTES_MAX {
        return Err(GatewayError::InvalidArgument(format!(
            "A request for jobs may have {REQUEST_BYTES_MAX} bytes at most, but this one has {bytes}"
        )));
    }
    Ok(())
}

/// A task listener's corrections to a user task. `None` keeps an attribute; an empty value clears it.
#[derive(Debug, Default)]
pub(crate) struct Corrections {
    pub(crate) assignee: Option<String>,
    pub(crate) due_date: Option<String>,
    pub(crate) follow_up_date: Option<String>,
    pub(crate) candidate_users: Option<Vec<String>>,
    pub(crate) candidate_groups: Option<Vec<String>>,
    pub(crate) priority: Option<i32>,
}

impl Corrections {
    /// A result that has only these corrections. Brokers name the corrected attributes by their
    /// record properties, not by the fields of the API.
    ///
    /// # Errors
    /// [`GatewayError::InvalidArgument`] if a date cannot be read.
    pub(crate) fn into_result(mut self) -> Result<JobResult, GatewayError> {
        let violations = check_dates(&mut self.due_date, &mut self.follow_up_date);
        if !violations.is_empty() {
            return Err(GatewayError::InvalidArgument(violations.join(". ")));
        }
        let corrected = [
            (self.assignee.is_some(), "assignee"),
            (self.due_date.is_some(), "dueDate"),
            (self.follow_up_date.is_some(), "followUpDate"),
            (self.candidate_users.is_some(), "candidateUsersList"),
            (self.candidate_groups.is_some(), "candidateGroupsList"),
            (self.priority.is_some(), "priority"),
        ];
        let names = corrected.into_iter().filter_map(|(present, name)| present.then_some(name));
        Ok(JobResult {
            corrected_attributes: names.map(str::to_owned).collect(),
            corrections: JobResultCorrections {
                assignee: self.assignee.unwrap_or_default(),
                due_date: self.due_date.unwrap_or_default(),
                follow_up_date: self.follow_up_date.unwrap_or_default(),
                candidate_users: self.candidate_users.unwrap_or_default(),
                candidate_groups: self.candidate_groups.unwrap_or_default(),
                priority: self.priority.unwrap_or(-1),
            },
            ..JobResult::default()
        })
    }
}

/// The record's name for the `type` of a result.
pub(crate) fn result_type(name: Option<&str>) -> Symbol {
    Symbol::Borrowed(if name == Some("adHocSubProcess") {
        "AD_HOC_SUB_PROCESS"
    } else {
        "USER_TASK"
    })
}

impl VersionedFields {
    /// Adds the options of a poll or stream, and returns the tenants to send. With `assigned`, the
    /// caller's tenants replace the `named` ones. The brokers look them up, if they can.
    pub(crate) fn activation(
        &mut self,
        request: &str,
        caller: &Caller,
        named: Vec<String>,
        assigned: bool,
        with_lease: bool,
    ) -> Result<Vec<String>, GatewayError> {
        let (filter, tenants) = if !assigned {
            (None, caller.job_tenants(request, named)?)
        } else if caller.has_assigned_tenants() {
            (Some("ASSIGNED"), Vec::new())
        } else {
            let own = caller.tenants().map(str::to_owned).collect();
            (Some("PROVIDED"), caller.job_tenants(request, own)?)
        };
        self.value(&TENANT_FILTER, filter.map(Symbol::Borrowed));
        self.flag(&WITH_LEASE, Some(with_lease));
        Ok(tenants)
    }

    /// Adds the token that proves the lease of a job.
    pub(crate) fn lease_token(&mut self, token: Option<String>) {
        self.string(&LEASE_TOKEN, token);
    }

    /// Adds the result of a completion. One that changes nothing is accepted with any broker,
    /// because clients of 8.8 always send its type.
    pub(crate) fn job_result(&mut self, result: &JobResult) {
        let field = [
            (result.denied, "result.denied"),
            (!result.corrected_attributes.is_empty(), "result.corrections"),
            (!result.activate_elements.is_empty(), "result.activateElements"),
            (result.is_completion_condition_fulfilled, "result.isCompletionConditionFulfilled"),
            (result.is_cancel_remaining_instances, "result.isCancelRemainingInstances"),
        ]
        .into_iter()
        .find_map(|(set, field)| set.then_some(field));
        self.add(&RESULT, field, result);
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{cluster_of, command};
    use super::*;

    #[test]
    fn old_brokers_accept_only_results_that_change_nothing() {
        let sent = |result: JobResult| {
            let mut fields = VersionedFields::new(false);
            fields.job_result(&result);
            let command = fields.apply(command(), &cluster_of(&["8.7.4"]));
            command.map(|it| it.value).map_err(|error| error.for_rpc("CompleteJob").to_string())
        };
        assert_eq!(sent(Corrections::default().into_result().unwrap()), Ok(command().value));
        let refused = "Expected to handle gRPC request CompleteJob with field 'result.denied', but \
                       it needs brokers of version 8.8 or newer";
        assert_eq!(sent(JobResult { denied: true, ..JobResult::default() }), Err(refused.into()));
    }

    #[test]
    fn an_empty_correction_counts_and_an_absent_one_does_not() {
        let corrections = Corrections { candidate_users: Some(Vec::new()), ..Default::default() };
        assert_eq!(corrections.into_result().unwrap().corrected_attributes, ["candidateUsersList"]);
    }
}
