# Gives each pod its name. Brokers need the names of each other before they are ready, and while they stop.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "thalweg.name" . }}-brokers
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
    app.kubernetes.io/component: broker
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "thalweg.brokerLabels" . | nindent 4 }}
  ports:
    - { name: clients, port: 9092, targetPort: clients }
    - { name: http, port: 9644, targetPort: http }
---
# Leads the first connection of a client, and each request of an Ingress, to a broker that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "thalweg.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "thalweg.brokerLabels" . | nindent 4 }}
    {{- if eq (int .Values.replicas) 1 }}
    # A single broker has no --join, so a pod that `kubectl scale` adds forms another cluster. No record may go there.
    statefulset.kubernetes.io/pod-name: {{ include "thalweg.name" . }}-0
    {{- end }}
  ports:
    - { name: clients, port: 9092, targetPort: clients }
    - { name: http, port: 9644, targetPort: http }
    {{- if (.Values.schemaRegistry).enabled }}
    - { name: schemas, port: 8081, targetPort: schemas }
    {{- end }}
