"""Camunda's Python client in front of a secured cluster.

Each argument is a caller: "basic|oauth ID SECRET TENANT STATUS", where STATUS is the HTTP status
it must get.
"""

import os
import sys
from collections.abc import Callable

from camunda_orchestration_sdk import CamundaClient, ProcessCreationById, errors, models


def credentials(kind: str, name: str, secret: str) -> dict[str, str]:
    if kind == "basic":
        return {
            "CAMUNDA_AUTH_STRATEGY": "BASIC",
            "CAMUNDA_BASIC_AUTH_USERNAME": name,
            "CAMUNDA_BASIC_AUTH_PASSWORD": secret,
        }
    return {
        "CAMUNDA_AUTH_STRATEGY": "OAUTH",
        "CAMUNDA_CLIENT_ID": name,
        "CAMUNDA_CLIENT_SECRET": secret,
        "CAMUNDA_OAUTH_URL": os.environ["TEST_TOUR_TOKEN_URL"],
    }


def expect(expected: int, request: Callable[[], object]) -> None:
    try:
        request()
    except errors.ApiError as error:
        if error.status_code != expected:
            raise
    else:
        if expected != 200:
            raise AssertionError(f"expected status {expected}, but the request succeeded")


def correct_user_task(client: CamundaClient, tenant: str) -> None:
    poll = models.JobActivationRequest(
        type_="review", timeout=60_000, max_jobs_to_activate=1, tenant_ids=[tenant]
    )
    [job] = client.activate_jobs(data=poll).jobs
    corrections = models.JobResultCorrections(
        candidate_users=["demo"], candidate_groups=["operators"]
    )
    result = models.JobResultUserTask(type_="userTask", corrections=corrections)
    client.complete_job(job_key=job.job_key, data=models.JobCompletionRequest(result=result))


def check(caller: str) -> None:
    kind, name, secret, tenant, status = caller.split()
    address = {"CAMUNDA_REST_ADDRESS": os.environ["TEST_TOUR_REST"]}
    creation = ProcessCreationById(process_definition_id="order", tenant_id=tenant)
    message = models.MessagePublicationRequest(name="m", correlation_key="k", tenant_id=tenant)
    with CamundaClient(configuration=address | credentials(kind, name, secret)) as client:
        for request in (
            lambda: client.deploy_resources_from_files(["src/cli/arguments/order.bpmn"], tenant),
            lambda: client.create_process_instance(data=creation),
            lambda: client.publish_message(data=message),
        ):
            expect(int(status), request)
        if status == "200":
            correct_user_task(client, tenant)
    print(f"ok - Python: {caller}", flush=True)


for argument in sys.argv[1:]:
    check(argument)
