"""The worker that adds a late fee. `python worker.py` runs it against `beegate dev`."""

import asyncio

from camunda_orchestration_sdk import CamundaAsyncClient, ConnectedJobContext, WorkerConfig

LATE_FEE = 5


async def add_late_fee(job: ConnectedJobContext) -> dict[str, object]:
    return {"amount": job.variables.to_dict()["amount"] + LATE_FEE}


async def work(client: CamundaAsyncClient) -> None:
    """Handles jobs until it is cancelled."""
    config = WorkerConfig(job_type="add-late-fee", job_timeout_milliseconds=30_000)
    client.create_job_worker(config=config, callback=add_late_fee)
    await client.run_workers()


if __name__ == "__main__":
    asyncio.run(work(CamundaAsyncClient()))
