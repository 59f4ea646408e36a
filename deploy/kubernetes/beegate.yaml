# beegate in front of a Zeebe cluster in the same namespace, without Helm. Change three values: the
# image, the contact point (a headless service for the brokers' internal port) and the REST API.
#
#   kubectl create secret generic beegate-fleet --from-literal secret="$(openssl rand -hex 32)"
#   kubectl apply -f deploy/kubernetes/beegate.yaml
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: beegate
  labels: {app.kubernetes.io/name: beegate}
data:
  config.toml: |
    [cluster]
    name = "zeebe-cluster"
    initial_contact_points = ["zeebe-broker:26502"]

    [rest]
    reads_from = ["http://zeebe-broker:8080"]

    [authentication]
    # The cluster checks passwords and tokens. For 8.5 to 8.7, see docs/concepts/authentication.md.
    mode = "cluster"

    [drain]
    # The time that endpoints need to remove a terminating pod.
    delay = "5s"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: beegate
  labels: {app.kubernetes.io/name: beegate}
spec:
  replicas: 2
  # Never reduces capacity: a new pod is ready within a second.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: beegate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: beegate}
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: state
        prometheus.io/scrape: "true"
        prometheus.io/path: /actuator/prometheus
        prometheus.io/port: "9600"
    spec:
      automountServiceAccountToken: false
      # Service links such as BEEGATE_PORT would look like beegate's own variables.
      enableServiceLinks: false
      # Longer than drain.delay and drain.timeout together, or calls are cut off.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: beegate
          image: beegate:latest
          ports:
            - {name: grpc, containerPort: 26500}
            - {name: rest, containerPort: 8080}
            - {name: http, containerPort: 9600}
            - {name: internal, containerPort: 26502}
            - {name: internal-udp, containerPort: 26502, protocol: UDP}
          env:
            # Brokers probe this member and push jobs to it, so it advertises the pod's address.
            - name: BEEGATE_CLUSTER_ADVERTISED_HOST
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: BEEGATE_CLUSTER_MEMBER_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # The pods form a fleet, so that a pause or a limit holds at all of them.
            - name: BEEGATE_FLEET_CLUSTER_ID
              value: beegate
            - name: BEEGATE_FLEET_SECRET
              valueFrom: {secretKeyRef: {name: beegate-fleet, key: secret}}
          startupProbe:
            httpGet: {path: /actuator/health/startup, port: http}
            periodSeconds: 1
            failureThreshold: 30
          # Ready once it has joined the cluster, so a bad upgrade stops at the first pod. It stays
          # ready if the brokers fail later.
          readinessProbe:
            httpGet: {path: /joined, port: http}
            periodSeconds: 2
            failureThreshold: 2
          # Not /actuator/health/liveness, which restarts every pod in a long outage of the brokers.
          livenessProbe:
            httpGet: {path: /actuator/health/ping, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 200m, memory: 64Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/beegate, readOnly: true}
            - {name: state, mountPath: /data}
      volumes:
        - name: config
          configMap: {name: beegate}
        # For job rules, so that they outlast a crash of all containers.
        - {name: state, emptyDir: {}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: beegate}
---
apiVersion: v1
kind: Service
metadata:
  name: beegate
  labels: {app.kubernetes.io/name: beegate}
  annotations:
    # Every waiting poll and stream counts, and Contour's default is 1,024.
    projectcontour.io/max-connections: "20000"
    projectcontour.io/max-pending-requests: "20000"
    projectcontour.io/max-requests: "20000"
spec:
  selector: {app.kubernetes.io/name: beegate}
  ports:
    - {name: grpc, port: 26500, targetPort: grpc, appProtocol: kubernetes.io/h2c}
    - {name: rest, port: 8080, targetPort: rest}
    - {name: http, port: 9600, targetPort: http}
---
# Istio uses mutual TLS for a pod's address only on the ports of a headless Service. Members need
# the cluster port before a pod is ready. The label differs, so that no ServiceMonitor selects it.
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
---
# Whoever reaches the cluster port can pose as a broker, so only this namespace may. Add the brokers
# and gateways of other namespaces to `from`.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: beegate
  labels: {app.kubernetes.io/name: beegate}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: beegate}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 26500}, {port: 8080}, {port: 9600}]
    - ports: [{port: 26502}, {port: 26502, protocol: UDP}]
      from:
        - podSelector: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: beegate
  labels: {app.kubernetes.io/name: beegate}
spec:
  minAvailable: 1
  # Pods that have never joined a cluster must not block the drain of a node. Needs Kubernetes 1.27.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: beegate}
