{{/* The ACLs of the chart's own users, in the form of `ottla apply`. */}}

{{- define "ottla.acls.connect" -}}
- {principal: ottla-connect, topics: [connect-configs, connect-offsets, connect-status], operations: [create, read, write, describe-configs]}
- {principal: ottla-connect, groups: [connect-], prefixed: true, operations: [read, delete]}
- {principal: ottla-connect, transactionalIds: [connect-cluster-], prefixed: true, operations: [write]}
{{- end }}

{{- define "ottla.acls.mirror" -}}
{{- $mirror := .Values.mirror }}
{{- $source := $mirror.source.name -}}
- principal: ottla-mirror
  topics: [{{ ternary "*" (print $source ".") $mirror.keepNames | quote }}]
  prefixed: {{ not $mirror.keepNames }}
  operations: [create, read, write, alter, describe-configs, alter-configs]
- principal: ottla-mirror
  topics: [heartbeats{{ range list "offsets" "offset-syncs" "ottla-status" }}, mm2-{{ . }}.{{ $source }}.internal{{ end }}]
  operations: [create, read, write, describe-configs]
- {principal: ottla-mirror, transactionalIds: [{{ $source }}-ottla-mirror-], prefixed: true, operations: [write]}
- {principal: ottla-mirror, groups: [{{ ternary "*" (print "connect-ottla-mirror-" $source) $mirror.syncGroupOffsets | quote }}], operations: [read]}
- {principal: ottla-mirror, groups: [{{ $source }}-mm2], operations: [describe]}
{{- end }}

{{- define "ottla.acls.metrics" -}}
- {principal: ottla-metrics, cluster: true, operations: [describe]}
{{- if .Values.connect.enabled }}
- {principal: ottla-metrics, topics: [connect-configs], operations: [describe]}
{{- end }}
{{- end }}

{{/* Takes (list ROOT COMPONENT): the file with which the pods of Connect or the mirror create their user. */}}
{{- define "ottla.userFile" -}}
{{- $user := dict "name" (print "ottla-" (last .)) "passwordFile" "/etc/ottla/login/password" }}
{{- dict "users" (list $user) "acls" (include (print "ottla.acls." (last .)) (first .) | fromYamlArray) | toPrettyJson }}
{{- end }}
