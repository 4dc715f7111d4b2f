{{- $installed := include "ottla.installed" . | fromJson }}
{{- $layout := include "ottla.layout" . }}
{{- $separate := .Values.controllers.separate }}
{{- range $role := ternary (list "controller" "broker") (list "broker") $separate }}
{{- $isBroker := eq $role "broker" }}
{{- $values := ternary $.Values.brokers $.Values.controllers $isBroker }}
{{- $disks := until (int ($values.storage.disks | default 1)) }}
{{- $objectStore := and $isBroker (or $.Values.tieredStorage.existingSecret $.Values.tieredStorage.credentialsSecret) }}

{{- $checksums := dict "checksum/config" (include "ottla.nodeProperties" (list $ $role) | sha256sum) }}
{{- if and $isBroker $.Values.external.enabled }}
  {{- /* The brokers restart if the address of one changes, but not if addresses are only added or removed. */}}
  {{- $checksum := pick $.Values.external "type" "host" "hosts" "port" "firstNodePort" | toJson | sha256sum }}
  {{- if and $installed.external $installed.externalChecksum }}
    {{- $new := (fromJson $layout).external }}
    {{- $common := int (min (len $new) (len $installed.external)) }}
    {{- if deepEqual (slice $new 0 $common) (slice $installed.external 0 $common) }}{{ $checksum = $installed.externalChecksum }}{{ end }}
  {{- end }}
  {{- $_ := set $checksums "checksum/external" $checksum }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ottla.metadata" (list $ $role $role) | nindent 2 }}
  {{- if $isBroker }}
  annotations:
    ottla/layout: {{ quote $layout }}
    {{- if $.Values.scaling.drainHook }}
    # The admission policy lets the number of pods fall only to this.
    ottla/drained-to: {{ int $values.count | quote }}
    {{- end }}
  {{- end }}
spec:
  serviceName: {{ $.Release.Name }}-nodes
  replicas: {{ int $values.count }}
  {{- if not $isBroker }}
  ordinals: {start: 1000}
  {{- end }}
  # No node is ready before a quorum runs. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "ottla.selector" (list $ $role) | nindent 6 }}
  template:
    metadata: {{- include "ottla.podMetadata" (list $ $role $values $checksums) | nindent 6 }}
    spec:
      {{- include "ottla.podSpec" (list $ $role $values) | nindent 6 }}
      serviceAccountName: {{ quote $.Release.Name }}
      terminationGracePeriodSeconds: {{ add $.Values.safeStopSeconds 45 }}
      containers:
        - name: ottla
          {{- include "ottla.container" (list $ $values) | nindent 10 }}
          args: [serve, --config, /etc/ottla/config/{{ $role }}.properties, --log-format, {{ $.Values.log.format }}]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: OTTLA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            # Not in the ConfigMap, which a rollback changes even when Kubernetes refuses to change the volumes.
            - name: OTTLA_LOG_DIRS
              value: {{ range $disks }}{{ if . }},{{ end }}/var/lib/ottla/disk-{{ . }}/log{{ end }}
            - name: OTTLA_FORM_CLUSTER
              valueFrom:
                configMapKeyRef: {name: {{ $.Release.Name }}-formed, key: form-cluster, optional: true}
            {{- if and $isBroker (eq $.Values.rack.source "node") }}
            - name: OTTLA_KUBERNETES_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- else if and $isBroker (eq $.Values.rack.source "pod") }}
            - name: OTTLA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ $.Values.rack.label }}']"}}
            {{- end }}
            # For commands under `kubectl exec`.
            - {name: OTTLA_COMMAND_CONFIG, value: /etc/ottla/config/admin.properties}
            {{- include "ottla.logLevel" $ | nindent 12 }}
            {{- with $.Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 9644}
            {{- if not (and $isBroker $separate) }}
            - {name: controller, containerPort: 9093}
            {{- end }}
            {{- if $isBroker }}
            - {name: nodes, containerPort: 9091}
            - {name: clients, containerPort: 9092}
            {{- if $.Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
            {{- if $.Values.registry.enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
            {{- end }}
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: "/readyz?caught-up", port: http, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 5
          {{- if $.Values.safeStopSeconds }}
          lifecycle:
            preStop:
              exec:
                command:
                  - /usr/bin/ottla
                  - cluster
                  - can-stop
                  - --wait={{ int $.Values.safeStopSeconds }}s
                  - --outage-timeout=15s
                  - --command-config=/etc/ottla/config/node-client.properties
          {{- end }}
          volumeMounts:
            {{- range $disks }}
            - {name: disk-{{ . }}, mountPath: /var/lib/ottla/disk-{{ . }}}
            {{- end }}
            {{- list "config" "admin" "tls-nodes" "tls-clients" (and $objectStore "object-store") (and $.Values.secretConfig "settings")
                | compact | include "ottla.mounts" | trim | nindent 12 }}
            {{- with $.Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $.Release.Name }}-config}
        {{- include "ottla.storesVolume" (list $ "nodes") | nindent 8 }}
        {{- include "ottla.storesVolume" (list $ "clients") | nindent 8 }}
        {{- include "ottla.secretVolume" (list "admin" (include "ottla.logins" $ | fromJson).admin.secret "password") | nindent 8 }}
        {{- if and $objectStore $.Values.tieredStorage.credentialsSecret }}
        {{- include "ottla.secretVolume" (list "object-store" $objectStore "credentials") | nindent 8 }}
        {{- else if $objectStore }}
        {{- include "ottla.secretVolume" (list "object-store" $objectStore "accessKeyId" "secretAccessKey") | nindent 8 }}
        {{- end }}
        {{- with $.Values.secretConfig }}
        - name: settings
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- range $setting, $source := . }}
              - secret: {name: {{ quote .secret }}, items: [{key: {{ quote .key }}, path: {{ quote $setting }}}]}
              {{- end }}
        {{- end }}
        {{- with $.Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    {{- range $disks }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: disk-{{ . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $values.storage.size }}}
    {{- end }}
{{- include "ottla.disruptionBudget" (list $ $role) }}
{{- end }}
