{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "thalweg.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The alerts and the dashboard expect job="thalweg".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "thalweg.brokerLabels" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ quote .Values.serviceMonitor.interval }}
      # The address of a pod changes with each restart.
      relabelings:
        - { action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance }
      {{- if .Values.tls.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ include "thalweg.bootstrapHost" . }}
        {{- with .Values.tls.caKey }}
        ca:
          secret: { name: {{ quote $.Values.tls.existingSecret }}, key: {{ quote . }} }
        {{- end }}
      {{- end }}
      {{- with .Values.serviceMonitor.existingSecret }}
      basicAuth:
        username: { name: {{ quote . }}, key: username }
        password: { name: {{ quote . }}, key: password }
      {{- end }}
{{- end }}
