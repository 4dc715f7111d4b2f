{{- $files := dict "broker.properties" (include "ottla.nodeProperties" (list . "broker")) }}
{{- $_ := set $files "admin.properties" (include "ottla.adminProperties" .) }}
{{- $_ := set $files "node-client.properties" (include "ottla.nodeClientProperties" .) }}
{{- if .Values.controllers.separate }}
  {{- $_ := set $files "controller.properties" (include "ottla.nodeProperties" (list . "controller")) }}
{{- end }}
{{- if .Values.external.enabled }}
  {{- $listeners := list }}
  {{- range $id, $broker := include "ottla.external" . | fromJsonArray }}
    {{- $listeners = append $listeners (printf "%d@EXTERNAL://%s" $id .address) }}
  {{- end }}
  {{- $_ := set $files "external-listeners" (join "," $listeners) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.metadata" (list . "config" "config") | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
