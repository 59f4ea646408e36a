"""Derives from a manifest's pod what a kubelet would: its files, variables, user and rights."""

import base64
import os
import re
import subprocess
from urllib.parse import urlsplit

NODE = "10.244.0.1"
ADDRESS = "10.244.0.2"
# The Secret that the cluster guide creates.
CREDENTIALS = {"CAMUNDA_BASIC_AUTH_USERNAME": "demo", "CAMUNDA_BASIC_AUTH_PASSWORD": "demo"}
# Creates the files of a Secret for TLS.
CERTIFICATE = """
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt \
  -subj /CN=beegate -addext subjectAltName=DNS:beegate -addext basicConstraints=CA:FALSE
cp tls.crt ca.crt
chmod 644 tls.key
"""
# A link between the node and the pod, as a network plug-in creates it; one per container.
NETWORK = f"""
ip link delete pod 2>/dev/null || true
ip link add name pod type veth peer name eth0 netns "$POD"
ip link set pod up
ip route replace {ADDRESS} dev pod src {NODE}
inside() {{ nsenter -t "$POD" -n ip "$@"; }}
inside link set lo up
inside address add {ADDRESS}/24 dev eth0
inside link set eth0 up
"""


class Pod:
    """The pod of the only Deployment among some objects, and its first container."""

    def __init__(self, node, folder):
        self.objects, self.image, self.ours = node["objects"], node["image"], node["ours"]
        self.folder = folder
        (self.deployment,) = self.of_kind("Deployment")
        self.template = self.deployment["spec"]["template"]
        self.spec = self.template["spec"]
        self.container = self.spec["containers"][0]
        self.name = f"{self.deployment['metadata']['name']}-7d9c5b8f4-x2x7k"
        # The container's settings override the pod's.
        self.security = self.spec.get("securityContext", {})
        self.security |= self.container.get("securityContext", {})
        self.user = self.security.get("runAsUser", int(self.image["user"].split(":")[0]))

    def of_kind(self, kind):
        return [one for one in self.objects if one["kind"] == kind]

    def ports(self):
        return self.container.get("ports", [])

    def port(self, named):
        """The number of a port that may be given by its name."""
        numbers = {one.get("name"): one["containerPort"] for one in self.ports()}
        return numbers.get(named, named)

    def config_map(self, name):
        found = [one for one in self.of_kind("ConfigMap") if one["metadata"]["name"] == name]
        return found[0].get("data", {}) if found else {}

    def secret(self, reference: dict) -> str | None:
        """A value of a Secret. One that is not in the manifest gets a placeholder."""
        if reference["name"] == "credentials":
            return CREDENTIALS.get(reference["key"]) if reference.get("optional") else CREDENTIALS[reference["key"]]
        found = [one for one in self.of_kind("Secret") if one["metadata"]["name"] == reference["name"]]
        return base64.b64decode(found[0]["data"][reference["key"]]).decode() if found else "a secret placeholder"

    def links(self):
        """The service link variables that Kubernetes sets, unless they are disabled."""
        found = {"KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_PORT": "tcp://10.96.0.1:443"}
        if self.spec.get("enableServiceLinks") is False:
            return found
        for service in self.of_kind("Service"):
            start = service["metadata"]["name"].upper().replace("-", "_")
            ports = service["spec"]["ports"]
            found[f"{start}_SERVICE_HOST"] = "10.96.0.7"
            found[f"{start}_SERVICE_PORT"] = str(ports[0]["port"])
            found[f"{start}_PORT"] = f"tcp://10.96.0.7:{ports[0]['port']}"
            for port in ports:
                own = f"{start}_PORT_{port['port']}_TCP"
                found[f"{start}_SERVICE_PORT_{port['name'].upper()}"] = str(port["port"])
                found[own] = f"tcp://10.96.0.7:{port['port']}"
                found |= {f"{own}_ADDR": "10.96.0.7", f"{own}_PORT": str(port["port"])}
        return found

    def environment(self):
        fields = {
            "metadata.name": self.name,
            "metadata.namespace": "default",
            "status.hostIP": NODE,
            "status.podIP": ADDRESS,
        }
        found = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOSTNAME": self.name, **self.links()}
        found |= self.image["environment"]
        for source in self.container.get("envFrom") or []:
            if "secretRef" in source:
                # The Secret that deploy/helm/values.yaml asks for.
                found["BEEGATE_FLEET_SECRET"] = "a secret placeholder"
            else:
                found |= self.config_map(source["configMapRef"]["name"])
        for variable in self.container.get("env", []):
            origin = variable.get("valueFrom", {})
            if "fieldRef" in origin:
                found[variable["name"]] = fields[origin["fieldRef"]["fieldPath"]]
            elif "secretKeyRef" in origin:
                found[variable["name"]] = self.secret(origin["secretKeyRef"])
            else:
                found[variable["name"]] = variable.get("value", "secret" if origin else "")
        return {name: value for name, value in found.items() if value is not None}

    def context_path(self) -> str:
        """The path below which the pod expects the cluster's REST API."""
        return urlsplit(self.environment().get("BEEGATE_REST_READS_FROM", "")).path

    def mounts(self):
        """Creates the files of all volumes and returns their mounts."""
        volumes = {one["name"]: one for one in self.spec.get("volumes", [])}
        found = []
        for number, mount in enumerate(self.container.get("volumeMounts", [])):
            source = self.folder / f"volume-{number}"
            source.mkdir(exist_ok=True)
            read_only = mount.get("readOnly", False)
            volume = volumes[mount["name"]]
            if "configMap" in volume:
                read_only = True
                for name, text in self.config_map(volume["configMap"]["name"]).items():
                    (source / name).write_text(text)
            elif volume.get("secret", {}).get("secretName") == "beegate-tls":
                subprocess.run(["sh", "-ec", CERTIFICATE], cwd=source, check=True, capture_output=True)
            else:
                source.chmod(0o777)
            destination = self.folder / "root" / mount["mountPath"].lstrip("/")
            if part := mount.get("subPath"):
                source = source / part
                destination.parent.mkdir(parents=True, exist_ok=True)
                destination.touch()
            else:
                destination.mkdir(parents=True, exist_ok=True)
            target = mount["mountPath"]
            found.append({"source": str(source), "target": target, "read_only": read_only})
        return found

    def hosts(self):
        """Resolves every broker name to this node, and every Service to the pod."""
        text = str([self.container, self.of_kind("ConfigMap")])
        names = sorted(set(re.findall(r"([a-z][a-z0-9.-]*):(?:26502|8080)", text)))
        own = " ".join([self.name, *(one["metadata"]["name"] for one in self.of_kind("Service"))])
        lines = ["127.0.0.1 localhost", f"{ADDRESS} {own}", f"{NODE} {' '.join(names)}"]
        (self.folder / "root/etc/hosts").write_text("\n".join(lines) + "\n")

    def settings(self, arguments):
        """The settings for container.py."""
        os.makedirs(self.folder / "root/etc", exist_ok=True)
        self.hosts()
        dropped = self.security.get("capabilities", {}).get("drop", [])
        entry = self.container.get("command") or self.image["entry"]
        return {
            "root": self.image["root"],
            "mounts": self.mounts(),
            "read_only": self.security.get("readOnlyRootFilesystem", False),
            "folder": self.container.get("workingDir", self.image["folder"]),
            "user": self.user,
            "group": self.security.get("runAsGroup", 0),
            "groups": [self.security["fsGroup"]] if "fsGroup" in self.security else [],
            "no_capabilities": "ALL" in dropped,
            "no_new_privileges": self.security.get("allowPrivilegeEscalation") is False,
            "environment": self.environment(),
            "command": [*entry, *(arguments or self.container.get("args") or [])],
        }
