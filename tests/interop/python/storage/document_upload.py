"""Runs the manual's step that moves a file store's documents to a cluster. Another process is that cluster."""

import base64
import json
import os
import re
import shlex
import subprocess
import tempfile
import time
import urllib.request
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import quote

from launcher import gateway

ROOT = Path(__file__).resolve().parents[4]
AUTHORIZATION = "Basic " + base64.b64encode(b"demo:demo").decode()


def call(url, body=None, content_type="application/json"):
    headers = {"Authorization": AUTHORIZATION, "Content-Type": content_type}
    with urllib.request.urlopen(urllib.request.Request(url, body, headers), timeout=60) as response:
        return response.read()


def store(rest, document_id, content, metadata):
    head = '--b\r\nContent-Disposition: form-data; name="metadata"\r\nContent-Type: application/json\r\n\r\n'
    head += json.dumps(metadata) + '\r\n--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\n'
    url = f"{rest}/v2/documents?documentId={quote(document_id, safe='')}"
    return json.loads(call(url, head.encode() + content + b"\r\n--b--\r\n", "multipart/form-data; boundary=b"))


def step(directory, cluster, **variables):
    page = (ROOT / "docs/reference/apis.md").read_text()
    command = re.search(r"`(python3 deploy/upload-documents\.py [^`]*)`", page)[1]
    words = [{"DIRECTORY": str(directory), "URL": cluster}.get(word, word) for word in shlex.split(command)]
    done = subprocess.run(words, cwd=ROOT, env=os.environ | variables, capture_output=True, text=True, timeout=120)
    return done.returncode, done.stdout.strip(), done.stderr


def files(directory):
    return "documents.store=file", f"documents.directory={directory}"


def main(folder):
    old = folder / "old"
    contents = {"invoice 1/ü": bytes(range(256)) * 400, "empty": b"", "taken": b"ours"}
    metadata = {"fileName": "Rechnung ü.pdf", "contentType": "application/pdf", "expiresAt": "2999-01-01T00:00Z"}
    with gateway(*files(old)) as source:
        more = {"order": 7, "processInstanceKey": 9}
        references = [store(source.rest, *item, metadata | more) for item in contents.items()]
        expiry = datetime.now(UTC) + timedelta(seconds=1)
        store(source.rest, "expired", b"x", {"expiresAt": expiry.isoformat()})
    time.sleep(max(0, expiry.timestamp() - time.time()))

    with gateway(*files(folder / "cluster"), "broker.authorizations=true") as cluster:
        user = {"username": "demo", "password": "demo", "name": "Demo", "email": "demo@example.com"}
        setup = urllib.request.Request(f"{cluster.rest}/v2/setup/user", json.dumps(user).encode())
        setup.add_header("Content-Type", "application/json")
        urllib.request.urlopen(setup, timeout=60).close()
        assert step(old, cluster.rest)[:2] == (1, "0 in the cluster, 1 expired, 3 failed")
        for wrong in (folder, folder / "missing"):
            code, _, errors = step(wrong, cluster.rest)
            assert code == 2 and "found no documents" in errors, errors

        store(cluster.rest, "taken", b"theirs", {})
        code, summary, errors = step(old, cluster.rest, AUTHORIZATION=AUTHORIZATION)
        assert (code, summary) == (1, "2 in the cluster, 1 expired, 1 failed"), errors
        assert errors.startswith("taken of tenant <default>: "), errors

        removal = urllib.request.Request(f"{cluster.rest}/v2/documents/taken", method="DELETE")
        removal.add_header("Authorization", AUTHORIZATION)
        urllib.request.urlopen(removal, timeout=60).close()
        assert step(old, cluster.rest, AUTHORIZATION=AUTHORIZATION) == (0, "3 in the cluster, 1 expired, 0 failed", "")

        for reference in references:
            query = f"storeId={reference['storeId']}&contentHash={reference['contentHash']}"
            content = call(f"{cluster.rest}/v2/documents/{quote(reference['documentId'], safe='')}?{query}")
            assert content == contents[reference["documentId"]]
    stored = [json.loads(file.read_bytes())["metadata"] for file in (folder / "cluster").glob("*/metadata.json")]
    assert len(stored) == 3
    for found in stored:
        assert [found["file_name"], found["content_type"], found["expires_at"]["text"]] == list(metadata.values())
        assert found["more"] == [["processInstanceKey", '"9"'], ["customProperties", '{"order": 7}']]
    print("documents keep their ids, hashes and metadata in the cluster")


with tempfile.TemporaryDirectory() as temporary:
    main(Path(temporary))
