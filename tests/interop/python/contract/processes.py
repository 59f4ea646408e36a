"""The scenario for deployments, process instances and all that they consist of."""

import json
from datetime import timedelta
from pathlib import Path
from typing import Any

from catalogue import NOW
from session import Session

RESOURCES = Path(__file__).resolve().parents[2] / "resources"
FROM, TO = (NOW - timedelta(hours=1)).isoformat(), (NOW + timedelta(hours=1)).isoformat()
Item = dict[str, Any]


def resource(path: str) -> dict[str, str]:
    return {"name": Path(path).name, "text": (RESOURCES / path).read_text()}


def deploy(call: Session, *resources: dict[str, str]) -> dict[str, Item]:
    """The deployed entities: processes by their ids, and others by their kind."""
    deployed = call("create_deployment", files={"resources": list(resources)})["deployments"]
    return {it.get("processDefinitionId", kind): it for one in deployed for kind, it in one.items() if it}


def start(call: Session, process: str, **more: Any) -> str:
    return call("create_process_instance", body={"processDefinitionId": process, **more})["processInstanceKey"]


def activate(call: Session, job_type: str, instance: str) -> Item:
    request = {"type": job_type, "worker": "contract", "timeout": 600_000, "maxJobsToActivate": 100}
    jobs = call("activate_jobs", body=request | {"requestTimeout": 30_000})["jobs"]
    return next(job for job in jobs if job["processInstanceKey"] == instance)


def definitions(call: Session) -> None:
    script = {"name": "robot.rpa", "text": json.dumps({"id": "robot", "script": "*** Tasks ***"})}
    files = map(resource, ["contract/processes.bpmn", "clients/decision.dmn", "clients/form.form"])
    deployed = deploy(call, *files, script)
    review, shipping = (deployed[name]["processDefinitionKey"] for name in ("review", "shipping"))
    found = call.items("search_process_definitions", processDefinitionId="review")
    call.equal([it["processDefinitionKey"] for it in found], [review], "the key of a deployment in a search")
    call("get_process_definition", review)
    call("get_process_definition_xml", review)
    call.equal(call("get_start_process_form", review)["formId"], "tour-form", "the start form")
    call("get_start_process_form", shipping, status=204)
    call("get_form_by_key", deployed["form"]["formKey"])
    key = deployed["resource"]["resourceKey"]
    for name in ("get_resource", "get_resource_content", "get_resource_content_binary"):
        call(name, key)
    call.items("search_resources")
    call("get_agent_definition", call.items("search_agent_definitions")[0]["agentDefinitionKey"])
    call("delete_resource", key, body={})
    call("create_deployment", files={"resources": [{"name": "broken.bpmn", "text": "<"}]}, status=400)
    model = resource("contract/processes.bpmn")
    start_event = '<bpmn:startEvent id="shipping-start"'
    dangling = f"{start_event}><bpmn:outgoing>missing</bpmn:outgoing></bpmn:startEvent>"
    model["text"] = model["text"].replace(f"{start_event} />", dangling)
    call("create_deployment", files={"resources": [model]}, status=400)

    decision = call.items("search_decision_definitions")[0]
    call.items("search_decision_requirements")
    for name in ("get_decision_definition", "get_decision_definition_xml"):
        call(name, decision["decisionDefinitionKey"])
    for name in ("get_decision_requirements", "get_decision_requirements_xml"):
        call(name, decision["decisionRequirementsKey"])


def decisions(call: Session) -> None:
    request = {"decisionDefinitionId": "tour-decision", "variables": {"amount": 5}}
    first, second = (call("evaluate_decision", body=request)["decisionEvaluationKey"] for _ in range(2))
    call("evaluate_decision", body={"decisionDefinitionId": "missing"}, status=404)
    found = call.items("search_decision_instances", decisionEvaluationKey=first)
    call("get_decision_instance", found[0]["decisionEvaluationInstanceKey"])
    call("delete_decision_instance", first)
    batch(call, "delete_decision_instances_batch_operation", {"filter": {"decisionEvaluationKey": second}})
    call("evaluate_expression", body={"expression": "={sum: a + 1}", "variables": {"a": 1}})
    warned = call("evaluate_expression", body={"expression": "={sum: missing + 1}"})
    call.check(bool(warned["warnings"]), "an unknown variable gives no warning")


