#!/usr/bin/env python3
"""Uploads the documents of beegate's file store to a cluster, under their ids.

The environment variable AUTHORIZATION has the header for a secured cluster, such as "Bearer TOKEN".
The directory is not changed, and a second run skips what the cluster already has.
"""

import argparse
import json
import os
import sys
import time
import uuid
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote, urlencode
from urllib.request import Request, urlopen

# Camunda refuses other fields of metadata, so they become custom properties.
KNOWN_FIELDS = ("processDefinitionId", "processInstanceKey", "customProperties")


def send(request: Request) -> bytes:
    if "AUTHORIZATION" in os.environ:
        request.add_unredirected_header("Authorization", os.environ["AUTHORIZATION"])
    with urlopen(request, timeout=600) as response:
        return bytes(response.read())


def metadata_for_cluster(stored: dict[str, Any]) -> dict[str, Any]:
    metadata = {"contentType": stored["content_type"], "fileName": stored["file_name"]}
    if stored["expires_at"]:
        metadata["expiresAt"] = stored["expires_at"]["text"]
    custom = {}
    for name, text in stored["more"]:
        if name in KNOWN_FIELDS:
            metadata[name] = json.loads(text)
        else:
            custom[name] = json.loads(text)
    # Java clients up to 8.7 send a number, which Camunda refuses from 8.8 on.
    if "processInstanceKey" in metadata:
        metadata["processInstanceKey"] = str(metadata["processInstanceKey"])
    if custom:
        metadata["customProperties"] = custom | metadata.get("customProperties", {})
    return {name: value for name, value in metadata.items() if value is not None}


def upload(folder: Path, document: dict[str, Any], cluster: str, query: dict[str, str]) -> None:
    """Uploads a document, and checks that the id and hash in its references lead to its content."""
    content = (folder / "content").read_bytes()
    boundary = uuid.uuid4().hex
    head = (
        f'--{boundary}\r\nContent-Disposition: form-data; name="metadata"\r\nContent-Type: application/json\r\n\r\n'
        f"{json.dumps(metadata_for_cluster(document['metadata']))}\r\n"
        f'--{boundary}\r\nContent-Disposition: form-data; name="file"; filename="document"\r\n\r\n'
    )
    body = head.encode() + content + f"\r\n--{boundary}--\r\n".encode()
    url = f"{cluster}/v2/documents?{urlencode(query | {'documentId': document['id']})}"
    try:
        send(Request(url, body, {"Content-Type": f"multipart/form-data; boundary={boundary}"}))
    except HTTPError as error:
        # The download shows whether the existing document is this one.
        if error.code != 409:
            raise
    reference = urlencode(query | {"contentHash": document["hash"]})
    if send(Request(f"{cluster}/v2/documents/{quote(document['id'], safe='')}?{reference}")) != content:
        raise ValueError("the cluster has another document with this id")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="the value of documents.directory")
    parser.add_argument("cluster", help="the cluster's REST API, as in rest.reads_from")
    parser.add_argument("--store", help="the id of the cluster's store, instead of its default one")
    arguments = parser.parse_args()
    query = {"storeId": arguments.store} if arguments.store else {}
    folders = sorted(file.parent for file in arguments.directory.glob("[!.]*/metadata.json"))
    if not folders:
        parser.error(f"found no documents in {arguments.directory}, or may not read it")
    uploaded = 0
    expired = 0
    failed = 0
    for folder in folders:
        name = folder.name
        try:
            document = json.loads((folder / "metadata.json").read_bytes())
            name = f"{document['id']} of tenant {document.get('tenant', '<default>')}"
            expiry = document["metadata"]["expires_at"]
            if expiry and expiry["at_ms"] <= time.time() * 1000:
                expired += 1
                continue
            upload(folder, document, arguments.cluster.rstrip("/"), query)
            uploaded += 1
        except (OSError, ValueError) as error:
            detail = error.read().decode(errors="replace") if isinstance(error, HTTPError) else ""
            print(f"{name}: {error} {detail}", file=sys.stderr)
            failed += 1
    print(f"{uploaded} in the cluster, {expired} expired, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
