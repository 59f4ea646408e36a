"""The safe retry that the manual shows for Python. test_retries.py runs it."""

import time

import httpx
from camunda_orchestration_sdk import CamundaClient, ProcessCreationById, errors, models


def start_order(client: CamundaClient, order_id: int) -> None:
    variables = {"orderId": order_id, "beegateIdempotencyKey": order_id}
    creation = ProcessCreationById(
        process_definition_id="order",
        variables=models.ProcessInstanceCreationInstructionBaseVariables.from_dict(variables),
    )
    for attempt in (1, 2, 3):
        try:
            instance = client.create_process_instance(data=creation)
        except (errors.ApiError, httpx.TransportError) as error:
            if isinstance(error, errors.ApiError) and b'"OUTCOME_UNKNOWN"' in error.content:
                mark_for_review(order_id)
                return
            if attempt == 3:
                raise
            time.sleep(1)
        else:
            mark_started(order_id, instance.process_instance_key)
            return


def mark_started(order_id: int, instance_key: str) -> None:
    print(f"{order_id} started as {instance_key}")


def mark_for_review(order_id: int) -> None:
    print(f"{order_id} needs a review")


if __name__ == "__main__":
    with CamundaClient() as camunda:
        start_order(camunda, 4711)
