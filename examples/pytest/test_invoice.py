"""Tests of invoice.bpmn with its worker."""

import asyncio
import json
from datetime import timedelta
from pathlib import Path

import pytest
from camunda_orchestration_sdk import (
    CamundaAsyncClient,
    MessageCorrelationRequest,
    ProcessCreationById,
    VariableSearchQuery,
)
from conftest import Broker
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


async def final_amount(broker, client, key):
    """The amount when the instance has completed."""
    await broker.completed(key)
    query = VariableSearchQuery.from_dict({"filter": {"processInstanceKey": key, "name": "amount"}})
    found = await client.search_variables(data=query)
    return json.loads(found.items[0].value)


async def test_payment_on_day_13_costs_no_fee(broker, client, invoice):
    broker.advance(timedelta(days=13))
    await client.correlate_message(data=MessageCorrelationRequest(name="payment", correlation_key="i-1"))
    assert await final_amount(broker, client, invoice) == 100


async def test_a_fee_is_added_after_14_days(broker, client, invoice):
    broker.advance(timedelta(days=14))
    assert await final_amount(broker, client, invoice) == 105


async def test_an_invoice_needs_an_id(broker: Broker, client: CamundaAsyncClient) -> None:
    await client.deploy_resources_from_files([Path(__file__).with_name("invoice.bpmn")])
    creation = ProcessCreationById.from_dict({"processDefinitionId": "invoice"})
    instance = await client.create_process_instance(data=creation)
    with pytest.raises(pytest.fail.Exception, match="(?s)has an incident.*invoiceId"):
        await broker.completed(instance.process_instance_key)
