"""Tests the REST API of a running gateway with Camunda's Python client.

The client parses responses strictly: it fails if a field is missing or a key is a number.
TEST_TOUR_REST is the gateway's URL.
"""

import inspect
import os
import time
import uuid
from datetime import UTC, datetime, timedelta
from importlib.metadata import version
from pathlib import Path

import checks
from camunda_orchestration_sdk import (
    CamundaClient,
    DecisionEvaluationByID,
    ProcessCreationById,
    models,
)
from checks import check

ROOT = Path(__file__).resolve().parents[4]
RESOURCES = ROOT / "tests" / "interop" / "resources"
REST = os.environ["TEST_TOUR_REST"]


def is_key(value: object) -> bool:
    return isinstance(value, str) and value.isdigit()


def state(client: CamundaClient) -> None:
    topology = client.get_topology()
    check(topology.partitions_count >= 1, "topology")
    check(all(broker.partitions for broker in topology.brokers), "every broker has partitions")
    check(client.get_license().valid_license is False, "licence")
    client.get_status()
    check(client.get_authentication().username == "anonymous", "who calls")


def take(client: CamundaClient, job_type: str) -> list:
    wanted = models.JobActivationRequest(
        type_=job_type, timeout=60_000, max_jobs_to_activate=5, request_timeout=10_000,
        worker="orchestration",
    )
    return client.activate_jobs(data=wanted).jobs


def order(client: CamundaClient) -> None:
    deployed = client.deploy_resources_from_files([str(ROOT / "src" / "cli" / "arguments" / "order.bpmn")])
    check(is_key(deployed.deployment_key), "a deployment")
    check(is_key(deployed.processes[0].process_definition_key), "its process")
    number = f"order-{uuid.uuid4()}"
    variables = models.ProcessInstanceCreationInstructionByIdVariables.from_dict(
        {"orderId": number, "amount": 101}
    )
    created = client.create_process_instance(
        data=ProcessCreationById(process_definition_id="order", variables=variables)
    )
    check(is_key(created.process_instance_key), "a process instance")
    check(created.tags == [] and created.business_id is None, "without tags and business id")
    jobs = take(client, "charge-card")
    mine = [job for job in jobs if job.process_instance_key == created.process_instance_key]
    check(len(mine) == 1 and is_key(mine[0].job_key), "its job")
    check(mine[0].user_task is None and mine[0].tags == [], "it is not a listener job")
    client.fail_job(
        job_key=mine[0].job_key, data=models.JobFailRequest(retries=2, error_message="again")
    )
    again = [job for job in take(client, "charge-card") if job.job_key == mine[0].job_key]
    check(len(again) == 1 and again[0].retries == 2, "a failed job is activated again")
    for job in jobs:
        client.complete_job(job_key=job.job_key, data=models.JobCompletionRequest())
    published = client.publish_message(
        data=models.MessagePublicationRequest(
            name="parcel-received", correlation_key=number, time_to_live=60_000
        )
    )
    check(is_key(published.message_key), "a message")


def decision(client: CamundaClient) -> None:
    deployed = client.deploy_resources_from_files(
        [str(next((RESOURCES / "clients").glob("*.dmn")))]
    )
    known = deployed.decisions[0]
    check(is_key(known.decision_definition_key), "a decision")
    evaluated = client.evaluate_decision(
        data=DecisionEvaluationByID(decision_definition_id=known.decision_definition_id)
    )
    check(is_key(evaluated.decision_evaluation_key), "an evaluation")
    deleted = client.delete_resource(
        resource_key=known.decision_requirements_key, data=models.DeleteResourceRequest()
    )
    check(deleted.batch_operation is None, "the deletion of a resource")