def jobs_and_incidents(call: Session) -> None:
    root = start(call, "caller", variables={"amount": 50}, tags=["urgent"], businessId="order-1")
    called = call.items("search_process_instances", parentProcessInstanceKey=root)[0]
    instance, definition = called["processInstanceKey"], called["processDefinitionKey"]
    call.equal(len(call("get_process_instance_call_hierarchy", instance)), 2, "the call hierarchy")
    job = activate(call, "pack", instance)
    key, element = job["jobKey"], job["elementInstanceKey"]
    call.equal(job["rootProcessInstanceKey"], root, "the root instance of a job")
    call("update_job", key, body={"changeset": {"retries": 2, "timeout": 600_000}})
    call("fail_job", key, body={"retries": 0, "errorMessage": "no boxes"})
    call("fail_job", key, body={"retries": 0}, status=409)
    incident = call.items("search_incidents", processInstanceKey=instance)[0]["incidentKey"]
    call("get_incident", incident)
    call.items("search_process_instance_incidents", root)
    call.items("search_element_instance_incidents", element)
    error = call.items("get_process_instance_statistics_by_error")[0]["errorHashCode"]
    call.items("get_process_instance_statistics_by_definition", errorHashCode=error)
    call("update_job", key, body={"changeset": {"retries": 1}})
    call("resolve_incident", incident, body={})
    activate(call, "pack", instance)
    call("create_element_instance_variables", element, body={"variables": {"box": "large"}, "local": True})
    call("get_variable", call.items("search_variables", scopeKey=element)[0]["variableKey"])
    call.items("search_process_definition_variable_names", definition)
    call.items("search_element_instance_wait_states")
    call("complete_job", key, body={"variables": {"packed": True}})
    call("throw_job_error", activate(call, "ship", instance)["jobKey"], body={"errorCode": "closed"})
    call.items("search_jobs")
    call.items("search_element_instances")
    call.items("search_decision_instances", processInstanceKey=root)
    call("get_element_instance", element)
    for name in ("", "_sequence_flows", "_statistics", "_wait_state_statistics"):
        call(f"get_process_instance{name}", instance)
    call.items("get_process_definition_statistics", definition)
    call.items("get_process_definition_instance_statistics")
    call.items("get_process_definition_instance_version_statistics", processDefinitionId="shipping")
    for name in ("type", "worker", "time_series", "error"):
        call.items(f"get_job_{name}_statistics", **{"from": FROM, "to": TO, "jobType": "pack"})
    call("get_global_job_statistics", query={"from_": FROM, "to": TO})
    call("get_usage_metrics", query={"start_time": FROM, "end_time": TO, "with_tenants": True})
    finished(call, call("resolve_process_instance_incidents", instance))
    batch(call, "resolve_incidents_batch_operation", {"filter": {"processInstanceKey": instance}})
    call("cancel_process_instance", root, body={})


def user_tasks(call: Session) -> None:
    listener = {"type": "audit", "eventTypes": ["creating"]}
    call("create_global_task_listener", body=listener | {"id": "audit"})
    call("create_global_task_listener", body=listener | {"id": "audit"}, status=409)
    call("update_global_task_listener", "audit", body=listener | {"retries": 5})
    call("get_global_task_listener", "audit")
    call.items("search_global_task_listeners", eventTypes=["creating"])
    instance = start(call, "review", variables={"amount": 5})
    call("complete_job", activate(call, "audit", instance)["jobKey"], body={"result": {"type": "userTask"}})
    call("delete_global_task_listener", "audit")
    task = call.items("search_user_tasks", processInstanceKey=instance, state="CREATED")[0]["userTaskKey"]
    call("assign_user_task", task, body={"assignee": "ann"})
    call("assign_user_task", task, body={"assignee": "bob", "allowOverride": False}, status=409)
    call("update_user_task", task, body={"changeset": {"dueDate": TO, "candidateGroups": ["sales"], "priority": 70}})
    call("get_user_task", task)
    call("get_user_task_form", task)
    call.items("search_user_task_variables", task)
    call.items("search_user_task_effective_variables", task)
    call("search_user_task_audit_logs", task, body={})
    call("unassign_user_task", task)
    call("complete_user_task", task, body={"variables": {"approved": True}})
    second = call.items("search_user_tasks", processInstanceKey=instance, elementId="file")[0]
    call("get_user_task_form", second["userTaskKey"], status=204)
    call.items("search_user_tasks")
    call.items("search_jobs", kind="TASK_LISTENER")


