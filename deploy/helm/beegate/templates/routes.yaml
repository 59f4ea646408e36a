{{- range $port, $kind := dict "grpc" "GRPCRoute" "rest" "HTTPRoute" }}
{{- $route := get $.Values.gatewayApi $port }}
{{- if $route.host }}
{{- if not $.Values.gatewayApi.parentRefs }}{{ fail "a route needs gatewayApi.parentRefs" }}{{ end }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ include "beegate.name" $ }}-{{ $port }}
  labels: {{- include "beegate.labels" $ | nindent 4 }}
  {{- with $route.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs: {{- toYaml $.Values.gatewayApi.parentRefs | nindent 4 }}
  hostnames: [{{ $route.host | quote }}]
  rules:
    - backendRefs:
        - name: {{ include "beegate.name" $ }}
          port: {{ eq $port "grpc" | ternary 26500 8080 }}
      {{- with $route.timeouts }}
      timeouts: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
