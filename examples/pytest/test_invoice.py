"""Tests of invoice.bpmn with its worker."""

import asyncio
import json
from datetime import timedelta
from pathlib import Path

import pytest
from camunda_orchestration_sdk import (
    MessageCorrelationRequest,
    ProcessCreationById,
    VariableSearchQuery,
)
from worker import work


@pytest.fixture
async def invoice(client):
    """The key of a new instance, while the worker runs."""
    await client.deploy_resources_from_files([Path(__file__).with_name("invoice.bpmn")])
    creation = {"processDefinitionId": "invoice", "variables": {"invoiceId": "i-1", "amount": 100}}
    instance = await client.create_process_instance(data=ProcessCreationById.from_dict(creation))
    worker = asyncio.create_task(work(client))
    yield instance.process_instance_key
    worker.cancel()
    await asyncio.wait([worker])


async def final_amount(client, key):
    """Waits until the instance has completed."""
    async with asyncio.timeout(60):
        while (await client.get_process_instance(key)).state != "COMPLETED":
            await asyncio.sleep(0.05)
    query = VariableSearchQuery.from_dict({"filter": {"processInstanceKey": key, "name": "amount"}})
    found = await client.search_variables(data=query)
    return json.loads(found.items[0].value)


async def test_payment_on_day_13_costs_no_fee(broker, client, invoice):
    broker.advance(timedelta(days=13))
    await client.correlate_message(data=MessageCorrelationRequest(name="payment", correlation_key="i-1"))
    assert await final_amount(client, invoice) == 100


async def test_a_fee_is_added_after_14_days(broker, client, invoice):
    broker.advance(timedelta(days=14))
    assert await final_amount(client, invoice) == 105
