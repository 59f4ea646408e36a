"""Runs cases on an embedded broker, over REST. Its answers have the form of those of `Reference.java`."""

import http.client
import json

import decisions
from case import Case, Json

# Number of expressions per deployment.
BATCH = 50


class Broker:
    def __init__(self, port: int) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=90)

    def request(self, method: str, path: str, body: str = "", media: str = "application/json") -> tuple[int, Json]:
        self.connection.request(method, f"/v2/{path}", body.encode(), {"Content-Type": media})
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        if response.status not in (200, 400, 404):
            raise RuntimeError(f"{path}: {response.status} {answer} for {body}")
        return response.status, answer

    def deploy(self, name: str, xml: str) -> str | None:
        """Returns the reason if the file is rejected."""
        head = f'--file\r\nContent-Disposition: form-data; name="resources"; filename="{name}"\r\n\r\n'
        body = f"{head}{xml}\r\n--file--\r\n"
        status, answer = self.request("POST", "deployments", body, "multipart/form-data; boundary=file")
        return None if status == 200 else answer["detail"].split(f"'{name}': ", 1)[-1]

    def evaluate(self, id: str, variables: dict[str, Json]) -> Json:
        body = json.dumps({"decisionDefinitionId": id, "variables": variables})
        status, answer = self.request("POST", "decision-definitions/evaluation", body)
        if status != 200 or answer["failureMessage"]:
            return {"failed": answer.get("failureMessage", answer)}
        rules = [rule["ruleId"] for decision in answer["evaluatedDecisions"] for rule in decision["matchedRules"]]
        return {"value": json.loads(answer["output"]), "rules": rules}

    def file(self, case: Case) -> Json:
        if reason := self.deploy("case.bpmn" if case.kind == "model" else "case.dmn", case.text):
            return {"rejected": reason}
        return {"results": [self.evaluate("d", variables) for variables in case.inputs]}

    def expressions(self, cases: list[Case]) -> list[Json]:
        """Evaluates expressions as decisions, because releases before 8.9 have no endpoint for them."""
        body = "".join(decisions.decision(decisions.literal(case.text), f"e{at}") for at, case in enumerate(cases))
        reason = self.deploy("expressions.dmn", decisions.document(body))
        if reason is None:
            return [{"results": [self.evaluate(f"e{at}", case.inputs[0])]} for at, case in enumerate(cases)]
        if len(cases) == 1:
            return [{"rejected": reason}]
        return [answer for case in cases for answer in self.expressions([case])]

    def answers(self, cases: list[Case]) -> list[Json]:
        """All cases must be of one kind."""
        # The gateway may have closed the connection while the libraries were working.
        self.connection.close()
        if cases[0].kind != "expression":
            return [self.file(case) for case in cases]
        return [answer for at in range(0, len(cases), BATCH) for answer in self.expressions(cases[at : at + BATCH])]
