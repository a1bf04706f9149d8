{{- $external := .Values.external }}
{{- if $external.enabled }}
{{- range $id := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "thalweg.name" $) $id }}
---
# Clients connect to the leader of each partition, so each broker needs an address of its own.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "thalweg.labels" $ | nindent 4 }}
  {{- $annotations := deepCopy $external.annotations }}
  {{- with $external.domain }}
  {{- /* ExternalDNS reads only the first from 0.22 on, and only the second before. */}}
  {{- $_ := set $annotations "external-dns.kubernetes.io/hostname" (printf "%s.%s" $pod .) }}
  {{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod .) }}
  {{- end }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # A broker may lead partitions while it is not ready.
  publishNotReadyAddresses: true
  # Keeps the addresses of clients, for ACLs, limits and the audit log.
  externalTrafficPolicy: Local
  {{- if and $external.sourceRanges (eq $external.type "LoadBalancer") }}
  loadBalancerSourceRanges:
    {{- toYaml $external.sourceRanges | nindent 4 }}
  {{- end }}
  selector:
    {{- include "thalweg.brokerLabels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: external
      port: {{ int $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id }}
      {{- end }}
{{- end }}
{{- end }}
