{{- $jobType := required "jobType is required" .Values.jobType | urlquery | replace "+" "%20" -}}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ .Release.Name }}
spec:
  scaleTargetRef:
    name: {{ .Release.Name }}
  minReplicaCount: {{ .Values.minReplicas }}
  maxReplicaCount: {{ .Values.maxReplicas }}
  pollingInterval: 10
  fallback:
    failureThreshold: 3
    replicas: {{ .Values.fallbackReplicas }}
  triggers:
    - type: metrics-api
      metricType: AverageValue
      metadata:
        url: {{ printf "%s/job-types/%s" (trimSuffix "/" .Values.monitoringUrl) $jobType | quote }}
        valueLocation: open
        targetValue: {{ .Values.jobsPerReplica | int | quote }}
