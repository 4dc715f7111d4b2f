{{- $connect := .Values.connect }}
{{- if $connect.enabled }}
{{- $own := include "ottla.secretProvider" . | fromYaml }}
{{- $_ := merge $own (dict
    "config.providers.secret.param.allowed.paths" "/etc/ottla/connect"
    "group.id" "connect-cluster"
    "config.storage.topic" "connect-configs"
    "offset.storage.topic" "connect-offsets"
    "status.storage.topic" "connect-status"
    "listeners" "https://0.0.0.0:8083"
    "listeners.https.ssl.certificate.location" "/etc/ottla/tls-connect/tls.crt"
    "listeners.https.ssl.key.location" "/etc/ottla/tls-connect/tls.key") }}
{{- range $key, $_ := $connect.config }}
  {{- if regexMatch "^(bootstrap\\.servers|rest\\.advertised\\.host\\.name|(security|sasl|ssl)\\..*)$" $key }}
    {{- fail (printf "connect.config: the chart connects the workers to its cluster, and sets %s itself: remove it" $key) }}
  {{- end }}
{{- end }}
{{- $files := dict
    "worker.properties" (include "ottla.mergedProperties" (list "connect.config" $own $connect.config))
    "client.properties" (include "ottla.loginProperties" (list . "ottla-connect" "login"))
    "node-client.properties" (include "ottla.nodeClientProperties" .)
    "user.json" (include "ottla.userFile" (list . "connect")) }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.metadata" (list . "connect" "connect") | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "ottla.metadata" (list . "connect" "connect") | nindent 2 }}
spec:
  selector: {{- include "ottla.selector" (list . "connect") | nindent 4 }}
  ports:
    - {name: https-api, port: 8083, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "ottla.metadata" (list . "connect" "connect") | nindent 2 }}
spec:
  replicas: {{ int $connect.replicas }}
  selector:
    matchLabels: {{- include "ottla.selector" (list . "connect") | nindent 6 }}
  template:
    metadata: {{- include "ottla.podMetadata" (list . "connect" $connect (dict "checksum/config" (toJson $files | sha256sum))) | nindent 6 }}
    spec:
      {{- include "ottla.podSpec" (list . "connect" $connect) | nindent 6 }}
      initContainers: {{- include "ottla.setUser" . | nindent 8 }}
      containers:
        - name: connect
          {{- include "ottla.container" (list . $connect) | nindent 10 }}
          args:
            - connect
            - /etc/ottla/config/worker.properties
            - --command-config=/etc/ottla/config/client.properties
            - --set=rest.advertised.host.name=$(POD_NAME)
            - --log-format={{ .Values.log.format }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Converters must trust the registry, and connectors public servers.
            - {name: SSL_CERT_DIR, value: "/etc/ottla/tls-clients:/etc/ssl/certs"}
            {{- include "ottla.logLevel" . | nindent 12 }}
            {{- with $connect.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 8083}
          # /health fails while the cluster is down, which no restart cures.
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health, port: http, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            {{- include "ottla.mounts" (list "config" "login" "tls-clients" "tls-connect") | trim | nindent 12 }}
            {{- range $index, $name := $connect.secrets }}
            - {name: secret-{{ $index }}, mountPath: /etc/ottla/connect/{{ $name }}, readOnly: true}
            {{- end }}
            {{- with $connect.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ include "ottla.name" . }}-connect}
        {{- include "ottla.loginVolumes" (list . "ottla-connect") | nindent 8 }}
        {{- include "ottla.secretVolume" (list "tls-connect" (include "ottla.tlsSecret" (list . "connect")) "tls.crt" "tls.key") | nindent 8 }}
        {{- range $index, $name := $connect.secrets }}
        - name: secret-{{ $index }}
          secret: {secretName: {{ quote $name }}, defaultMode: 288} # 0440
        {{- end }}
        {{- with $connect.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- include "ottla.disruptionBudget" (list . "connect") }}
{{- end }}
