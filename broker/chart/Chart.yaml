apiVersion: v2
name: ottla
description: A secured cluster of Ottla, a distributed commit log that speaks the Apache Kafka protocol
type: application
version: 0.4.0
appVersion: 0.4.0
# For the label apps.kubernetes.io/pod-index, a StatefulSet's first ordinal, and ValidatingAdmissionPolicy.
kubeVersion: ">=1.30.0-0"
keywords: [kafka, log, streaming]
