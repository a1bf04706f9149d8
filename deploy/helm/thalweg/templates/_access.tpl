{{/*
Whether clients log in: "true", or nothing. Without `auth.enabled`, a new cluster gets logins, and an existing cluster keeps what it has.
The volumes and the admin's Secret outlast the StatefulSet, so they show the mode after an uninstall.
*/}}
{{- define "thalweg.hasLogins" -}}
{{- $own := dict -}}
{{- include "thalweg.flatten" (dict "into" $own "prefix" "" "from" .Values.settings) -}}
{{- if kindIs "bool" .Values.auth.enabled -}}
{{- .Values.auth.enabled | ternary "true" "" -}}
{{- else if ne (get $own "access.mode") "open" -}}
{{- $name := include "thalweg.name" . -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if $running -}}
{{- toJson $running.spec.template.spec.containers | contains "access.admin_password_file=/etc/thalweg/admin.password" | ternary "true" "" -}}
{{- else if or .Release.IsUpgrade (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name)) -}}
{{- if or .Values.auth.existingSecret (lookup "v1" "Secret" .Release.Namespace (include "thalweg.adminSecretName" .)) }}true{{ end -}}
{{- else -}}
true
{{- end -}}
{{- end -}}
{{- end -}}
