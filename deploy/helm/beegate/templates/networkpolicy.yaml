{{- if .Values.networkPolicy.enabled }}
{{- $brokers := dict "app.kubernetes.io/instance" .Values.camunda.release "app.kubernetes.io/component" "zeebe-broker" }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "beegate.name" . }}
  labels: {{- include "beegate.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "beegate.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 26500}, {port: 8080}]
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels: {{- include "beegate.verifySelector" $ | nindent 14 }}
      {{- end }}
    - ports: [{port: 9600}{{ if .Values.serviceMonitor.adminSecret }}, {port: 9601}{{ end }}]
      {{- with .Values.networkPolicy.monitoring }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    # Brokers gossip and push jobs, and the gateways of a fleet connect to each other.
    - ports: [{port: 26502}, {port: 26502, protocol: UDP}]
      from:
        - podSelector:
            matchLabels: {{- toYaml (.Values.camunda.brokerLabels | default $brokers) | nindent 14 }}
        - podSelector:
            matchLabels: {{- include "beegate.selector" . | nindent 14 }}
        {{- with .Values.networkPolicy.peers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
