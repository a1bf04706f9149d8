# Tells the drain job of another revision what runs now. Helm changes this object only after that job.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "thalweg.name" . }}-revision
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "thalweg.labels" . | nindent 4 }}
data:
  highestBroker: {{ sub .Values.replicas 1 | quote }}
  context: {{ include "thalweg.drainContext" . }}
