{{/* Names, labels and addresses. */}}

{{/* The start of every object's name. As a dependency, the chart leaves the release's name to its parent. */}}
{{- define "ottla.name" -}}
{{ .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-" .Chart.Name | lower) .Chart.IsRoot) }}
{{- end }}

{{- define "ottla.owner" -}}
{{ .Release.Name }}/{{ .Chart.Name }}
{{- end }}

{{/* Takes (list ROOT COMPONENT). These never change, since selectors and claim templates cannot. */}}
{{- define "ottla.selector" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ (include "ottla.name" (first .)) | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The name, namespace and labels of an object. Takes (list ROOT SUFFIX COMPONENT). */}}
{{- define "ottla.metadata" -}}
{{- $root := first . -}}
name: {{ list (include "ottla.name" $root) (index . 1) | compact | join "-" | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "ottla.selector" (list $root (last .)) | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
{{- end }}

{{/* Takes (list ROOT SUFFIX): the full host name of a service. */}}
{{- define "ottla.host" -}}
{{- $root := first . -}}
{{ list (include "ottla.name" $root) (last .) | compact | join "-" }}.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
{{- end }}

{{/* Takes (list ROOT SUFFIX): all names of a service, as a JSON list. */}}
{{- define "ottla.hosts" -}}
{{- $root := first . }}
{{- $name := list (include "ottla.name" $root) (last .) | compact | join "-" }}
{{- $qualified := printf "%s.%s" $name $root.Release.Namespace }}
{{- list $name $qualified (print $qualified ".svc") (include "ottla.host" .) | toJson }}
{{- end }}

{{- define "ottla.voters" -}}
{{- $separate := .Values.controllers.separate }}
{{- $voters := list }}
{{- range until (int .Values.controllers.count) }}
  {{- $id := add . (ternary 1000 0 $separate) }}
  {{- $pod := printf "%s-%s-%d" (include "ottla.name" $) (ternary "controller" "broker" $separate) $id }}
  {{- $voters = append $voters (printf "%d@%s.%s:9093" $id $pod (include "ottla.host" (list $ "nodes"))) }}
{{- end }}
{{- join "," $voters }}
{{- end }}

{{/* Takes (list ROOT PORT): the brokers that no scaling removes, so that the list does not depend on their number. */}}
{{- define "ottla.bootstrap" -}}
{{- $root := first . }}
{{- $port := last . }}
{{- $count := max $root.Values.replicationFactor (ternary 1 $root.Values.controllers.count $root.Values.controllers.separate) }}
{{- $addresses := list }}
{{- range until (int $count) }}
  {{- $addresses = append $addresses (printf "%s-broker-%d.%s:%d" (include "ottla.name" $root) . (include "ottla.host" (list $root "nodes")) $port) }}
{{- end }}
{{- join "," $addresses }}
{{- end }}

{{/* The host and port of each broker for outside clients, as a JSON list. */}}
{{- define "ottla.external" -}}
{{- $external := .Values.external }}
{{- $count := int .Values.brokers.count }}
{{- $all := list }}
{{- if $external.enabled }}
  {{- if eq (empty $external.host) (empty $external.hosts) }}
    {{- fail "external: give either host, such as kafka-{id}.example.com, or hosts, with one for each broker" }}
  {{- end }}
  {{- if and $external.hosts (lt (len $external.hosts) $count) }}
    {{- fail (printf "external.hosts has %d entries, but there are %d brokers: give one for each" (len $external.hosts) $count) }}
  {{- end }}
  {{- range $id := until $count }}
    {{- $host := replace "{id}" (toString $id) $external.host }}
    {{- if $external.hosts }}{{ $host = index $external.hosts $id }}{{ end }}
    {{- $port := ternary (add $external.firstNodePort $id) (int64 $external.port) (eq $external.type "NodePort") }}
    {{- $all = append $all (dict "host" $host "port" (toString $port) "address" (printf "%s:%d" $host $port)) }}
  {{- end }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* Takes (list ROOT KIND), where KIND is clients, nodes or connect: the secret with that certificate. */}}
{{- define "ottla.tlsSecret" -}}
{{- $root := first . }}
{{- $tls := $root.Values.tls }}
{{- $given := get (dict "clients" $tls.clients.existingSecret "nodes" $tls.nodes.existingSecret "connect" $root.Values.connect.tlsSecret) (last .) }}
{{- $given | default (printf "%s-%s-%s" (include "ottla.name" $root) (last .) (ternary "issued" "tls" $tls.certManager.enabled)) }}
{{- end }}

{{/* The certificates that the chart or cert-manager issues, as a JSON list. */}}
{{- define "ottla.certificates" -}}
{{- $tls := .Values.tls }}
{{- $pods := printf "*.%s" (include "ottla.host" (list . "nodes")) }}
{{- /* For `kubectl port-forward`. An issuer that others use too should not vouch for these. */}}
{{- $local := ternary (list "localhost" "127.0.0.1") (list) (empty $tls.certManager.issuerRef) }}
{{- $all := list }}
{{- if not $tls.nodes.existingSecret }}
  {{- $all = append $all (dict "kind" "nodes" "authority" "nodes" "subject" "ottla-node" "names" (list $pods)) }}
{{- end }}
{{- if not $tls.clients.existingSecret }}
  {{- $names := concat (list $pods) (include "ottla.hosts" (list . "") | fromJsonArray) (include "ottla.hosts" (list . "console") | fromJsonArray) }}
  {{- $names = concat $names $local $tls.clients.extraNames .Values.console.hosts }}
  {{- range include "ottla.external" . | fromJsonArray }}{{ $names = append $names .host }}{{ end }}
  {{- $all = append $all (dict "kind" "clients" "authority" "clients" "subject" "ottla-server" "names" $names) }}
  {{- if and .Values.connect.enabled (not .Values.connect.tlsSecret) }}
    {{- $names := concat (include "ottla.hosts" (list . "connect") | fromJsonArray) $local }}
    {{- $all = append $all (dict "kind" "connect" "authority" "clients" "subject" "ottla-connect" "names" $names) }}
  {{- end }}
{{- end }}
{{- range $certificate := $all }}
  {{- $hosts := list }}
  {{- $addresses := list }}
  {{- range uniq .names }}
    {{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
  {{- end }}
  {{- $_ := set (set $certificate "hosts" $hosts) "addresses" $addresses }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* Every SCRAM user with the secret of its password, as a JSON object by name. `value` is the key that names an existing secret. */}}
{{- define "ottla.logins" -}}
{{- $own := dict "admin" true "connect" .Values.connect.enabled "mirror" .Values.mirror.enabled "metrics" .Values.metrics.podMonitor }}
{{- $all := dict }}
{{- range $key, $enabled := $own }}
  {{- if $enabled }}
    {{- $login := dict "given" (get $.Values $key).existingSecret "suffix" $key "value" (print $key ".existingSecret") }}
    {{- $_ := set $all (ternary "admin" (print "ottla-" $key) (eq $key "admin")) $login }}
  {{- end }}
{{- end }}
{{- range $index, $user := .Values.users }}
  {{- $value := printf "users[%d].existingSecret" $index }}
  {{- if or (has .name (list "admin" "ottla-connect" "ottla-mirror" "ottla-metrics" "ottla-services" $.Values.tls.nodes.subject)) (hasKey $all .name) }}
    {{- fail (printf "users: %q is listed twice, or is reserved for the chart's or Ottla's own users: choose another name" .name) }}
  {{- end }}
  {{- if not (or .existingSecret (regexMatch "^[a-z0-9]([-a-z0-9]{0,98}[a-z0-9])?$" .name)) }}
    {{- fail (printf "users: %q cannot be part of a secret's name: use lower-case letters, digits and hyphens, or set %s" .name $value) }}
  {{- end }}
  {{- $_ := set $all .name (dict "given" .existingSecret "suffix" (print "user-" .name) "value" $value "mechanisms" .mechanisms) }}
{{- end }}
{{- range $all }}
  {{- $_ := set . "secret" (.given | default (printf "%s-%s" (include "ottla.name" $) .suffix)) }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* What a later upgrade or installation is compared with. */}}
{{- define "ottla.layout" -}}
{{- $controllers := .Values.controllers }}
{{- $secrets := list }}
{{- range include "ottla.logins" . | fromJson }}{{ $secrets = append $secrets .secret }}{{ end }}
{{- range list "clients" "nodes" }}{{ $secrets = append $secrets (include "ottla.tlsSecret" (list $ .)) }}{{ end }}
{{- with include "ottla.linkSecret" . }}{{ $secrets = append $secrets . }}{{ end }}
{{- dict "brokers" .Values.brokers.count "voters" $controllers.count "separate" $controllers.separate
    "brokerStorage" .Values.brokers.storage "controllerStorage" $controllers.storage
    "nodesSecret" (include "ottla.tlsSecret" (list . "nodes")) "secrets" $secrets | toJson }}
{{- end }}
