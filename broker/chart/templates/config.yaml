apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.metadata" (list . "config" "config") | nindent 2 }}
data: {{- include "ottla.configFiles" . | nindent 2 }}
