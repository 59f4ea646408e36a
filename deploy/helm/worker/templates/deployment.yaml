{{- $env := .Values.env | default list -}}
{{- if .Values.streams -}}
{{- $podName := dict "fieldRef" (dict "fieldPath" "metadata.name") -}}
{{- $names := list "CAMUNDA_CLIENT_WORKER_DEFAULTS_NAME" "WORKER_NAME" -}}
{{- /* A variable in `env` takes precedence. */ -}}
{{- range $env }}{{ $names = without $names .name }}{{ end -}}
{{- range $names -}}
{{- $env = prepend $env (dict "name" . "valueFrom" $podName) -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  # No `replicas`: KEDA sets them, and an upgrade must not reset them.
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ .Release.Name | quote }}}
  template:
    metadata:
      labels: {app.kubernetes.io/instance: {{ .Release.Name | quote }}}
    spec:
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      volumes: [{name: tmp, emptyDir: {}}]
      containers:
        - name: worker
          image: {{ required "image is required" .Values.image | quote }}
          env: {{- toYaml $env | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