def batches(client: CamundaClient) -> None:
    """One call cancels three orders, and another deletes them."""
    number = f"batch-{uuid.uuid4()}"
    variables = {"orderId": number, "amount": 1}
    mine = {"variables": [{"name": "orderId", "value": f'"{number}"'}]}
    for _ in range(3):
        given = models.ProcessInstanceCreationInstructionByIdVariables.from_dict(variables)
        client.create_process_instance(
            data=ProcessCreationById(process_definition_id="order", variables=given)
        )

    def over(created):
        deadline = time.monotonic() + 20
        batch = client.get_batch_operation(batch_operation_key=created.batch_operation_key)
        while batch.state != "COMPLETED" and time.monotonic() < deadline:
            time.sleep(0.05)
            batch = client.get_batch_operation(batch_operation_key=created.batch_operation_key)
        return batch

    canceled = over(client.cancel_process_instances_batch_operation(
        data=models.ProcessInstanceCancellationBatchOperationRequest.from_dict({"filter": mine})
    ))
    check((canceled.operations_total_count, canceled.operations_completed_count) == (3, 3),
          "a batch operation cancels the instances that match a filter")
    found = client.search_batch_operation_items(
        data=models.BatchOperationItemSearchQuery.from_dict(
            {"filter": {"batchOperationKey": canceled.batch_operation_key}}
        )
    )
    check([item.state for item in found.items] == ["COMPLETED"] * 3, "and reports each item")
    deleted = over(client.delete_process_instances_batch_operation(
        data=models.ProcessInstanceDeletionBatchOperationRequest.from_dict({"filter": mine})
    ))
    check(deleted.operations_completed_count == 3, "another deletes them")


def statistics(client: CamundaClient) -> None:
    processes = client.get_process_definition_instance_statistics()
    orders = [it for it in processes.items if it.process_definition_id == "order"]
    check(len(orders) == 1 and orders[0].active_instances_without_incident_count >= 1, "processes counted")
    versions = client.get_process_definition_instance_version_statistics(
        data=models.ProcessDefinitionInstanceVersionStatisticsQuery.from_dict(
            {"filter": {"processDefinitionId": "order"}}
        )
    )
    check(versions.items[0].process_definition_version >= 1, "versions counted")
    client.get_process_definition_message_subscription_statistics()
    client.get_process_instance_statistics_by_error()
    now = datetime.now(UTC)
    window = {"from": (now - timedelta(hours=1)).isoformat(), "to": (now + timedelta(hours=1)).isoformat()}
    types = client.get_job_type_statistics(
        data=models.JobTypeStatisticsQuery.from_dict({"filter": window})
    )
    charged = [it for it in types.items if it.job_type == "charge-card"]
    check(charged[0].created.count >= 1 and charged[0].failed.count >= 1, "jobs counted by type")
    of_type = {"filter": window | {"jobType": "charge-card"}}
    workers = client.get_job_worker_statistics(data=models.JobWorkerStatisticsQuery.from_dict(of_type))
    check("orchestration" in [it.worker for it in workers.items], "and by worker")
    times = client.get_job_time_series_statistics(
        data=models.JobTimeSeriesStatisticsQuery.from_dict(of_type)
    )
    check(sum(it.created.count for it in times.items) == charged[0].created.count, "and by time")
    errors = client.get_job_error_statistics(data=models.JobErrorStatisticsQuery.from_dict(of_type))
    check("again" in [it.error_message for it in errors.items], "and by error")


def searches(client: CamundaClient) -> None:
    """Runs every search without a filter. The client fails if a field is missing."""
    for name in sorted(dir(client)):
        search = getattr(client, name)
        needed = inspect.Parameter.empty
        if name.startswith("search_") and all(
            one.default is not needed or one.kind is one.VAR_KEYWORD
            for one in inspect.signature(search).parameters.values()
        ):
            check(search().page.total_items >= 0, name.replace("_", " "))


def main() -> None:
    name = f"camunda-orchestration-sdk {version('camunda-orchestration-sdk')}"
    print(f"# {name}")
    client = CamundaClient(
        configuration={"CAMUNDA_REST_ADDRESS": REST, "CAMUNDA_AUTH_STRATEGY": "NONE"}
    )
    for step in (state, order, decision, batches, statistics, searches):
        step(client)
    print(f"1..{checks.passed}")


if __name__ == "__main__":
    main()
