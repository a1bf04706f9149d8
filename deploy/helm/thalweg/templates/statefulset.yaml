apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "thalweg.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ include "thalweg.name" . }}-brokers
  # No broker is ready without the others, so none may wait for another. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without this field, Kubernetes may give a pod that is deleted during an update its former, broken template again.
    rollingUpdate:
      partition: 0
  selector:
    matchLabels:
      {{- include "thalweg.brokerLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "thalweg.brokerLabels" . | nindent 8 }}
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
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      # The wait before the stop, and time for the stop itself.
      terminationGracePeriodSeconds: {{ add .Values.stop.waitSeconds 120 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ quote .Values.zones.topologyKey }}
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector:
            matchLabels:
              {{- include "thalweg.brokerLabels" . | nindent 14 }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "thalweg.brokerLabels" . | nindent 20 }}
        {{- end }}
      containers:
        - name: broker
          {{- include "thalweg.container" . | nindent 10 }}
          args:
            {{- include "thalweg.serveArgs" . | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NODE_IP
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
            - name: THALWEG_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            {{- with .Values.zones.rackLabel }}
            - name: THALWEG_RACK
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ . }}']" } }
            {{- end }}
            - name: XDG_CONFIG_HOME
              value: /etc
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: clients, containerPort: 9092 }
            {{- if .Values.external.enabled }}
            - { name: external, containerPort: 9094 }
            {{- end }}
            - { name: http, containerPort: 9644 }
            {{- if (.Values.schemaRegistry).enabled }}
            - { name: schemas, containerPort: 8081 }
            {{- end }}
          # Both paths answer without TLS and login. /healthz also answers during a long recovery.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A broker that hangs does not wait until the cluster can spare it.
            terminationGracePeriodSeconds: 60
          # A restarted broker is ready once its replicas are in sync, and only then does an update go on.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
          # An update does not look at the pods that it has yet to replace, and one of them may be down.
          lifecycle:
            preStop:
              exec:
                command:
                  - /usr/bin/thalweg
                  - cluster
                  - check
                  - --stop=self
                  - --wait
                  - --timeout={{ int .Values.stop.waitSeconds }}s
                  # Ends the wait after an uninstall. With the 30 s for which DNS may keep a name, that takes less than a minute.
                  - --unreachable-max=15s
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/thalweg }
            - { name: config, mountPath: /etc/thalweg, readOnly: true }
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- include "thalweg.contextSources" . | nindent 14 }}
              - secret:
                  name: {{ include "thalweg.clusterSecretName" . | quote }}
                  items:
                    - { key: secret, path: cluster.secret }
              {{- with .Values.tls.existingSecret }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - { key: tls.crt, path: tls.crt }
                    - { key: tls.key, path: tls.key }
              {{- end }}
              {{- with include "thalweg.storeSource" .Values.tiering }}
              {{- . | nindent 14 }}
              {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # Kubernetes keeps the claims of pods that it deletes. That must stay so, because `kubectl scale` drains nothing.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.persistence.size }}
