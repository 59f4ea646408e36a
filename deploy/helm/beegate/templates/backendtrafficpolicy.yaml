{{- $api := "gateway.envoyproxy.io/v1alpha1" }}
{{- $isEnabled := include "beegate.creates" (dict "context" . "kind" "BackendTrafficPolicy" "api" $api) }}
{{- range $port, $kind := dict "grpc" "GRPCRoute" "rest" "HTTPRoute" }}
{{- if and $isEnabled (get $.Values.gatewayApi $port).host }}
{{- $name := printf "%s-%s" (include "beegate.name" $) $port }}
{{- /* The user's own policy of this name would make the upgrade fail. */}}
{{- $stored := lookup $api "BackendTrafficPolicy" $.Release.Namespace $name }}
{{- if or (not $stored) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $stored) $.Release.Name) }}
---
apiVersion: {{ $api }}
kind: BackendTrafficPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "beegate.labels" $ | nindent 4 }}
spec:
  targetRefs:
    - group: gateway.networking.k8s.io
      kind: {{ $kind }}
      name: {{ $name }}
  # Otherwise this policy would replace that of the Gateway, with its rate limits.
  mergeType: StrategicMerge
  circuitBreaker:
    maxConnections: {{ include "beegate.envoyCalls" $ }}
    maxParallelRequests: {{ include "beegate.envoyCalls" $ }}
    maxPendingRequests: {{ include "beegate.envoyCalls" $ }}
  {{- if eq $port "grpc" }}
  # These two belong together. Without a timeout, the unread streams of one busy worker fill the
  # default window, and stall the calls of all other clients.
  timeout: {http: {requestTimeout: 0s}}
  http2: {initialConnectionWindowSize: 1Gi}
  {{- else }}
  # Less than rest.max_connection_idle, so that no call uses a connection that beegate is closing.
  timeout: {http: {connectionIdleTimeout: 60s}}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
