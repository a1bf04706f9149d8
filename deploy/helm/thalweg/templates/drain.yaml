{{- /*
A drain needs brokers that answer, and must not hold up an upgrade or rollback that keeps all brokers.

An upgrade can look at the StatefulSet, and has a job only if it lowers the number of pods. A rollback renders nothing: Helm runs
the hooks of the older revision as they are stored, and has no conditions for them. So that job learns the number of brokers from
revision.yaml when it starts, and ends without a connection if no broker leaves. So does an upgrade by a tool that cannot look.
The ConfigMap lacks the pods that `kubectl scale` has added, so the job also connects if the first pod beyond `replicas` has an address.
*/}}
{{- if .Values.scaleDown.drain }}
{{- $name := include "thalweg.name" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $hooks := list "pre-rollback" }}
{{- if not $running }}
{{- $hooks = list "pre-upgrade,pre-rollback" }}
{{- else if gt (int $running.spec.replicas) (int .Values.replicas) }}
{{- $hooks = list "pre-upgrade" "pre-rollback" }}
{{- end }}
{{- range $hook := $hooks }}
{{- with $ }}
---
# Drains and removes the brokers whose pods are about to be deleted. If it fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-drain
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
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
        # The running revision chooses the context, because it may differ from this revision in its logins.
        thalweg/contexts: |
          current = {{ include "thalweg.drainContext" . | quote }}
          [contexts.anonymous]
          {{- include "thalweg.contextAddress" . | nindent 10 }}
          [contexts.admin]
          {{- include "thalweg.contextAddress" . | nindent 10 }}
          {{- include "thalweg.contextLogin" . | nindent 10 }}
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
            - name: THALWEG_CONTEXT
              valueFrom:
                configMapKeyRef: { name: {{ $name }}-revision, key: context, optional: true }
            {{- /* An upgrade that has looked knows better: the ConfigMap lacks the pods that `kubectl scale` has added. */}}
            {{- if ne $hook "pre-upgrade" }}
            - name: THALWEG_HIGHEST_BROKER
              valueFrom:
                configMapKeyRef: { name: {{ $name }}-revision, key: highestBroker, optional: true }
            - name: THALWEG_BROKER_HOST
              value: {{ printf "%s-%d.%s" $name (int .Values.replicas) (include "thalweg.podDomain" .) | quote }}
            {{- end }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: config, mountPath: /etc/thalweg, readOnly: true }
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            # A Secret that is gone must not keep a job from starting that needs no connection.
            sources:
              {{- include "thalweg.contextSource" . | nindent 14 }}
              {{- if and .Values.tls.existingSecret .Values.tls.caKey }}
              - secret:
                  {{- include "thalweg.caCertificate" . | nindent 18 }}
                  optional: true
              {{- end }}
              - secret:
                  {{- include "thalweg.adminPassword" . | nindent 18 }}
                  optional: true
{{- end }}
{{- end }}
{{- end }}
