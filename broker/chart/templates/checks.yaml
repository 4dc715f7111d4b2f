{{- /* Refuses values that cannot work. values.schema.json has checked their names and types. */}}
{{- $values := .Values }}
{{- $brokers := int $values.brokers.count }}
{{- $voters := int $values.controllers.count }}
{{- $factor := int $values.replicationFactor }}

{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" (include "ottla.name" .)) }}
  {{- fail "the release's name starts those of services and pods: begin it with a letter, and use at most 40 lower-case letters, digits and hyphens, or set fullnameOverride" }}
{{- end }}
{{- if and .Chart.IsRoot (eq (toString $values.enabled) "false") }}
  {{- fail "enabled is only for the condition of a dependency: remove it, or uninstall the release" }}
{{- end }}
{{- if regexMatch "^(@|[^@]*:)" $values.image.tag }}
  {{- fail "image.tag is not a tag: give a digest as TAG@sha256:DIGEST, and the image's name in image.repository" }}
{{- end }}
{{- /* A parent chart may set it for its other charts. */}}
{{- with ($values.global).imageRegistry }}
  {{- if not (hasPrefix (print (trimSuffix "/" (toString .)) "/") $values.image.repository) }}
    {{- fail (printf "global.imageRegistry has no effect on this chart: begin image.repository with %v too" .) }}
  {{- end }}
{{- end }}
{{- if eq (mod $voters 2) 0 }}
  {{- fail (printf "controllers.count: %d voters tolerate no more failures than %d, since a majority must run: use 1, 3, 5 or 7" $voters (sub $voters 1)) }}
{{- end }}
{{- if not $values.controllers.separate }}
  {{- if lt $brokers $voters }}
    {{- fail (printf "brokers.count is %d, but the first %d brokers are the voters: keep that many. For a new, smaller cluster, also lower controllers.count" $brokers $voters) }}
  {{- end }}
  {{- $defaults := dict "storage" (dict "size" "5Gi" "className" "")
      "resources" (dict "requests" (dict "cpu" "250m" "memory" "1Gi") "limits" (dict "cpu" "1" "memory" "1Gi")) }}
  {{- range $key, $value := omit $values.controllers "count" "separate" }}
    {{- if and $value (ne (toJson $value) (toJson (get $defaults $key))) }}
      {{- fail (printf "controllers.%s has no effect, because the brokers are the controllers: use brokers.%s, or set controllers.separate=true" $key $key) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if gt $factor $brokers }}
  {{- fail (printf "replicationFactor is %d, but brokers.count is %d: each replica needs a broker of its own" $factor $brokers) }}
{{- end }}
{{- if gt (int $values.minInsyncReplicas) $factor }}
  {{- fail (printf "minInsyncReplicas is %d, but replicationFactor is %d: a partition cannot have more replicas in sync than it has" (int $values.minInsyncReplicas) $factor) }}
{{- end }}

{{- $topics := dict }}
{{- range $topic := $values.topics }}
  {{- if hasKey $topics .name }}{{ fail (printf "topics: %s is listed twice" .name) }}{{ end }}
  {{- $_ := set $topics .name true }}
  {{- $own := int (.replicationFactor | default $factor) }}
  {{- $config := .config | default dict }}
  {{- if gt $own $brokers }}
    {{- fail (printf "topics: %s has the replicationFactor %d, but brokers.count is %d: each replica needs a broker of its own" .name $own $brokers) }}
  {{- end }}
  {{- if gt (int (get $config "min.insync.replicas")) $own }}
    {{- fail (printf "topics: %s has a min.insync.replicas above its %d replicas" .name $own) }}
  {{- end }}
  {{- if and (eq (toString (get $config "remote.storage.enable")) "true") (not $values.tieredStorage.enabled) }}
    {{- fail (printf "topics: %s has remote.storage.enable, which needs tieredStorage.enabled=true" .name) }}
  {{- end }}
  {{- range $key, $value := $config }}{{ include "ottla.checkNumber" (list (printf "topics: %s: %s" $topic.name $key) $value) }}{{ end }}
{{- end }}
{{- if and (has "topics" $values.apply.delete) $values.mirror.enabled $values.mirror.keepNames (not $values.apply.ignore.topics) }}
  {{- fail "apply.delete has topics, which would delete the copies of a mirror with keepNames: list them in apply.ignore.topics" }}
{{- end }}

{{- /* A node only warns of an unknown name in its file. */}}
{{- $known := .Files.Lines "files/settings.txt" }}
{{- range $name := list "config" "secretConfig" }}
  {{- range $key, $_ := get $values $name }}
    {{- $plain := regexReplaceAll "^listener\\.name\\.(clients|external|nodes|controller)\\.((gssapi|plain|oauthbearer|scram-sha-[0-9]+)\\.)?" $key "" }}
    {{- if not (or (has $plain $known) (hasPrefix "config.providers" $key)) }}
      {{- fail (printf "%s: %s is misspelled, or has no effect in Ottla: see docs/reference/configuration.md" $name $key) }}
    {{- end }}
    {{- if and (eq $name "secretConfig") (hasKey $values.config $key) }}
      {{- fail (printf "%s is in both config and secretConfig: remove one" $key) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- range $name := list "brokers" "controllers" "hooks" "connect" "mirror" }}
  {{- range $key, $_ := (get $values $name).podLabels }}
    {{- if regexMatch "^(app\\.kubernetes\\.io/(name|instance|component)|ottla/.*)$" $key }}
      {{- fail (printf "%s.podLabels: the chart selects pods by %s: remove it" $name $key) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- with $values.external }}
  {{- $addresses := list }}
  {{- range include "ottla.external" $ | fromJsonArray }}{{ $addresses = append $addresses .address }}{{ end }}
  {{- if ne (len $addresses) (len (uniq $addresses)) }}
    {{- fail "external: two brokers would have the same address: put {id} into host, or list different hosts" }}
  {{- end }}
  {{- if and (not .enabled) (or .host .hosts) }}{{ fail "external: a host has no effect without external.enabled=true" }}{{ end }}
  {{- if and .loadBalancerSourceRanges (ne .type "LoadBalancer") }}
    {{- fail "external.loadBalancerSourceRanges restricts nothing unless external.type is LoadBalancer" }}
  {{- end }}
{{- end }}

{{- with $values.tieredStorage }}
  {{- if and .enabled (not .url) }}{{ fail "tieredStorage.url is required, as in s3://BUCKET/PREFIX" }}{{ end }}
  {{- if and .existingSecret .credentialsSecret }}{{ fail "tieredStorage: set either existingSecret or credentialsSecret" }}{{ end }}
  {{- if and (not .enabled) (or .url .region .endpoint .existingSecret .credentialsSecret) }}
    {{- fail "tieredStorage: its values have no effect without tieredStorage.enabled=true" }}
  {{- end }}
{{- end }}

{{- with $values.tls }}
  {{- if and .certManager.issuerRef (or (not .certManager.enabled) .clients.existingSecret) }}
    {{- fail "tls.certManager.issuerRef needs tls.certManager.enabled=true, and no tls.clients.existingSecret" }}
  {{- end }}
  {{- if and .renewal .certManager.enabled }}{{ fail "tls.renewal has no effect with cert-manager: use `cmctl renew`" }}{{ end }}
  {{- if and .clients.existingSecret .clients.extraNames }}
    {{- fail "tls.clients.extraNames has no effect with tls.clients.existingSecret: put the names into that certificate" }}
  {{- end }}
  {{- if and (not .nodes.existingSecret) (ne .nodes.subject "CN=ottla-node") }}
    {{- fail "tls.nodes.subject describes the certificate in tls.nodes.existingSecret: set that too" }}
  {{- end }}
  {{- if and .clients.existingSecret $values.connect.enabled (not $values.connect.tlsSecret) }}
    {{- fail "connect.tlsSecret is required with tls.clients.existingSecret, since the chart cannot issue a certificate that your clients trust" }}
  {{- end }}
  {{- if and .nodes.existingSecret (has .nodes.existingSecret (list .clients.existingSecret $values.connect.tlsSecret)) }}
    {{- fail "tls.nodes.existingSecret must come from an authority of its own: whoever can get a certificate with its subject is a super user" }}
  {{- end }}
{{- end }}
