{{- $mirror := .Values.mirror }}
{{- if $mirror.enabled }}
{{- $source := $mirror.source }}
{{- $from := $source.name }}
{{- $to := include "ottla.name" . }}
{{- $hasSasl := hasPrefix "SASL" $source.securityProtocol }}
{{- if not $source.bootstrapServers }}{{ fail "mirror.source.bootstrapServers is required" }}{{ end }}
{{- if eq $from $to }}{{ fail "mirror.source.name must differ from the release's name, which is that of the target" }}{{ end }}
{{- if and $hasSasl (not (and $source.username $source.passwordSecret)) }}
  {{- fail (printf "mirror.source: %s needs username and passwordSecret" $source.securityProtocol) }}
{{- end }}
{{- if and (not $hasSasl) (or $source.username $source.passwordSecret) }}
  {{- fail (printf "mirror.source: %s has no login: remove username and passwordSecret, or use SASL_SSL" $source.securityProtocol) }}
{{- end }}
{{- if and (not (hasSuffix "SSL" $source.securityProtocol)) (or $source.caSecret $source.certificateSecret) }}
  {{- fail (printf "mirror.source: %s has no TLS: remove caSecret and certificateSecret, or use SSL or SASL_SSL" $source.securityProtocol) }}
{{- end }}

{{- $client := dict "bootstrap.servers" $source.bootstrapServers "security.protocol" $source.securityProtocol }}
{{- $volumes := list }}
{{- if $hasSasl }}
  {{- $_ := merge $client (dict "sasl.mechanism" $source.mechanism "sasl.username" $source.username "sasl.password" "${secret:/etc/ottla/source-login:password}") }}
  {{- $volumes = append $volumes (list "source-login" $source.passwordSecret "password") }}
{{- end }}
{{- with $source.caSecret }}
  {{- $_ := set $client "ssl.ca.location" "/etc/ottla/source-ca/ca.crt" }}
  {{- $volumes = append $volumes (list "source-ca" . "ca.crt") }}
{{- end }}
{{- with $source.certificateSecret }}
  {{- $_ := merge $client (dict "ssl.certificate.location" "/etc/ottla/source-tls/tls.crt" "ssl.key.location" "/etc/ottla/source-tls/tls.key") }}
  {{- $volumes = append $volumes (list "source-tls" . "tls.crt" "tls.key") }}
{{- end }}

{{- /* These settings leave the source unchanged, and need no ACL on either cluster resource. */}}
{{- $own := dict
    "clusters" (print $from "," $to)
    (print $from "->" $to ".enabled") true
    (print $to "->" $from ".emit.heartbeats.enabled") false
    "offset-syncs.topic.location" "target"
    "sync.topic.acls.enabled" false
    "topics" (join "," $mirror.topics)
    "groups" (join "," $mirror.groups)
    "sync.group.offsets.enabled" $mirror.syncGroupOffsets
    "replication.policy.separator" "."
    "replication.policy.class" (printf "org.apache.kafka.connect.mirror.%sReplicationPolicy" (ternary "Identity" "Default" $mirror.keepNames)) }}
{{- $_ := merge $own (include "ottla.secretProvider" . | fromYaml) }}
{{- range list "" "checkpoints.topic." "heartbeats.topic." "offset-syncs.topic." "offset.storage." }}
  {{- $_ := set $own (print . "replication.factor") $.Values.replicationFactor }}
{{- end }}
{{- range $key, $value := $client }}{{ $_ := set $own (print $from "." $key) $value }}{{ end }}
{{- range $key, $value := include "ottla.loginSettings" (list . "ottla-mirror" "login") | fromYaml }}{{ $_ := set $own (print $to "." $key) $value }}{{ end }}
{{- $files := dict
    "mirror.properties" (include "ottla.mergedProperties" (list "mirror.config" $own $mirror.config))
    "node-client.properties" (include "ottla.nodeClientProperties" .)
    "user.json" (include "ottla.userFile" (list . "mirror")) }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.metadata" (list . "mirror" "mirror") | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "ottla.metadata" (list . "mirror" "mirror") | nindent 2 }}
spec:
  replicas: {{ int $mirror.replicas }}
  # Instances with different files must not run together.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "ottla.selector" (list . "mirror") | nindent 6 }}
  template:
    metadata: {{- include "ottla.podMetadata" (list . "mirror" $mirror (dict "checksum/config" (toJson $files | sha256sum))) | nindent 6 }}
    spec:
      {{- include "ottla.podSpec" (list . "mirror" $mirror) | nindent 6 }}
      initContainers: {{- include "ottla.setUser" . | nindent 8 }}
      containers:
        - name: mirror
          {{- include "ottla.container" (list . $mirror) | nindent 10 }}
          args: [mirror, /etc/ottla/config/mirror.properties, "--http=0.0.0.0:9645", --log-format={{ .Values.log.format }}]
          env:
            {{- include "ottla.logLevel" . | nindent 12 }}
            {{- with $mirror.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 9645}
          # /healthz reports problems of the source too, which must neither restart the pod nor fail an upgrade.
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            tcpSocket: {port: http}
            periodSeconds: 5
          volumeMounts:
            {{- include "ottla.mounts" (list "config" "login" "tls-clients") | trim | nindent 12 }}
            {{- range $volumes }}{{ include "ottla.mounts" (slice . 0 1) | trim | nindent 12 }}{{ end }}
            {{- with $mirror.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ include "ottla.name" . }}-mirror}
        {{- include "ottla.loginVolumes" (list . "ottla-mirror") | nindent 8 }}
        {{- range $volumes }}{{ include "ottla.secretVolume" . | nindent 8 }}{{ end }}
        {{- with $mirror.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
