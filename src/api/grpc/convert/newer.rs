//! The fields of requests that 8.6 does not have (gateway-behaviour §16). Fields whose absence changes
//! nothing are not among them.

use super::super::proto as pb;
use super::document::variables;
use crate::call::Newer;
use beegate_error::GatewayError;
use beegate_model::Release;
use beegate_wire::record::{
    ActivateElement, JobResult, JobResultCorrections, MoveInstruction, RuntimeInstruction,
    TerminateByElement, VariableInstruction,
};
use pb::process_instance_creation_runtime_instruction::Instruction;

/// A request that may ask for what only newer brokers can do.
pub trait AsksForNewer {
    /// Takes note of what it asks for.
    ///
    /// # Errors
    /// JSON errors.
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError>;
}

impl AsksForNewer for pb::ActivateJobsRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        if self.tenant_filter() == pb::TenantFilter::Assigned {
            newer.assigned_tenants();
        }
        newer.lease(Some(self.with_lease));
        Ok(())
    }
}

impl AsksForNewer for pb::StreamActivatedJobsRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        if self.tenant_filter() == pb::TenantFilter::Assigned {
            newer.assigned_tenants();
        }
        newer.lease(Some(self.with_lease));
        Ok(())
    }
}

impl AsksForNewer for pb::CompleteJobRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        newer.lease_token(self.job_lease_token.take());
        let Some(given) = self.result.take() else { return Ok(()) };
        let corrections = given.corrections.unwrap_or_default();
        let corrected = [
            (corrections.assignee.is_some(), "assignee"),
            (corrections.due_date.is_some(), "dueDate"),
            (corrections.follow_up_date.is_some(), "followUpDate"),
            (corrections.candidate_users.is_some(), "candidateUsers"),
            (corrections.candidate_groups.is_some(), "candidateGroups"),
            (corrections.priority.is_some(), "priority"),
        ];
        let names = corrected.into_iter().filter_map(|(given, name)| given.then_some(name));
        let activate = given.activate_elements.into_iter().map(|element| {
            let variables = variables(&element.variables)?;
            Ok(ActivateElement { element_id: element.element_id, variables })
        });
        newer.job_result(&JobResult {
            result_type: match given.r#type.as_deref() {
                Some("adHocSubProcess") => "AD_HOC_SUB_PROCESS".into(),
                _ => "USER_TASK".into(),
            },
            denied: given.denied.unwrap_or_default(),
            denied_reason: given.denied_reason.unwrap_or_default(),
            corrected_attributes: names.map(str::to_owned).collect(),
            corrections: JobResultCorrections {
                assignee: corrections.assignee.unwrap_or_default(),
                due_date: corrections.due_date.unwrap_or_default(),
                follow_up_date: corrections.follow_up_date.unwrap_or_default(),
                candidate_users: corrections.candidate_users.unwrap_or_default().values,
                candidate_groups: corrections.candidate_groups.unwrap_or_default().values,
                priority: corrections.priority.unwrap_or(-1),
            },
            activate_elements: activate.collect::<Result<_, GatewayError>>()?,
            is_completion_condition_fulfilled: given
                .is_completion_condition_fulfilled
                .unwrap_or_default(),
            is_cancel_remaining_instances: given.is_cancel_remaining_instances.unwrap_or_default(),
        });
        Ok(())
    }
}

/// Commands of whoever holds a job, which have nothing else that is newer.
macro_rules! of_holders {
    ($($request:ident)*) => {$(
        impl AsksForNewer for pb::$request {
            fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
                newer.lease_token(self.job_lease_token.take());
                Ok(())
            }
        }
    )*};
}

of_holders! { FailJobRequest ThrowErrorRequest UpdateJobRetriesRequest UpdateJobTimeoutRequest }

impl AsksForNewer for pb::UpdateJobPriorityRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        // Also 0 has to be sent, which is the priority of a job that was never given one.
        newer.number("priority", Release::V8_10, Some(self.priority.unwrap_or_default()));
        newer.lease_token(self.job_lease_token.take());
        Ok(())
    }
}

impl AsksForNewer for pb::CreateProcessInstanceRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        let instructions = std::mem::take(&mut self.runtime_instructions).into_iter();
        let instructions = instructions.filter_map(|one| one.instruction).map(|one| match one {
            Instruction::Terminate(terminate) => RuntimeInstruction {
                after_element_id: terminate.after_element_id,
                ..RuntimeInstruction::default()
            },
        });
        newer.list("runtimeInstructions", Release::V8_8, instructions.collect());
        newer.list("tags", Release::V8_8, std::mem::take(&mut self.tags));
        newer.business_id(self.business_id.take());
        Ok(())
    }
}

impl AsksForNewer for pb::CreateProcessInstanceWithResultRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        self.request.as_mut().map_or(Ok(()), |request| request.newer(newer))
    }
}

