{{- /* A random value is generated once: an upgrade finds it in the cluster, and so does a new release for the same volumes. */}}
{{- $generated := dict }}
{{- if not .Values.clusterSecret.existingSecret }}
{{- $_ := set $generated (include "thalweg.clusterSecretName" .) "secret" }}
{{- end }}
{{- if and (include "thalweg.hasLogins" .) (not .Values.auth.existingSecret) }}
{{- $_ := set $generated (include "thalweg.adminSecretName" .) "password" }}
{{- end }}
{{- range $name, $key := $generated }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "thalweg.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{ $key }}: {{ lookup "v1" "Secret" $.Release.Namespace $name | dig "data" $key (randAlphaNum 43 | b64enc) | quote }}
{{- end }}
