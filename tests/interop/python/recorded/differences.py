"""Scenarios that the replay skips, and responses where beegate differs on purpose. See replay.py.
"""

# Scenarios that need a differently configured gateway.
SUITES = {
    "grpc/20-multitenancy-without-identity": "multitenancy",
    "rest/20-multitenancy-without-identity": "multitenancy",
    "grpc/21-identity-multitenancy": "identity",
    "rest/21-identity-multitenancy": "identity",
    "grpc/22-no-brokers-known": "no-brokers",
    "rest/22-no-brokers-known": "no-brokers",
}

# Scenarios that are never replayed, with the reason.
NOT_REPLAYED = {
    "grpc/23-overload": "not a sequence: hard_times.py compares it",
    "rest/23-overload": "not a sequence: hard_times.py compares it",
    "grpc/24-broker-lost": "kills the broker: hard_times.py compares it",
    "rest/24-broker-lost": "kills the broker: hard_times.py compares it",
}

# Exchange → (reason, the expected part of beegate's response).
_TOO_LARGE = (
    "no body over rest.max_body_size is read; the JVM gateway reads all of it and refuses it later",
    {"status": 413},
)
_LIMIT_NAMED = ("the response names the limit", {"status": 413})
_IMPOSSIBLE_KEY = "a key that no partition can have is not found, as in patches of 8.6"
_NO_VERDICT = "an outage of Identity is no verdict on the caller"
_NO_DECISION = "an unknown decision is not found, as in 8.8"
_UNKNOWN_FIELD = ("an unknown field is refused, as in 8.8", {"status": 400})
INTENDED_DIFFERENCES: dict = {
    "rest/03-process-instances/unknown field is ignored": _UNKNOWN_FIELD,
    "rest/03-process-instances/8.5-style field names are ignored": _UNKNOWN_FIELD,
    "grpc/12-decision/neither": (_NO_DECISION, {"code": "NOT_FOUND"}),
    "grpc/12-decision/unknown id": (_NO_DECISION, {"code": "NOT_FOUND"}),
    "grpc/12-decision/unknown key": (_NO_DECISION, {"code": "NOT_FOUND"}),
    "rest/07-decisions/unknown id": (_NO_DECISION, {"status": 404}),
    "rest/07-decisions/unknown key": (_NO_DECISION, {"status": 404}),
    "rest/02-deployments/larger than 4 MB": _LIMIT_NAMED,
    "rest/03-process-instances/requestTimeout is ignored: the gateway default of 15 s applies": (
        "requestTimeout applies, as in gRPC", {"status": 504}
    ),
    "rest/14-size-limits/multipart over 4 MiB": _LIMIT_NAMED,
    "grpc/08-fail-job-incident/update timeout negative": (
        "the embedded broker times a job out at its deadline, not at the next full second",
        {"code": "FAILED_PRECONDITION"},
    ),
    "grpc/02-deploy/unknown extension": ("any file can be deployed, as in 8.10", {"code": "OK"}),
    "rest/02-deployments/unknown extension": (
        "any file can be deployed, as in 8.10", {"status": 200}
    ),
    "grpc/20-multitenancy-without-identity/DeployProcess": (
        "it deploys to the default tenant, which this caller lacks; brokers of 8.6 did not check that",
        {"code": "PERMISSION_DENIED"},
    ),
    "rest/21-identity-multitenancy/deploy t2": ("a refused tenant gets 403, as in 8.8", {"status": 403}),
    "grpc/21-identity-multitenancy/tenants endpoint fails": (_NO_VERDICT, {"code": "UNAVAILABLE"}),
    "rest/21-identity-multitenancy/tenants endpoint fails": (_NO_VERDICT, {"status": 503}),
    "rest/01-get/status (8.8)": ("served, as in 8.8", {"status": 204, "body_text": ""}),
    "rest/01-get/authentication/me (8.8)": ("served, as in 8.8", {"status": 200}),
    "rest/01-get/topology with vendor accept string keys": (
        "keys as strings are served, as in 8.7", {"status": 200}
    ),
    "rest/01-get/swagger": ("no Swagger UI is served", {"status": 404}),
    "rest/02-deployments/multipart without boundary": (
        "this is a client error, not a server error",
        {"status": 400},
    ),
    "rest/04-bad-input/wrong accept": (
        "browsers get beegate's web page",
        {"status": 406, "headers": {"accept": "application/json, application/problem+json",
                                    "content-type": "text/html;charset=UTF-8"}},
    ),
    "rest/04-bad-input/vendor content type": (
        "the media types of 8.7 are accepted, and this body lacks required fields",
        {"status": 400},
    ),
    "rest/04-bad-input/huge body (5 MB of variables)": _TOO_LARGE,
    "rest/08-incidents-variables-resources/resolve unknown": (
        "a resolution has no body, so it needs no Content-Type, as in 8.8",
        {"status": 404},
    ),
    "rest/09-documents/content of that document": (
        "a stored document can be read; the JVM gateway recreates its store for every request",
        {"status": 200, "body_text": "hello"},
    ),
    "rest/09-documents/create with metadata part without content type": (
        "only JSON is accepted", {"status": 415}
    ),
    "rest/09-documents/get unknown store": (
        "this is a client error, not a server error", {"status": 400}
    ),
    "rest/09-documents/link no expiry": (
        "the error names the field; the JVM gateway names a Java parameter", {"status": 400}
    ),
    "rest/11-admin/patch authorization bad enum": (
        "the endpoint is not supported, so the body is not parsed",
        {"status": 400},
    ),
    "rest/14-size-limits/5 MB of variables: rejected by the broker": _TOO_LARGE,
    "rest/14-size-limits/string longer than 20,000,000 characters: rejected by the JSON parser":
        _TOO_LARGE,
    "rest/11-admin/create user": ("users can be created, as in 8.8", {"status": 201}),
    "rest/22-no-brokers-known/publish": ("clients may retry, as in patches of 8.6", {"status": 503}),
    "rest/03-process-instances/cancel key 0": (_IMPOSSIBLE_KEY, {"status": 404}),
    "rest/05-jobs/complete key 0": (_IMPOSSIBLE_KEY, {"status": 404}),
} | {
    f"grpc/{name}": (_IMPOSSIBLE_KEY, {"code": "NOT_FOUND"})
    for name in (
        "05-cancel/key 0",
        "05-cancel/key -1",
        "05-cancel/key 1 (partition 0)",
        "05-cancel/key 2^51-1",
        "07-complete-job/key 0",
        "08-fail-job-incident/resolve key 0",
        "08-fail-job-incident/fail key 0",
        "13-set-variables/key 0",
        "14-modify/key 0",
        "16-delete-resource/key 0",
    )
} | {
    f"rest/{name}": (
        "an unknown path gets a problem document, as in 8.8",
        {"status": 404, "body_json": {
            "type": "about:blank", "title": "Not Found", "status": 404,
            "detail": "{{any:string}}", "instance": "{{any:string}}",
        }},
    )
    for name in (
        "01-get/topology trailing slash",
        "01-get/unknown path",
        "01-get/unknown path POST json",
        "01-get/root",
        "01-get/v2 root",
        "01-get/path traversal",
        "01-get/actuator is not on this port",
        "21-identity-multitenancy/unknown path with token",
    )
} | {
    f"rest/01-get/query {name}": ("the embedded broker serves searches", {"status": status})
    for name, status in (
        ("search is off by default", 200),
        ("user tasks search", 200),
        ("incidents search", 200),
        ("incident by key", 404),
        ("decision definitions search", 200),
        ("decision xml", 404),
        ("decision requirements search", 200),
        ("decision instances search", 200),
        ("flownode instances search", 404),
        ("users search", 200),
    )
} | {
    f"rest/20-multitenancy-without-identity/{name}": (
        "recorded while the database was down; strict 8.6 mode has no searches",
        {"status": status},
    )
    for name, status in (
        ("query enabled, database down: process instances", 404),
        # The path matches a user task route that has a different method.
        ("query enabled, database down: user tasks", 405),
        ("query enabled, database down: incident by key", 404),
        ("query enabled, bad sort", 404),
    )
}