impl AsksForNewer for pb::ModifyProcessInstanceRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        let moves = std::mem::take(&mut self.move_instructions).into_iter().map(|one| {
            let key = |key: i64| if key == 0 { -1 } else { key };
            let sets = one.variable_instructions.into_iter().map(|set| {
                let variables = variables(&set.variables)?;
                Ok(VariableInstruction { variables, element_id: set.scope_id })
            });
            Ok(MoveInstruction {
                source_element_id: one.source_element_id,
                source_element_instance_key: key(one.source_element_instance_key),
                target_element_id: one.target_element_id,
                variable_instructions: sets.collect::<Result<_, GatewayError>>()?,
                ancestor_scope_key: key(one.ancestor_element_instance_key),
                infer_ancestor_scope: one.infer_ancestor_scope_from_source_hierarchy,
                use_source_parent: one.use_source_parent_key_as_ancestor_scope_key,
            })
        });
        let moves = moves.collect::<Result<_, GatewayError>>()?;
        newer.list("moveInstructions", Release::V8_9, moves);
        if self.terminate_instructions.iter().any(|one| !one.element_id.is_empty()) {
            let terminate = std::mem::take(&mut self.terminate_instructions).into_iter();
            let terminate = terminate.map(|one| TerminateByElement {
                element_instance_key: match one.element_instance_key {
                    0 => -1,
                    key => key,
                },
                element_id: one.element_id,
            });
            newer.terminate_by_element(terminate.collect());
        }
        Ok(())
    }
}

impl AsksForNewer for pb::DeleteResourceRequest {
    fn newer(&mut self, newer: &mut Newer) -> Result<(), GatewayError> {
        newer.flag("deleteHistory", Release::V8_9, self.delete_history);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::tests::{cluster_of, command};
    use beegate_wire::record::{property_bytes, with_properties};

    /// What brokers of this version are sent, or what they cannot do.
    fn sent(request: &mut impl AsksForNewer, version: &str) -> Result<bytes::Bytes, String> {
        let mut newer = Newer::default();
        request.newer(&mut newer).unwrap();
        let command = newer.onto(command(), &cluster_of(&[version]));
        command.map(|it| it.value).map_err(|old| old.of_rpc("CompleteJob").to_string())
    }

    fn completion(result: pb::JobResult) -> pb::CompleteJobRequest {
        pb::CompleteJobRequest { result: Some(result), ..Default::default() }
    }

    #[test]
    fn results_that_change_nothing_pass() {
        for harmless in [
            pb::JobResult::default(),
            pb::JobResult { r#type: Some("userTask".into()), ..Default::default() },
            pb::JobResult { denied: Some(false), ..Default::default() },
            pb::JobResult { corrections: Some(Default::default()), ..Default::default() },
            pb::JobResult {
                is_completion_condition_fulfilled: Some(false),
                is_cancel_remaining_instances: Some(false),
                ..Default::default()
            },
        ] {
            assert_eq!(sent(&mut completion(harmless), "8.6.0"), Ok(command().value));
        }
        let refused = "Expected to handle gRPC request CompleteJob with field 'result.denied', but \
                       it needs brokers of version 8.8 or newer";
        let denied = pb::JobResult { denied: Some(true), ..Default::default() };
        assert_eq!(sent(&mut completion(denied), "8.7.4"), Err(refused.to_owned()));
    }

    #[test]
    fn leases_need_brokers_that_give_them() {
        let poll = || pb::ActivateJobsRequest { with_lease: true, ..Default::default() };
        let expected = with_properties(&command().value, &[("withLease", property_bytes(&true))]);
        assert_eq!(sent(&mut poll(), "8.10.0"), Ok(expected.unwrap()));
        assert!(sent(&mut poll(), "8.9.3").unwrap_err().contains("'withLease'"));
        assert_eq!(sent(&mut pb::ActivateJobsRequest::default(), "8.6.0"), Ok(command().value));
        let token = Some("t".to_owned());
        let mut failure = pb::FailJobRequest { job_lease_token: token, ..Default::default() };
        let expected = [("jobLeaseToken", property_bytes(&"t".to_owned()))];
        let expected = with_properties(&command().value, &expected).unwrap();
        assert_eq!(sent(&mut failure, "8.10.0"), Ok(expected));
    }

    #[test]
    fn newer_brokers_learn_what_a_result_corrects() {
        let corrections =
            pb::JobResultCorrections { assignee: Some(String::new()), ..Default::default() };
        let result = pb::JobResult { corrections: Some(corrections), ..Default::default() };
        let expected = property_bytes(&JobResult {
            corrected_attributes: vec!["assignee".to_owned()],
            ..JobResult::default()
        });
        let expected = with_properties(&command().value, &[("result", expected)]).unwrap();
        assert_eq!(sent(&mut completion(result), "8.8.0"), Ok(expected));
    }
}
