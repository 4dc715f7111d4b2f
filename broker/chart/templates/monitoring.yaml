{{- $metrics := .Values.metrics }}
{{- if $metrics.podMonitor }}
{{- $login := (get (include "ottla.logins" . | fromJson) "ottla-metrics").secret }}
{{- $components := dict "broker" true "controller" .Values.controllers.separate "connect" .Values.connect.enabled "mirror" .Values.mirror.enabled }}
{{- range $component, $exists := $components }}
{{- if $exists }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "ottla.metadata" (list $ $component $component) | nindent 2 }}
  {{- with $metrics.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "ottla.selector" (list $ $component) | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ $metrics.interval }}
      {{- if ne $component "mirror" }}
      scheme: https
      tlsConfig:
        ca:
          configMap: {name: {{ include "ottla.name" $ }}-ca, key: ca.crt}
        serverName: {{ include "ottla.host" (list $ (ternary "connect" "" (eq $component "connect"))) }}
      basicAuth:
        username: {name: {{ quote $login }}, key: username}
        password: {name: {{ quote $login }}, key: password}
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: "{{ $metrics.job }}{{ if has $component (list "connect" "mirror") }}-{{ $component }}{{ end }}"}
        # A pod's address changes with each restart.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
{{- end }}
{{- if $metrics.rules }}
{{- /* The file is a copy of what `ottla generate alerts` prints. */}}
{{- $rules := .Files.Get "files/alerts.yml" | replace "job=\"ottla" (print "job=\"" $metrics.job) }}
{{- $rules = regexReplaceAll "\\((ottla_(mirror|connect)_\\w+)\\)" $rules (printf "(${1}{job=\"%s-${2}\"})" $metrics.job) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "ottla.metadata" (list . "" "node") | nindent 2 }}
  {{- with $metrics.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- fromYaml $rules | toYaml | nindent 2 }}
{{- end }}
