apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "beegate.name" . }}
  labels: {{- include "beegate.labels" . | nindent 4 }}
data:
  config.toml: {{ .Values.config | quote }}
