{{/* The parts that the pods of brokers and of the drain share. */}}

{{- define "thalweg.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "thalweg.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{/*
The context with which commands in a pod reach the cluster. It is an annotation and no ConfigMap, because a pod must keep the
context that fits its own Secrets until it has stopped.
*/}}
{{- define "thalweg.contextAnnotation" -}}
thalweg/contexts: |
  current = "cluster"
  [contexts.cluster]
  broker = {{ include "thalweg.firstBrokers" . | quote }}
  {{- if .Values.tls.existingSecret }}
  tls = true
  {{- if .Values.tls.caKey }}
  ca_file = "/etc/thalweg/ca.crt"
  {{- end }}
  {{- end }}
  {{- if .Values.auth.enabled }}
  user = "admin"
  password_file = "/etc/thalweg/admin.password"
  {{- end }}
{{- end -}}

{{/* The files of that context, for a volume at /etc/thalweg. Commands find them with XDG_CONFIG_HOME=/etc. */}}
{{- define "thalweg.contextSources" -}}
- downwardAPI:
    items:
      - path: contexts.toml
        fieldRef:
          fieldPath: metadata.annotations['thalweg/contexts']
{{- if and .Values.tls.existingSecret .Values.tls.caKey }}
- secret:
    name: {{ quote .Values.tls.existingSecret }}
    items:
      - { key: {{ quote .Values.tls.caKey }}, path: ca.crt }
{{- end }}
{{- if .Values.auth.enabled }}
- secret:
    name: {{ include "thalweg.adminSecretName" . | quote }}
    items:
      - { key: password, path: admin.password }
{{- end }}
{{- end -}}
