{{/* Names, labels and addresses. */}}

{{/* Kubernetes appends 11 characters to the name of a StatefulSet in a label of at most 63. */}}
{{- define "thalweg.name" -}}
{{- $own := contains "thalweg" .Release.Name | ternary .Release.Name (printf "%s-thalweg" .Release.Name) -}}
{{- .Values.fullnameOverride | default $own | trunc 48 | trimSuffix "-" -}}
{{- end -}}

{{- define "thalweg.releaseLabels" -}}
app.kubernetes.io/name: thalweg
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "thalweg.labels" -}}
{{ include "thalweg.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "thalweg.brokerLabels" -}}
{{ include "thalweg.releaseLabels" . }}
app.kubernetes.io/component: broker
{{- end -}}

{{- define "thalweg.copierLabels" -}}
{{ include "thalweg.releaseLabels" . }}
app.kubernetes.io/component: migrate
{{- end -}}

{{/* The host at which clients begin. */}}
{{- define "thalweg.bootstrapHost" -}}
{{ include "thalweg.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The domain in which each pod has its name. */}}
{{- define "thalweg.podDomain" -}}
{{ include "thalweg.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/*
The addresses of the first three brokers. Only these form a cluster, and only if all of them are blank. Under the one name of the
headless Service, any three new pods could form a second cluster while the old pods are away. The list does not grow with
`replicas`, so scaling restarts no broker.
*/}}
{{- define "thalweg.firstBrokers" -}}
{{- $addresses := list -}}
{{- range until (min 3 .Values.replicas | int) -}}
{{- $addresses = append $addresses (printf "%s-%d.%s:9092" (include "thalweg.name" $) . (include "thalweg.podDomain" $)) -}}
{{- end -}}
{{- join "," $addresses -}}
{{- end -}}

{{/* The job's context that fits this revision's brokers. */}}
{{- define "thalweg.drainContext" -}}
{{ if include "thalweg.hasLogins" . }}admin{{ else }}anonymous{{ end }}
{{- end -}}

{{- define "thalweg.clusterSecretName" -}}
{{ .Values.clusterSecret.existingSecret | default (printf "%s-cluster" (include "thalweg.name" .)) }}
{{- end -}}

{{- define "thalweg.adminSecretName" -}}
{{ .Values.auth.existingSecret | default (printf "%s-admin" (include "thalweg.name" .)) }}
{{- end -}}