def events(call: Session) -> None:
    instance = start(call, "waiting", variables={"id": "a"})
    call.items("search_message_subscriptions", processInstanceKey=instance)
    call.items("get_process_definition_message_subscription_statistics")
    call.items("search_element_instance_wait_states", waitStateType="MESSAGE")
    call("correlate_message", body={"name": "reply", "correlationKey": "a"})
    call("correlate_message", body={"name": "reply", "correlationKey": "nobody"}, status=404)
    call.items("search_element_instance_wait_states", waitStateType="SIGNAL")
    call("broadcast_signal", body={"signalName": "go"})
    call.items("search_element_instance_wait_states", waitStateType="TIMER")
    call("publish_message", body={"name": "request", "correlationKey": ""})
    call.items("search_correlated_message_subscriptions", messageName="request")
    call.items("search_correlated_message_subscriptions", messageName="reply")
    call.items("search_message_subscriptions")
    started = call("evaluate_conditionals", body={"variables": {"temperature": 35}})
    call.equal(len(started["processInstances"]), 1, "the instances that a condition started")
    options = call.items("search_element_instances", processInstanceKey=start(call, "choice"), elementId="options")
    request = {"elements": [{"elementId": "option"}]}
    call("activate_ad_hoc_sub_process_activities", options[0]["elementInstanceKey"], body=request)


def task_testing(call: Session) -> None:
    """The calls with which Modeler tests one task: it runs that task alone, and polls for the result."""
    version = tuple(map(int, call("get_topology")["gatewayVersion"].split(".")[:2]))
    call.check(version >= (8, 8), f"Modeler does not test tasks on {version}")
    request = {
        "processDefinitionKey": call.items("search_process_definitions", name="Caller")[0]["processDefinitionKey"],
        "variables": {"amount": 5},
        "startInstructions": [{"elementId": "decide"}],
        "runtimeInstructions": [{"type": "TERMINATE_PROCESS_INSTANCE", "afterElementId": "decide"}],
    }
    instance = call("create_process_instance", body=request)["processInstanceKey"]
    call.items("search_process_instances", processInstanceKey=instance, state="TERMINATED")
    elements = call.items("search_element_instances", processInstanceKey=instance)
    call.equal([(it["elementId"], it["state"]) for it in elements], [("decide", "COMPLETED")], "the tested task")
    variables = call.items("search_variables", processInstanceKey=instance, name="size")
    call.equal(variables[0]["value"], '"small"', "the result of the tested task")


def finished(call: Session, started: Item) -> None:
    key = started["batchOperationKey"]
    call.until(lambda: call("get_batch_operation", key)["state"] == "COMPLETED", started["batchOperationType"])
    call.items("search_batch_operations", batchOperationKey=key)
    # The items of this type have no process instance, which only the schemas of 8.10 allow.
    if started["batchOperationType"] != "DELETE_DECISION_INSTANCE" or call.sdk is call.fallback:
        call("search_batch_operation_items", body={"filter": {"batchOperationKey": key}})


def batch(call: Session, name: str, body: Item) -> None:
    finished(call, call(name, body=body))


def changes(call: Session) -> None:
    """Changes of running instances, one by one and as batch operations."""
    one, other = start(call, "shipping"), start(call, "shipping")
    model = resource("contract/processes.bpmn")
    newer = deploy(call, model | {"text": model["text"].replace('value="first"', 'value="second"')})
    plan = {
        "targetProcessDefinitionKey": newer["shipping"]["processDefinitionKey"],
        "mappingInstructions": [{"sourceElementId": "pack", "targetElementId": "pack"}],
    }
    only = {"filter": {"processInstanceKey": other}}
    call("migrate_process_instance", one, body=plan)
    batch(call, "migrate_process_instances_batch_operation", only | {"migrationPlan": plan})
    call("modify_process_instance", one, body={"activateInstructions": [{"elementId": "ship"}]})
    moves = [{"sourceElementId": "pack", "targetElementId": "ship"}]
    batch(call, "modify_process_instances_batch_operation", only | {"moveInstructions": moves})
    call.items("search_batch_operation_items", processInstanceKey=other)
    call("delete_process_instance", one, status=409)
    call("cancel_process_instance", one)
    call("delete_process_instance", one)
    batch(call, "cancel_process_instances_batch_operation", only)
    batch(call, "delete_process_instances_batch_operation", only)
    call("create_process_instance", body={"processDefinitionId": "missing"}, status=404)
    waiting = {"processDefinitionId": "shipping", "awaitCompletion": True, "requestTimeout": 1}
    # These SDKs would start the process again after a 504.
    call("create_process_instance", body=waiting, status=500 if call.sdk.name in ("Go", "Rust") else 504)


