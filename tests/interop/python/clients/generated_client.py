"""Generates a Python client from the served OpenAPI document, and calls every operation with it.

TEST_TOUR_REST is the URL of a gateway with a new embedded broker.
"""

import importlib
import inspect
import os
import subprocess
import sys
import tempfile
import typing
from datetime import UTC, datetime
from io import BytesIO
from pathlib import Path
from typing import Any
from unittest.mock import Mock

REST = os.environ["TEST_TOUR_REST"]
MODEL = Path(__file__).resolve().parents[2] / "resources/one_task.bpmn"
# Parameters that name nothing, by their type.
UNKNOWN = {int: (1 << 51) + 999_999, str: str((1 << 51) + 999_999), datetime: datetime(2020, 1, 1, tzinfo=UTC)}


class Api:
    """The generated package."""

    def __init__(self, folder: Path) -> None:
        # The default hooks only format the code.
        (folder / "config.yaml").write_text("post_hooks: []")
        command = [sys.executable, "-m", "openapi_python_client", "generate", f"--url={REST}/v2/openapi.json"]
        options = ["--meta=none", "--output-path=generated", "--config=config.yaml", "--fail-on-warning"]
        subprocess.run([*command, *options], cwd=folder, check=True)
        sys.path.insert(0, str(folder))
        self.models = importlib.import_module("generated.models")
        self.file = importlib.import_module("generated.types").File
        self.client = importlib.import_module("generated").Client(REST, raise_on_unexpected_status=True, timeout=90)
        self.operations = {
            path.stem: importlib.import_module(f"generated.api.{path.parent.name}.{path.stem}").sync_detailed
            for path in sorted(folder.glob("generated/api/*/[a-z]*.py"))
        }

    def call(self, name: str, status: int, *arguments: Any, **named: Any) -> Any:
        """The parsed response of an operation, which must have this status."""
        response = self.operations[name](*arguments, client=self.client, **named)
        assert response.status_code == status, f"{name}: {response}"
        return response.parsed


def run_a_process(api: Api) -> None:
    models = api.models
    resource = api.file(BytesIO(MODEL.read_bytes()), MODEL.name)
    deployed = api.call("create_deployment", 200, body=models.Deployment(resources=[resource]))
    definition = deployed.deployments[0].process_definition.process_definition_key
    for process in [{"process_definition_id": "one-task"}, {"process_definition_key": definition}]:
        api.call("create_process_instance", 200, body=models.CreateProcessInstance(**process))
    poll = models.ActivateJobs(type_="one-task-job", timeout=600_000, max_jobs_to_activate=1)
    first, second = (api.call("activate_jobs", 200, body=poll).jobs[0] for _ in range(2))
    result = models.CompleteJob.from_dict({"variables": {"paid": True}})
    api.call("complete_job", 204, first.job_key, body=result)
    assert api.call("get_process_instances", 200, first.process_instance_key).state == "COMPLETED"
    assert api.call("complete_job", 404, first.job_key, body=result).title == "NOT_FOUND"
    api.call("fail_job", 204, second.job_key, body=models.FailJob(retries=0))
    assert api.call("fail_job", 409, second.job_key, body=models.FailJob(retries=0)).title == "INVALID_STATE"


def store_a_variable(api: Api) -> None:
    body = api.models.CreateClusterVariable.from_dict({"name": "limit", "value": 5, "metadata": {"unit": "EUR"}})
    assert isinstance(body.metadata, api.models.VariableMetadata)
    assert api.call("create_cluster_variable", 200, body=body).metadata == body.metadata


def call_everything(api: Api) -> None:
    """Sends unknown keys and empty bodies. The client raises an exception if it cannot read a response."""
    statuses = set()
    for name, operation in api.operations.items():
        arguments = {"client": api.client}
        for key, parameter in inspect.signature(operation).parameters.items():
            kind = (*typing.get_args(parameter.annotation), parameter.annotation)[0]
            if key == "body":
                arguments[key] = Mock(spec=kind, to_dict=dict, to_multipart=lambda: [("other", (None, b""))])
            elif key != "client" and parameter.default is parameter.empty:
                arguments[key] = UNKNOWN[kind]
        response = operation(**arguments)
        statuses.add(response.status_code)
        assert response.status_code < 400 or response.parsed.status == response.status_code, f"{name}: {response}"
    assert statuses >= {200, 204, 400, 404}, statuses
    print(f"ok - a generated client read the responses of {len(api.operations)} operations")


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        api = Api(Path(folder))
        run_a_process(api)
        store_a_variable(api)
        call_everything(api)


if __name__ == "__main__":
    main()
