{{/* What several hooks have in common. */}}

{{/* Takes (list ROOT USES_API): a job's spec, up to its containers. */}}
{{- define "ottla.hookJob" -}}
{{- $root := first . -}}
# The command waits and retries by itself, so a failure is a refusal, and should reach Helm at once.
backoffLimit: 0
podFailurePolicy:
  rules:
    - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
template:
  metadata: {{- include "ottla.podMetadata" (list $root "hook" $root.Values.hooks dict) | nindent 4 }}
  spec:
    {{- include "ottla.podSpec" (list $root (ternary "prepare" "hook" (last .)) $root.Values.hooks) | nindent 4 }}
    restartPolicy: Never
    # The command has nothing to clean up, and must be gone when its successor starts.
    terminationGracePeriodSeconds: 1
{{- end }}

{{- define "ottla.scaleOptions" -}}
- --brokers=0-{{ sub .Values.brokers.count 1 }}
- --timeout={{ .Values.scaling.timeout }}
{{- with .Values.scaling.throttle }}
- --throttle={{ . }}
{{- end }}
{{- end }}

{{/* The topics that are never deleted, as a JSON list. Turning Connect or the mirror off does not give up their topics. */}}
{{- define "ottla.ignoredTopics" -}}
{{- $registry := get .Values.config "schema.registry.topic" | default "_schemas" }}
{{- $connect := list "connect-configs" "connect-offsets" "connect-status" }}
{{- $mirror := list "heartbeats" "mm2-*" (print .Values.mirror.source.name ".*") }}
{{- concat (list $registry) $connect $mirror .Values.apply.ignore.topics | toJson }}
{{- end }}

{{/* The metadata of an object that exists only for the hook `prepare`. */}}
{{- define "ottla.prepareMetadata" -}}
{{ include "ottla.metadata" (list . "prepare" "hook") }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade,pre-rollback
  helm.sh/hook-weight: "-1"
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/* Takes a list of volumes or variables, and makes their secrets and ConfigMaps optional: the release may bring them. */}}
{{- define "ottla.optional" -}}
{{- $all := deepCopy . }}
{{- range $all }}
  {{- range $source := concat (list . (.valueFrom | default dict)) (dig "projected" "sources" list .) }}
    {{- range pick $source "secret" "configMap" "secretKeyRef" "configMapKeyRef" }}{{ $_ := set . "optional" true }}{{ end }}
  {{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}
