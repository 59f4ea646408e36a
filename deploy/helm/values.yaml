# Values for the official chart camunda/camunda-platform 11 (8.6) and 12 (8.7): beegate replaces
# its gateways.
#
#   kubectl create secret generic beegate-fleet --from-literal BEEGATE_FLEET_SECRET="$(openssl rand -hex 32)"
#   helm upgrade --install camunda camunda/camunda-platform --version 11.12.3 \
#     --values your-values.yaml --values deploy/helm/values.yaml
#
# The chart passes contact points, ports, cluster name, tenants and authentication to its gateways in
# variables and in /usr/local/zeebe/config/application.yaml. beegate reads both.
#
# There is no `env` here: Helm does not merge lists, so it would replace yours, which may contain
# the variables that enable TLS. Add BEEGATE_* variables to your own list. The chart has no
# terminationGracePeriodSeconds, and Kubernetes kills after 30 s: BEEGATE_DRAIN_DELAY (5s) and
# BEEGATE_DRAIN_TIMEOUT (20s) together must stay below that.
zeebeGateway:
  image:
    registry: registry.example.com
    repository: beegate
    tag: latest
    # A digest in your values is that of Camunda's image.
    digest: ""

  command: [
    /usr/local/bin/beegate,
    # Backup scripts call /actuator/exporting and others on port 9600, where the JVM gateway serves
    # them without credentials. Remove this line if nothing of yours does. beegate does not start
    # with it if your settings hide endpoints.
    --set, monitoring.management=true,
    # The replicas form a fleet, so that a pause or a limit holds at all of them.
    --set, fleet.cluster_id=beegate,
    # Job rules outlast a crash of the containers in the chart's only writable volume.
    --set, broker.data=/tmp/beegate,
  ]

  # The fleet's secret. This list replaces yours, so copy your own entries into it.
  envFrom:
    - secretRef: {name: beegate-fleet}

  # The JVM gateway requests 800Mi.
  resources:
    requests: {cpu: 200m, memory: 64Mi}
    limits: {cpu: "2", memory: 1Gi}

  # Ready within a second, so probe often; the chart's 30 s are for a JVM.
  startupProbe:
    enabled: true
    initialDelaySeconds: 0
    periodSeconds: 1
    failureThreshold: 30
  readinessProbe:
    # Ready once it has joined the cluster, so a bad upgrade stops at the first pod.
    probePath: /joined
    initialDelaySeconds: 0
    periodSeconds: 2
    failureThreshold: 2

  podDisruptionBudget:
    enabled: true
    # A minimum would keep the node of a single replica from being drained.
    minAvailable: 0
    maxUnavailable: 1
