"""A policy service for Traefik: beegate identifies the user, who may make only the listed calls."""

import json
import re
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

READ = r"GET /v2/topology|POST /gateway_protocol.Gateway/Topology|POST /grpc.reflection.*Info"
CREATE = r"POST /v2/process-instances|POST /gateway_protocol.Gateway/CreateProcessInstance"
ALLOWED = {"ann": [READ, CREATE], "bob": [READ]}


class Policy(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        beegate = HTTPConnection("127.0.0.1:8080", timeout=10)
        credentials = {"Authorization": self.headers.get("Authorization", "")}
        beegate.request("GET", "/v2/authentication/me", headers=credentials)
        me = beegate.getresponse()
        if me.status != 200:
            return self.send_error(me.status)
        user = json.load(me).get("username")
        call = f"{self.headers['X-Forwarded-Method']} {self.headers['X-Forwarded-Uri']}"
        if not any(re.fullmatch(pattern, call) for pattern in ALLOWED.get(user, [])):
            return self.send_error(403)
        self.send_response(204)
        self.send_header("X-User", user)
        self.end_headers()


ThreadingHTTPServer(("127.0.0.1", 8001), Policy).serve_forever()
