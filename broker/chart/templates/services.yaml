# Gives each pod its name. Nodes must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata: {{- include "ottla.metadata" (list . "nodes" "node") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: ottla
    app.kubernetes.io/instance: {{ quote (include "ottla.name" .) }}
    ottla/node: "true"
  ports:
    - {name: tcp-nodes, port: 9091}
    - {name: tcp-clients, port: 9092}
    - {name: tcp-controller, port: 9093}
---
apiVersion: v1
kind: Service
metadata: {{- include "ottla.metadata" (list . "" "broker") | nindent 2 }}
spec:
  selector: {{- include "ottla.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: tcp-clients, port: 9092, targetPort: clients}
    {{- if .Values.registry.enabled }}
    - {name: https-registry, port: 8081, targetPort: registry}
    {{- end }}
{{- if ne .Values.console.mode "disabled" }}
---
apiVersion: v1
kind: Service
metadata: {{- include "ottla.metadata" (list . "console" "broker") | nindent 2 }}
spec:
  # A session exists only in the broker at which the user signed in.
  sessionAffinity: ClientIP
  selector: {{- include "ottla.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: https-console, port: 9644, targetPort: http}
{{- end }}
{{- $external := .Values.external }}
{{- range $id, $broker := include "ottla.external" . | fromJsonArray }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ottla.metadata" (list $ (printf "external-%d" $id) "broker") | nindent 2 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ toJson $key }}: {{ $value | replace "{id}" (toString $id) | replace "{host}" $broker.host | toJson }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # A broker that is not ready may still lead partitions.
  publishNotReadyAddresses: true
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "ottla.selector" (list $ "broker") | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ include "ottla.name" $ }}-broker-{{ $id }}
  ports:
    - name: tcp-external
      port: {{ int $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ .port }}
      {{- end }}
{{- end }}
