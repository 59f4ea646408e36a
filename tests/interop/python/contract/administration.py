"""The scenario for identities, cluster variables, documents and the state of the cluster."""

from session import Session

USER = "ann@example.test"
# For each relation: the operations that add, search and remove a member, and the ids in their path.
MEMBERS = [
    ("assign_user_to_group", "search_users_for_group", "unassign_user_from_group", "sales", USER),
    ("assign_client_to_group", "search_clients_for_group", "unassign_client_from_group", "sales", "app"),
    (
        "assign_mapping_rule_to_group",
        "search_mapping_rules_for_group",
        "unassign_mapping_rule_from_group",
        "sales",
        "staff",
    ),
    ("assign_role_to_user", "search_users_for_role", "unassign_role_from_user", "clerk", USER),
    ("assign_role_to_client", "search_clients_for_role", "unassign_role_from_client", "clerk", "app"),
    ("assign_role_to_group", "search_groups_for_role", "unassign_role_from_group", "clerk", "sales"),
    (
        "assign_role_to_mapping_rule",
        "search_mapping_rules_for_role",
        "unassign_role_from_mapping_rule",
        "clerk",
        "staff",
    ),
    ("assign_user_to_tenant", "search_users_for_tenant", "unassign_user_from_tenant", "north", USER),
    ("assign_client_to_tenant", "search_clients_for_tenant", "unassign_client_from_tenant", "north", "app"),
    ("assign_group_to_tenant", "search_group_ids_for_tenant", "unassign_group_from_tenant", "north", "sales"),
    ("assign_role_to_tenant", "search_roles_for_tenant", "unassign_role_from_tenant", "north", "clerk"),
    (
        "assign_mapping_rule_to_tenant",
        "search_mapping_rules_for_tenant",
        "unassign_mapping_rule_from_tenant",
        "north",
        "staff",
    ),
]
# For each kind of entity: its id field, its id, its search and its other fields.
ENTITIES = {
    "user": ("username", USER, "search_users", {"name": "Ann", "password": "correct horse"}),
    "group": ("groupId", "sales", "search_groups", {"name": "Sales"}),
    "role": ("roleId", "clerk", "search_roles", {"name": "Clerk"}),
    "tenant": ("tenantId", "north", "search_tenants", {"name": "North"}),
    "mapping_rule": (
        "mappingRuleId",
        "staff",
        "search_mapping_rule",
        {"name": "Staff", "claimName": "team", "claimValue": "a"},
    ),
}


def identities(call: Session) -> None:
    call("create_admin_user", body={"username": "root", "password": "battery staple"}, status=403)
    for kind, (field, id, search, fields) in ENTITIES.items():
        call(f"create_{kind}", body={field: id} | fields)
        call(f"create_{kind}", body={field: id} | fields, status=409)
        call(f"update_{kind}", id, body=fields | {"name": "Renamed"})
        call.equal(call(f"get_{kind}", id)["name"], "Renamed", f"the name of an updated {kind}")
        call.items(search)
    call("update_user", USER, body={"email": {"at": "example.test"}}, status=400)
    call.equal(call("get_tenant", "<default>").get("name"), "Default", "the default tenant")
    for add, search, _, owner, member in MEMBERS:
        call(add, owner, member)
        call(add, owner, member, status=409)
        call.items(search, owner)
    call.items("search_roles_for_group", "sales")
    for _, _, remove, owner, member in MEMBERS:
        call(remove, owner, member)
    authorizations(call)
    cluster_variables(call)
    for kind, (_, id, _, _) in ENTITIES.items():
        call(f"delete_{kind}", id)


def authorizations(call: Session) -> None:
    grant = {
        "ownerId": USER,
        "ownerType": "USER",
        "resourceType": "PROCESS_DEFINITION",
        "resourceId": "review",
        "permissionTypes": ["READ_PROCESS_DEFINITION"],
    }
    key = call("create_authorization", body=grant)["authorizationKey"]
    call("create_authorization", body=grant, status=409)
    call("create_authorization", body=grant | {"ownerType": "ROLE", "ownerId": "missing"}, status=404)
    call("update_authorization", key, body=grant | {"permissionTypes": ["READ_PROCESS_INSTANCE"]})
    call("get_authorization", key)
    call.equal(len(call.items("search_authorizations", resourceIds=["review"])), 1, "authorizations of a resource")
    call("search_own_authorizations", body={})
    call("delete_authorization", key)


def cluster_variables(call: Session) -> None:
    for scope, ids in [("global", []), ("tenant", ["north"])]:
        variable = {"name": "limits", "value": {"amount": 1}}
        call(f"create_{scope}_cluster_variable", *ids, body=variable)
        call(f"create_{scope}_cluster_variable", *ids, body=variable, status=409)
        call(f"update_{scope}_cluster_variable", *ids, "limits", body={"value": {"amount": 2}})
        call(f"get_{scope}_cluster_variable", *ids, "limits")
        call.items("search_cluster_variables", scope=scope.upper())
        call(f"delete_{scope}_cluster_variable", *ids, "limits")


def documents(call: Session) -> None:
    file = {"name": "note.txt", "text": "hello"}
    stored = call("create_document", files={"file": file})
    call("create_documents", files={"files": [file, file]})
    id, query = stored["documentId"], {"content_hash": stored["contentHash"]}
    call.equal(call("get_document", id, query=query), "hello", "the content of a document")
    call("create_document_link", id, body={}, query=query, status=400)
    call("delete_document", id)


def secrets(call: Session) -> None:
    references = call("list_secrets", body={})["references"]
    result = call("resolve_secrets", body={"references": [*references, "camunda.secrets.OTHER"]})
    call.equal(result["resolved"], [{"reference": "camunda.secrets.MAIL", "value": "stamp"}], "the secrets")
    call.equal([error["code"] for error in result["errors"]], ["NOT_FOUND"], "an unknown secret")


def cluster(call: Session) -> None:
    call.check(call("get_cluster_status") == {"status": "HEALTHY"}, "the cluster is not healthy")
    for name in ("get_topology", "get_status", "get_license", "get_authentication", "get_system_configuration"):
        call(name)
    call.equal(call("search_audit_logs", body={})["items"], [], "the audit log")
    call("get_audit_log", "1", status=404)
    call("pin_clock", body={"timestamp": 1_900_000_000_000})
    call("reset_clock")
