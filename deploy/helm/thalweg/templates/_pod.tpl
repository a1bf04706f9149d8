{{/* The parts that the pods of brokers, of the drain, of backups and of the copier share. */}}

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
The context with which commands in a broker's pod reach the cluster. It is an annotation and no ConfigMap, because a pod must keep the
context that fits its own Secrets until it has stopped.
*/}}
{{- define "thalweg.contextAnnotation" -}}
thalweg/contexts: |
  current = "cluster"
  [contexts.cluster]
  {{- include "thalweg.contextAddress" . | nindent 2 }}
  {{- if include "thalweg.hasLogins" . }}
  {{- include "thalweg.contextLogin" . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "thalweg.contextAddress" -}}
broker = {{ include "thalweg.firstBrokers" . | quote }}
{{- if .Values.tls.existingSecret }}
tls = true
{{- if .Values.tls.caKey }}
ca_file = "/etc/thalweg/ca.crt"
{{- end }}
{{- end }}
{{- end -}}

{{- define "thalweg.contextLogin" -}}
user = "admin"
password_file = "/etc/thalweg/admin.password"
{{- end -}}

{{/* The contexts, for a volume at /etc/thalweg. Commands find them with XDG_CONFIG_HOME=/etc. */}}
{{- define "thalweg.contextSource" -}}
- downwardAPI:
    items:
      - path: contexts.toml
        fieldRef:
          fieldPath: metadata.annotations['thalweg/contexts']
{{- end -}}

{{/* The contexts, and the files that they name. */}}
{{- define "thalweg.contextSources" -}}
{{ include "thalweg.contextSource" . }}
{{- if and .Values.tls.existingSecret .Values.tls.caKey }}
- secret:
    {{- include "thalweg.caCertificate" . | nindent 4 }}
{{- end }}
{{- if include "thalweg.hasLogins" . }}
- secret:
    {{- include "thalweg.adminPassword" . | nindent 4 }}
{{- end }}
{{- end -}}

{{/* The Secrets with the files that the contexts name. */}}
{{- define "thalweg.caCertificate" -}}
name: {{ quote .Values.tls.existingSecret }}
items:
  - { key: {{ quote .Values.tls.caKey }}, path: ca.crt }
{{- end -}}

{{- define "thalweg.adminPassword" -}}
name: {{ include "thalweg.adminSecretName" . | quote }}
items:
  - { key: password, path: admin.password }
{{- end -}}

{{/* The Secret with the files for a bucket, from the values `tiering` or `backup`. These are missing after `--reuse-values`. */}}
{{- define "thalweg.storeSource" -}}
{{- if and . .existingSecret -}}
- secret:
    name: {{ quote .existingSecret }}
    items:
      - { key: credentials, path: store.credentials }
      {{- with .caKey }}
      - { key: {{ quote . }}, path: store-ca.crt }
      {{- end }}
{{- end }}
{{- end -}}
