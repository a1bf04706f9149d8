{{- if (.Values.backup).url }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- /* The name of a CronJob has at most 52 characters. */}}
  name: {{ include "thalweg.name" . | trunc 45 | trimSuffix "-" }}-backup
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  # A later run would make the earlier run fail.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int .Values.backup.waitSeconds }}
      template:
        metadata:
          labels:
            {{- include "thalweg.releaseLabels" . | nindent 12 }}
            app.kubernetes.io/component: backup
            {{- with .Values.podLabels }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          annotations:
            {{- include "thalweg.contextAnnotation" . | nindent 12 }}
            {{- with .Values.podAnnotations }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        spec:
          {{- include "thalweg.podSpec" . | nindent 10 }}
          {{- with .Values.serviceAccountName }}
          serviceAccountName: {{ quote . }}
          {{- end }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "thalweg.container" . | nindent 14 }}
              {{- with .Values.backup }}
              args:
                - backup
                - create
                - {{ quote .url }}
                {{- with .endpoint }}
                - {{ print "--store-endpoint=" . | quote }}
                {{- end }}
                {{- with .region }}
                - {{ print "--store-region=" . | quote }}
                {{- end }}
                {{- if .existingSecret }}
                - --store-credentials-file=/etc/thalweg/store.credentials
                {{- end }}
                {{- if .caKey }}
                - --store-ca-file=/etc/thalweg/store-ca.crt
                {{- end }}
                {{- if .cloudIdentity }}
                - --store-cloud-identity
                {{- end }}
                {{- range .extraArgs }}
                - {{ quote . }}
                {{- end }}
              resources:
                {{- toYaml .resources | nindent 16 }}
              {{- end }}
              env:
                - name: XDG_CONFIG_HOME
                  value: /etc
                {{- with .Values.extraEnv }}
                {{- toYaml . | nindent 16 }}
                {{- end }}
              volumeMounts:
                - { name: config, mountPath: /etc/thalweg, readOnly: true }
          volumes:
            - name: config
              projected:
                defaultMode: 288 # 0440
                sources:
                  {{- include "thalweg.contextSources" . | nindent 18 }}
                  {{- with include "thalweg.storeSource" .Values.backup }}
                  {{- . | nindent 18 }}
                  {{- end }}
{{- end }}