def batch_control(call: Session) -> None:
    """A batch operation can be suspended only while it runs, so this starts larger ones until one is caught."""
    for size in (50, 200, 800, 3200):
        for _ in range(size):
            start(call, "waiting", variables={"id": "many"})
        everything = {"filter": {"processDefinitionId": "waiting"}}
        key = call("cancel_process_instances_batch_operation", body=everything)["batchOperationKey"]
        if call.attempt("suspend_batch_operation", key) and call.attempt("resume_batch_operation", key):
            if call.attempt("cancel_batch_operation", key):
                return
    call.check(False, "no batch operation could be suspended, resumed and cancelled")


def agents(call: Session) -> None:
    instance = start(call, "shipping", startInstructions=[{"elementId": "ship"}])
    # Not every SDK knows leases.
    request = {"type": "ship", "timeout": 600_000, "maxJobsToActivate": 100, "withLease": True}
    jobs = call.http.post("/v2/jobs/activation", json=request).json()["jobs"]
    job = next(job for job in jobs if job["processInstanceKey"] == instance)
    writer = {name: job[name] for name in ("elementInstanceKey", "jobKey", "jobLeaseToken")}
    text = [{"contentType": "TEXT", "text": "Ship it."}]
    item = {"loopIteration": 1, "content": text, "producedAt": NOW.isoformat()}
    setup = item | {"historyItemId": "1", "role": "CONFIGURATION", "model": "m", "provider": "p", "systemPrompt": text}
    setup["tools"] = [{"name": "weigh", "description": None, "elementId": None}]
    key = call("create_agent_instance", body=writer | {"history": [setup]})["agentInstanceKey"]
    answer = item | {"historyItemId": "2", "role": "ASSISTANT", "metrics": {"inputTokens": 5}}
    answer["toolCalls"] = [{"toolCallId": "c", "toolName": "weigh", "elementId": None, "arguments": {"parcel": 1}}]
    call("update_agent_instance", key, body=writer | {"status": "THINKING", "history": [answer]})
    header = job["customHeaders"]["io.camunda.zeebe:agentDefinitionKey"]
    call.equal(call("get_agent_instance", key)["agentDefinitionKey"], header, "the definition of an agent")
    call.equal(len(call.items("search_agent_instance_history", key)), 1, "the committed items")
    call.http.post(f"/v2/jobs/{job['jobKey']}/completion", json={"jobLeaseToken": job["jobLeaseToken"]})
    call.equal(len(call.items("search_agent_instance_history", key)), 2, "the items after the completion")
    call.items("search_agent_instances", status="COMPLETED", elementInstanceKeys=[job["elementInstanceKey"]])


def of_8_10(call: Session) -> None:
    """Features whose results have constants that an SDK of 8.9 does not know. They come last."""
    instance = start(call, "shipping")
    only = {"filter": {"processInstanceKey": instance}}
    call("assign_process_instance_business_id", instance, body={"businessId": "order-2"})
    call("suspend_process_instance", instance, body={})
    call.equal(call("get_process_instance", instance)["state"], "SUSPENDED", "a suspended instance")
    call("suspend_process_instance", instance, status=409)
    call("resume_process_instance", instance, body={})
    batch(call, "suspend_process_instances_batch_operation", only)
    batch(call, "resume_process_instances_batch_operation", only)
    batch(call, "update_jobs_batch_operation", only | {"changeset": {"retries": 9}})
    tagged = {"processDefinitionId": "shipping", "processDefinitionVersionTag": "first"}
    call.equal(call("create_process_instance", body=tagged)["processDefinitionVersion"], 1, "the tagged version")
    call("create_process_instance", body=tagged | {"processDefinitionVersionTag": "third"}, status=404)
