{{- $camunda := .Values.camunda }}
{{- /* The chart's defaults yield to these, because a variable would override `config`. */}}
{{- $settings := print (regexReplaceAll "#.*" .Values.config "") (toJson .Values.extraEnv) }}
{{- $pattern := `(?m)(?:^|[\s{,.])mode\s*=\s*["'](\w+)` }}
{{- with regexFind $pattern (regexReplaceAll "#.*" .Values.config "") }}
{{- $mode := regexReplaceAll $pattern . "${1}" | lower }}
{{- if ne $mode $.Values.authentication.mode }}
{{- fail (printf "`config` has mode %s, which authentication.mode = %s would override: set authentication.mode, or remove the mode from `config`" $mode $.Values.authentication.mode) }}
{{- end }}
{{- end }}
{{- /* The image keeps job rules in /data, where they outlast a crash of all containers. */}}
{{- $needsState := not (regexMatch `"mountPath":"/data/?"` (toJson .Values.extraVolumeMounts)) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "beegate.name" . }}
  labels: {{- include "beegate.labels" . | nindent 4 }}
spec:
  {{- if and .Values.replicaCount (not .Values.autoscaling.enabled) }}
  replicas: {{ .Values.replicaCount }}
  {{- end }}
  # Never reduces capacity: a new pod is ready within a second.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{- include "beegate.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "beegate.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ .Values.config | sha256sum | quote }}
        {{- $evictable := "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" }}
        {{- if not (hasKey (.Values.podAnnotations | default dict) $evictable) }}
        {{ $evictable }}: beegate-state
        {{- end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "beegate.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      containers:
        - name: beegate
          {{- include "beegate.container" . | nindent 10 }}
          ports:
            - {name: grpc, containerPort: 26500}
            - {name: rest, containerPort: 8080}
            - {name: http, containerPort: 9600}
            - {name: internal, containerPort: 26502}
            - {name: internal-udp, containerPort: 26502, protocol: UDP}
          env:
            - name: BEEGATE_CLUSTER_NAME
              value: {{ $camunda.clusterName | default (printf "%s-zeebe" $camunda.release) | quote }}
            - name: BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS
              value: {{ join "," $camunda.contactPoints | default (printf "%s:26502" (include "beegate.brokerService" .)) | quote }}
            - name: BEEGATE_REST_READS_FROM
              value: {{ join "," $camunda.restAddresses | default (include "beegate.restAddress" .) | quote }}
            {{- if and $camunda.contextPath (not (regexMatch "base_path|REST_BASE_PATH|SERVLET_CONTEXTPATH" $settings)) }}
            - name: BEEGATE_REST_BASE_PATH
              value: {{ include "beegate.basePath" . | quote }}
            {{- end }}
            {{- if not (regexMatch "max_body_size|MAX_BODY_SIZE|MULTIPART_MAXREQUESTSIZE" $settings) }}
            # The limit of Camunda's chart.
            - name: BEEGATE_REST_MAX_BODY_SIZE
              value: 10MB
            {{- end }}
            - name: BEEGATE_AUTHENTICATION_MODE
              value: {{ .Values.authentication.mode | quote }}
            {{- if .Values.callerMetrics }}
            - name: BEEGATE_MONITORING_CALLER_METRICS
              value: "true"
            {{- end }}
            {{- with .Values.serviceMonitor.adminSecret }}
            - name: BEEGATE_ADMIN_HOST
              value: 0.0.0.0
            - name: BEEGATE_ADMIN_TOKEN
              valueFrom: {secretKeyRef: {name: {{ . | quote }}, key: token}}
            - name: BEEGATE_ADMIN_READ_TOKEN
              valueFrom: {secretKeyRef: {name: {{ . | quote }}, key: readToken}}
            {{- end }}
            # Brokers probe this member and push jobs to it, so it advertises the pod's address.
            - name: BEEGATE_CLUSTER_ADVERTISED_HOST
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: BEEGATE_CLUSTER_MEMBER_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: BEEGATE_FLEET_CLUSTER_ID
              value: {{ include "beegate.name" . | quote }}
            - name: BEEGATE_FLEET_SECRET
              valueFrom:
                secretKeyRef: {name: {{ include "beegate.fleetSecret" . | quote }}, key: secret}
            {{- with $secret := (.Values.backlog).existingSecret }}
            {{- range $key, $variable := include "beegate.backlogKeys" $ | fromYaml }}
            - name: BEEGATE_WORKERS_BACKLOG_{{ upper $key }}
              valueFrom:
                secretKeyRef: {name: {{ $secret | quote }}, key: {{ $variable }}, optional: true}
            {{- end }}
            {{- end }}
            {{- with include "beegate.trustedProxies" . }}
            - name: BEEGATE_PROXIES_TRUSTED
              value: {{ . | quote }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          startupProbe:
            httpGet: {path: /actuator/health/startup, port: http}
            periodSeconds: 1
            failureThreshold: 30
          # Ready once it has joined the cluster and can check credentials, so a bad upgrade stops at
          # the first pod. It stays ready if the brokers or the identity provider fail later.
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
          volumeMounts:
            - {name: config, mountPath: /etc/beegate, readOnly: true}
            {{- if $needsState }}
            - {name: beegate-state, mountPath: /data}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ include "beegate.name" . | quote }}}
        {{- if $needsState }}
        - {name: beegate-state, emptyDir: {}}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- $own := dict "matchLabels" (include "beegate.selector" . | fromYaml) }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $own) | toYaml | indent 10 | trim }}
        {{- end }}
      {{- end }}
