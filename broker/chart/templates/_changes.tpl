{{/* Refuses changes that an existing cluster cannot follow. Without `lookup`, as in `helm template`, it finds none. */}}
{{- define "ottla.checkChange" -}}
{{- $old := include "ottla.installed" . | fromJson }}
{{- $new := include "ottla.layout" . | fromJson }}
{{- $name := .Release.Name }}
{{- if $old.voters }}
  {{- $anew := ternary "" (printf ". To start a new cluster instead, delete the volumes and the ConfigMap %s-formed" $name) (hasKey $old "running") }}
  {{- if ne $old.voters $new.voters }}
    {{- fail (printf "controllers.count: the cluster was formed with %v voters, and the chart cannot change the quorum%s" $old.voters $anew) }}
  {{- end }}
  {{- if ne $old.separate $new.separate }}
    {{- fail (printf "controllers.separate: the cluster was formed with %v, and the other pods do not have its metadata%s" $old.separate $anew) }}
  {{- end }}
  {{- if lt $new.brokerStorage.disks $old.brokerStorage.disks }}
    {{- fail (printf "brokers.storage.disks: the brokers have %v, and would all lose the replicas on the others%s" $old.brokerStorage.disks $anew) }}
  {{- end }}
  {{- if and (lt $new.brokers $old.brokers) (not $old.running) }}
    {{- fail (printf "brokers.count: the volumes of %v brokers may hold replicas: start that many, and lower the count afterwards%s" $old.brokers $anew) }}
  {{- end }}
  {{- if and (lt $new.brokers $old.brokers) (not .Values.scaling.drainHook) }}
    {{- fail "brokers.count: removing brokers would lose their replicas without scaling.drainHook=true" }}
  {{- end }}
  {{- range $role := list "broker" "controller" }}
    {{- $key := print $role "Storage" }}
    {{- if and (lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $name "-" $role)) (not (deepEqual (get $old $key) (get $new $key))) }}
      {{- fail (printf "%ss.storage: Kubernetes cannot change the volumes of a StatefulSet, which has %s. See \"Change the volumes\" in docs/operations/kubernetes.md" $role (toJson (get $old $key))) }}
    {{- end }}
  {{- end }}
  {{- if and $old.running (ne $old.nodesSecret $new.nodesSecret) }}
    {{- fail (printf "tls: the nodes use the secret %s, and would not trust restarted nodes with %s. Uninstall the release, which keeps its data, and install it with the new values" $old.nodesSecret $new.nodesSecret) }}
  {{- end }}
{{- end }}
{{- end }}
