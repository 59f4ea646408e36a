{{- if include "beegate.creates" (dict "context" . "kind" "ServiceMonitor") }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "beegate.name" . }}
  labels:
    {{- include "beegate.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "beegate.selector" . | nindent 6 }}
  endpoints:
    - port: http
      path: /actuator/prometheus
      interval: {{ .Values.serviceMonitor.interval }}
    {{- /* With callerMetrics, the monitoring port has the same series. */}}
    {{- if and .Values.serviceMonitor.adminSecret (not .Values.callerMetrics) }}
    - port: http-admin
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      authorization:
        credentials: {name: {{ .Values.serviceMonitor.adminSecret | quote }}, key: readToken}
    {{- end }}
{{- end }}