# Fields of REST bodies that were added after 8.6: (field, reason).
ADDED = {
    "jobKey": "jobs also have their key under its 8.8 name",
    "kind": "jobs report whether they belong to a listener, as in 8.8",
    "listenerEventType": "jobs report the listener's event type, as in 8.8",
    "decisionEvaluationKey": "evaluations also have their key under its 8.8 name",
    "userTask": "listener jobs include their user task, as in 8.8",
    "tags": "jobs and new instances have tags, as in 8.8",
    "businessId": "jobs and new instances have a business id, as in 8.9",
    "rootProcessInstanceKey": "jobs name the root of their instance, as in 8.9",
    "priority": "jobs have a priority, as in 8.10",
    "physicalTenantId": "jobs name their physical tenant, as in 8.10",
    "decisionEvaluationInstanceKey": "evaluated decisions have a key, as in 8.8",
    "decisionDefinitionType": "evaluated decisions report their type, as in 8.8",
    "brokers": "the topology has this list even if it is empty, as 8.9 requires",
    "clusterId": "the topology has a cluster id, as in 8.9",
    "lastCompletedChangeId": "the topology reports the last change, as in 8.8",
    "brokerId": "brokers have an id with their zone, as in 8.10",
    "state": "partitions report the state of each replica, as in 8.10",
    "expiresAt": "the licence reports its expiry, as in 8.8",
    "isCommercial": "the licence reports whether it is commercial, as in 8.8",
    "camunda.document.type": "documents also have their type under its 8.7 name",
    "message": "a wrong media type names the right one",
    "contentHash": "documents carry their hash, as in 8.7",
}

# The same for 405, 406 and 415 only, because other bodies have fields of these names.
ADDED_TO_ROUTING_ERRORS = {
    name: f"routing errors have the {name} of a problem, as in 8.8"
    for name in ("type", "title", "detail", "instance")
}

# Matches the embedded broker's errors for unsupported features.
EMBEDDED_LACKS = r"[Tt]he embedded broker|currently not supported"

# Messages that differ between the gateways: (reason, pattern to mask in both, replacement).
TEXTS: list = [
    (
        "each JSON parser describes the location of a syntax error differently",
        r"\n at (\[Source: REDACTED .*; line: (\d+), column: \d+\]|line: (\d+), column: \d+: .*)",
        r"\n at line \2\3",
    ),
    (
        "the error names the null field; the JVM gateway reports a NullPointerException",
        r"^(Cannot invoke \".*|[\w.\[\]]+ must not be null)$",
        "(a member is null)",
    ),
    ("an unreadable body is explained", r"(?<=^Failed to read request): .*$", ""),
    ("a missing part is explained", r"(?<=' is not present\.) It must be a file: .*$", ""),
    ("a timeout of an awaited result is explained", r"\. The instance may have started, .*$", ""),
    ("a gateway without brokers says so", r"[:;] this gateway knows no broker\. .*$", ""),
    ("topics of brokers have a prefix, as in 8.10", r"(?<=Request )default-(?=command-api)", ""),
    (
        "a timeout names the partition",
        r"(?<=S) \(partition \d+\)$|(?<=request timed out between gateway and broker): Request .*$",
        "",
    ),
]
