# The worker's image, and the job type that it serves. Both are required.
image: ""
jobType: ""
# The worker's variables, such as the gateway's address and credentials.
env: []
# Set it if the worker streams jobs. Replicas get equal shares of those only if their worker names
# differ. Spring's starter then takes the pod's name, and other workers find it in WORKER_NAME.
streams: false
resources: {}
# Time for a worker that is scaled away to finish its jobs.
terminationGracePeriodSeconds: 60

# These satisfy the pod security level `restricted`. On OpenShift, set runAsUser and runAsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
# Only /tmp is writable.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# beegate's monitoring port. KEDA runs in another namespace, so the host needs beegate's.
monitoringUrl: http://beegate-http.camunda:9600

# KEDA runs one replica for this many open jobs. Start with the worker's maximum of active jobs.
jobsPerReplica: 32
minReplicas: 0
maxReplicas: 10
# The replicas while the number of open jobs is unknown.
fallbackReplicas: 2
