apiVersion: v2
name: thalweg
description: A cluster of Thalweg brokers, a replicated log that speaks Kafka's protocol
type: application
version: 0.7.0
appVersion: "0.7.0"
# A broker takes its id from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, log, broker, streaming]
