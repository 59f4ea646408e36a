"""The safe retry that the manual shows for Python. test_retries.py runs it."""

import time

import httpx
from camunda_orchestration_sdk import CamundaClient, ProcessCreationById, errors, models


def start_order(client: CamundaClient, order_id: int) -> str:
    variables = {"orderId": order_id, "beegateIdempotencyKey": order_id}
    creation = ProcessCreationById(
        process_definition_id="order",
        variables=models.ProcessInstanceCreationInstructionBaseVariables.from_dict(variables),
    )
    for _ in range(2):
        try:
            return client.create_process_instance(data=creation).process_instance_key
        except (errors.ApiError, httpx.TransportError):
            time.sleep(1)
    return client.create_process_instance(data=creation).process_instance_key


if __name__ == "__main__":
    with CamundaClient() as camunda:
        print(start_order(camunda, 4711))
