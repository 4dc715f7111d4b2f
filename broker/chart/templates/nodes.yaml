{{- $layout := include "ottla.layout" . }}
{{- $separate := .Values.controllers.separate }}
{{- range $role := ternary (list "controller" "broker") (list "broker") $separate }}
{{- $isBroker := eq $role "broker" }}
{{- $values := ternary $.Values.brokers $.Values.controllers $isBroker }}
{{- $disks := until (int ($values.storage.disks | default 1)) }}
{{- $text := include "ottla.nodePod" (list $ $role) }}
{{- $pod := fromYaml $text }}
{{- $_ := set $pod.metadata.annotations "ottla/template" (sha256sum $text) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ottla.metadata" (list $ $role $role) | nindent 2 }}
  {{- if $isBroker }}
  annotations:
    ottla/layout: {{ quote $layout }}
    ottla/owner: {{ include "ottla.owner" $ | quote }}
    {{- if $.Values.scaling.drainHook }}
    # The admission policy lets the number of pods fall only to this.
    ottla/drained-to: {{ int $values.count | quote }}
    {{- end }}
  {{- end }}
spec:
  serviceName: {{ include "ottla.name" $ }}-nodes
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
  template: {{- toYaml $pod | nindent 4 }}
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
