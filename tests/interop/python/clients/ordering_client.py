"""A client for test_orders.py, which describes the protocol."""

import os
import sys

from camunda_orchestration_sdk import CamundaClient, ProcessCreationById, errors, models


def send(client: CamundaClient, action: str, order: str) -> object:
    try:
        if action == "await":
            client.create_process_instance(data=ProcessCreationById(process_definition_id=order, await_completion=True))
        elif action == "doubt":
            key = models.ProcessInstanceCreationInstructionBaseVariables.from_dict({"beegateIdempotencyKey": order})
            client.create_process_instance(data=ProcessCreationById(process_definition_id=order, variables=key))
        else:
            client.publish_message(data=models.MessagePublicationRequest(name=order))
    except errors.ApiError as error:
        return error.status_code
    return "success"


def main() -> None:
    settings = {"CAMUNDA_REST_ADDRESS": f"{os.environ['TEST_TOUR_REST']}/v2", "CAMUNDA_AUTH_STRATEGY": "NONE"}
    with CamundaClient(configuration=settings) as client:
        client.get_topology()
        print("ready", flush=True)
        for line in sys.stdin:
            order = f"python-{line.strip()}"
            print(order, send(client, line.strip(), order), flush=True)


if __name__ == "__main__":
    main()
