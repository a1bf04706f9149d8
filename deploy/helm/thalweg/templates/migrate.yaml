{{- if (.Values.migrate).from }}
{{- $name := printf "%s-migrate" (include "thalweg.name" .) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
spec:
  # During an update, the old and the new copier may run side by side.
  replicas: 1
  selector:
    matchLabels:
      {{- include "thalweg.copierLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "thalweg.copierLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        {{- include "thalweg.contextAnnotation" . | nindent 8 }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "thalweg.podSpec" . | nindent 6 }}
      containers:
        - name: migrate
          {{- include "thalweg.container" . | nindent 10 }}
          {{- with .Values.migrate }}
          args:
            - migrate
            - {{ print "--from=" .from | quote }}
            {{- if .existingSecret }}
            - --from-config=/etc/thalweg-source/client.properties
            {{- end }}
            {{- with .tokenKey }}
            - {{ print "--from-token-file=/etc/thalweg-source/" . | quote }}
            {{- end }}
            {{- if .followAccess }}
            - --follow-access
            {{- end }}
            - {{ print "--metrics=" $.Values.bindAddress ":9650" | quote }}
            {{- range .extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- with .resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- end }}
          env:
            - name: XDG_CONFIG_HOME
              value: /etc
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: metrics, containerPort: 9650 }
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 12
          volumeMounts:
            - { name: config, mountPath: /etc/thalweg, readOnly: true }
            {{- if .Values.migrate.existingSecret }}
            - { name: source, mountPath: /etc/thalweg-source, readOnly: true }
            {{- end }}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- include "thalweg.contextSources" . | nindent 14 }}
        {{- with .Values.migrate.existingSecret }}
        - name: source
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "thalweg.copierLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: {{ quote .Values.serviceMonitor.interval }}
      # The alerts expect this job, and the name of the pod changes with each restart.
      relabelings:
        - { action: replace, targetLabel: job, replacement: thalweg-migrate }
        - { action: replace, targetLabel: instance, replacement: {{ quote $name }} }
{{- end }}
{{- end }}
