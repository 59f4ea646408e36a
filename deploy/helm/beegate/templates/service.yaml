{{- $annotations := deepCopy (.Values.service.annotations | default dict) }}
{{- if .Values.ingress.grpc.host }}
{{- /* Traefik ignores appProtocol behind an Ingress, and its class can have any name. REST accepts h2c too. */}}
{{- $annotations = merge $annotations (dict "traefik.ingress.kubernetes.io/service.serversscheme" "h2c") }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "beegate.name" . }}
  labels: {{- include "beegate.labels" . | nindent 4 }}
  {{- with $annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "beegate.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 26500, targetPort: grpc, appProtocol: kubernetes.io/h2c}
    - {name: rest, port: 8080, targetPort: rest}
---
# Separate, so that a load balancer for clients never exposes the monitoring port.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "beegate.name" . }}-http
  labels: {{- include "beegate.labels" . | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "beegate.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 9600, targetPort: http}
