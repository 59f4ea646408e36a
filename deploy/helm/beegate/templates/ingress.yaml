{{- /* gRPC needs an Ingress of its own: HTTP/2 to the pods. */}}
{{- range $port, $it := pick .Values.ingress "grpc" "rest" }}
{{- if $it.host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "beegate.name" $ }}-{{ $port }}
  labels: {{- include "beegate.labels" $ | nindent 4 }}
  {{- with $it.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $.Values.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  tls:
    - hosts: [{{ $it.host | quote }}]
      secretName: {{ required "an ingress needs ingress.tlsSecret" $.Values.ingress.tlsSecret | quote }}
  rules:
    - host: {{ $it.host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "beegate.name" $ }}
                port: {name: {{ $port }}}
{{- end }}
{{- end }}
