# An alternative configuration for orchestration.yaml if the chart uses OIDC: beegate verifies tokens
# itself, so commands do not depend on the cluster's REST API. With multi-tenancy, keep mode
# "cluster" instead, which leaves tenants to the brokers. Keep it too if tokens have several issuers:
# without a frontend URL, the chart's Keycloak names the address at which it was called.
# Apply it after beegate.yaml and orchestration.yaml:
#
#   kubectl apply -f deploy/kubernetes/orchestration-oidc.yaml
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: beegate
  labels: {app.kubernetes.io/name: beegate}
data:
  config.toml: |
    [cluster]
    name = "camunda-zeebe"
    initial_contact_points = ["camunda-zeebe:26502"]

    [rest]
    reads_from = ["http://camunda-zeebe-gateway:8080"]
    max_body_size = "10MB"

    [proxies]
    # Replace this example with the addresses or networks of your ingress controller.
    trusted = ["192.0.2.0/24"]

    [authentication]
    # These must match the chart's orchestration.security.authentication.oidc.
    mode = "oidc"
    issuer = "https://idp.example/realms/camunda-platform"
    audience = ["orchestration", "orchestration-api", "web-modeler-api"]
    username_claim = "preferred_username"
    client_id_claim = "client_id"
    prefer_username_claim = false
    groups_claim = ""
    # With Keycloak, this lets a worker's pods share their polls, so that they get their jobs sooner.
    # No mapping rule may then use clientAddress or clientHost.
    # omitted_claims = [
    #   "aio", "at_hash", "auth_time", "cnf", "nonce", "origin_jti", "rh", "session_state", "sid", "uti", "xms_ftd",
    #   "clientAddress", "clientHost",
    # ]

    # A dead worker raises an alert only with [workers.backlog]: see docs/guides/scale-workers.md.

    [drain]
    delay = "5s"
---
# Declares the cluster port for Istio, like the Service of this name in beegate.yaml.
apiVersion: v1
kind: Service
metadata:
  name: beegate-member
  labels: {app.kubernetes.io/name: beegate-member}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: beegate}
  ports:
    - {name: tcp-internal, port: 26502, targetPort: internal}
