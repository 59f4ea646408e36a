{{- define "beegate.name" -}}
{{- $name := ternary .Release.Name (printf "%s-beegate" .Release.Name) (contains "beegate" .Release.Name) -}}
{{- $name | trunc 56 | trimSuffix "-" -}}
{{- end -}}

{{- define "beegate.selector" -}}
app.kubernetes.io/name: beegate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: gateway
{{- end -}}

{{- define "beegate.labels" -}}
{{ include "beegate.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end -}}

{{/* The labels of the pod that `helm test` runs. The Service must not select it. */}}
{{- define "beegate.verifySelector" -}}
app.kubernetes.io/name: beegate-verify
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "beegate.fleetSecret" -}}
{{- .Values.fleet.existingSecret | default (printf "%s-fleet" (include "beegate.name" .)) -}}
{{- end -}}

{{/* What the gateway's pods and the test's pod have in common. */}}
{{- define "beegate.pod" -}}
automountServiceAccountToken: false
# Service links such as BEEGATE_PORT would look like beegate's own variables.
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $name, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $name }}: {{- toYaml $value | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "beegate.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}
