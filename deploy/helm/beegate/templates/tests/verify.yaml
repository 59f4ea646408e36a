apiVersion: v1
kind: Pod
metadata:
  name: {{ include "beegate.name" . }}-verify
  labels: {{- include "beegate.verifySelector" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "beegate.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: verify
      {{- include "beegate.container" . | nindent 6 }}
      args:
        - verify
        - --address={{ include "beegate.name" . }}:26500
        - --rest-address={{ include "beegate.name" . }}:8080{{ include "beegate.basePath" . }}
        {{- if .Values.verify.compare }}
        - --compare=http://{{ include "beegate.brokerService" . }}-gateway:26500
        - --compare-rest={{ .Values.camunda.restAddresses | default list | first | default (include "beegate.restAddress" .) }}
        {{- end }}
        {{- with .Values.verify.extraArgs }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.verify.existingSecret }}
      envFrom:
        - secretRef: {name: {{ . | quote }}}
      {{- end }}
      {{- with .Values.extraVolumeMounts }}
      volumeMounts: {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- with .Values.extraVolumes }}
  volumes: {{- toYaml . | nindent 4 }}
  {{- end }}
