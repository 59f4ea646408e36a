{{- if include "beegate.creates" (dict "context" . "kind" "PrometheusRule") }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "beegate.name" . }}
  labels:
    {{- include "beegate.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- $own := printf "namespace=%q, job=\"%s-http\"" .Release.Namespace (include "beegate.name" .) }}
  {{- .Files.Get "rules.yaml" | replace "job=~\".*\"" $own | fromYaml | toYaml | nindent 2 }}
{{- end }}
