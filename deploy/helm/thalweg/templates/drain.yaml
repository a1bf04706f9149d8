{{- if .Values.scaleDown.drain }}
{{- $name := include "thalweg.name" . }}
{{- /*
The job needs a broker that answers, and must not hold up an upgrade that repairs the cluster. So it is left out if the upgrade is
known to keep all pods. A rollback uses this job as it is rendered now, when nobody knows the later number of pods.
*/}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $keepsAll := and $running (le (int $running.spec.replicas) (int .Values.replicas)) }}
# Drains and removes the brokers whose pods are about to be deleted. If it fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-drain
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ if not $keepsAll }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: {{ int .Values.scaleDown.waitSeconds }}
  template:
    metadata:
      labels:
        {{- include "thalweg.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: drain
      annotations:
        {{- include "thalweg.contextAnnotation" . | nindent 8 }}
    spec:
      {{- include "thalweg.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: drain
          {{- include "thalweg.container" . | nindent 10 }}
          args:
            - cluster
            - retire
            - {{ int .Values.replicas | quote }}
            - --and-higher
            - --wait-max={{ int .Values.scaleDown.waitSeconds }}s
            - --timeout=1min
          env:
            - name: XDG_CONFIG_HOME
              value: /etc
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: config, mountPath: /etc/thalweg, readOnly: true }
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- include "thalweg.contextSources" . | nindent 14 }}
{{- end }}
