{{- if not .Values.fleet.existingSecret }}
{{- $name := include "beegate.fleetSecret" . }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "beegate.labels" . | nindent 4 }}
{{- /* A tool that only renders the chart must not replace the secret of running pods. An older Secret stays mutable, or a rollback would fail. */}}
{{- if or (not $stored) $stored.immutable }}
immutable: true
{{- end }}
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $stored | quote }}
{{- end }}
