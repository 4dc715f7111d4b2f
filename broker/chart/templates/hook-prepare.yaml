{{- /* Describes the release to `ottla cluster prepare`, which sees the cluster and decides. Rendering depends only on the values. */}}
{{- $name := include "ottla.name" . }}
{{- $nodes := dict }}
{{- range $role := list "broker" (and .Values.controllers.separate "controller") | compact }}
  {{- $_ := set $nodes $role (dict "firstId" (ternary 0 1000 (eq $role "broker"))
      "logDirs" (include "ottla.logDirs" (get $.Values (print $role "s")))
      "template" (include "ottla.nodePod" (list $ $role) | sha256sum)) }}
{{- end }}

{{- /* The files that a broker has from secrets. They may not exist yet, so the command writes them into empty volumes. */}}
{{- $volumes := list "admin" "tls-nodes" "tls-clients" "object-store" "settings" }}
{{- $files := dict }}
{{- $read := list }}
{{- range $volume := (include "ottla.nodePod" (list . "broker") | fromYaml).spec.volumes }}
  {{- if has .name $volumes }}
    {{- range dig "projected" "sources" (list .) . }}
      {{- $secret := .secret.name | default .secret.secretName }}
      {{- $read = append $read $secret }}
      {{- range .secret.items }}
        {{- $_ := set $files (printf "/etc/ottla/%s/%s" $volume.name .path) (dict "secret" $secret "key" .key) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- $logins := include "ottla.logins" . | fromJson }}
{{- $creates := not (empty (include "ottla.linkSecret" .)) }}
{{- range $logins }}
  {{- $read = append $read .secret }}
  {{- $creates = or $creates (not .given) }}
{{- end }}
{{- $certificates := list }}
{{- $renewed := list }}
{{- if not .Values.tls.certManager.enabled }}
  {{- range include "ottla.certificates" . | fromJsonArray }}
    {{- $secret := include "ottla.tlsSecret" (list $ .kind) }}
    {{- $certificates = append $certificates (dict "secret" $secret "authority" .authority "subject" .subject
        "names" (uniq .names) "days" $.Values.tls.days "renewal" (toString $.Values.tls.renewal)) }}
    {{- $read = concat $read (list $secret (printf "%s-%s-ca" $name .authority)) }}
    {{- $renewed = append $renewed $secret }}
  {{- end }}
{{- end }}

{{- $topics := list }}
{{- range .Values.topics }}{{ $topics = append $topics .name }}{{ end }}
{{- $checksSettings := ne (toString (.Values.upgrade).checkSettings) "false" }}
{{- $clientsSecret := include "ottla.tlsSecret" (list . "clients") }}
{{- $release := dict "name" $name "namespace" .Release.Namespace "owner" (include "ottla.owner" .)
    "layout" (include "ottla.layout" . | fromJson) "nodes" $nodes "logins" $logins "certificates" $certificates "files" $files
    "hasExtras" (not (empty (concat .Values.extraEnv .Values.extraVolumes)))
    "checksSettings" $checksSettings "topics" $topics "clientsSecret" $clientsSecret }}
{{- with include "ottla.linkSecret" . }}{{ $_ := set $release "linkSecret" . }}{{ end }}
{{- if .Values.scaling.drainHook }}{{ $_ := set $release "drain" (include "ottla.scaleOptions" . | fromYamlArray) }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.prepareMetadata" . | nindent 2 }}
data:
  {{- include "ottla.configFiles" . | nindent 2 }}
  {{- dict "release.json" (toPrettyJson $release) "content.json" (pick .Values "topics" "acls" "quotas" | toPrettyJson) | toYaml | nindent 2 }}
---
# The command lists here the topics that the hook `apply` may delete, and the users and grants that it may revoke.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ottla.metadata" (list . "deletable" "config") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  topics: ""
  previous.json: '{"users": []}'
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "ottla.prepareMetadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "ottla.prepareMetadata" . | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ uniq $read | toJson }}}
  {{- with $renewed }}
  - {apiGroups: [""], resources: [secrets], verbs: [patch], resourceNames: {{ toJson . }}}
  {{- end }}
  {{- if or $creates $renewed }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  {{- end }}
  - {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [{{ $name }}-apply, {{ $name }}-applied, {{ $name }}-formed, {{ $name }}-size]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [{{ .Release.Name }}-formed]}
  - {apiGroups: [""], resources: [configmaps], verbs: [patch], resourceNames: [{{ $name }}-deletable, {{ $name }}-ca]}
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [list]}
  - {apiGroups: [batch], resources: [jobs], verbs: [get, delete], resourceNames: [{{ $name }}-scale]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "ottla.prepareMetadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-prepare}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-prepare, namespace: {{ quote .Release.Namespace }}}
{{- /* Helm replays the stored hooks of a revision, so only a job of its own can know that it runs in a rollback. */}}
{{- range $job, $hooks := dict "prepare" "pre-install,pre-upgrade" "prepare-rollback" "pre-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ottla.metadata" (list $ $job "hook") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-weight: "0"
    # This also ends a drain that has outlived Helm's timeout.
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "ottla.hookJob" (list $ true) | nindent 2 }}
      serviceAccountName: {{ $name }}-prepare
      containers:
        - name: prepare
          {{- include "ottla.container" (list $ $.Values.hooks) | nindent 10 }}
          args:
            - cluster
            - prepare
            - /etc/ottla/config
            {{- if eq $hooks "pre-rollback" }}
            - --rollback
            {{- end }}
            {{- with ($.Values.upgrade).wait }}
            - --wait={{ . }}
            {{- end }}
            {{- if ($.Values.upgrade).force }}
            - --force
            {{- end }}
          {{- with and $checksSettings $.Values.extraEnv }}
          env: {{- include "ottla.optional" . | nindent 12 }}
          {{- end }}
          volumeMounts:
            {{- include "ottla.mounts" (list "config") | trim | nindent 12 }}
            {{- range $volumes }}
            - {name: {{ . }}, mountPath: /etc/ottla/{{ . }}}
            {{- end }}
            {{- with and $checksSettings $.Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}-prepare}
        {{- range $volumes }}
        - {name: {{ . }}, emptyDir: {medium: Memory}}
        {{- end }}
        {{- with and $checksSettings $.Values.extraVolumes }}{{ include "ottla.optional" . | nindent 8 }}{{ end }}
{{- end }}
{{- if not (has $clientsSecret $renewed) }}
{{- /* cert-manager or a parent chart may create the clients' secret only after `prepare` has run. */}}
{{- $annotations := dict "helm.sh/hook" "post-install,post-upgrade" "helm.sh/hook-weight" "3" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := printf "%s\nannotations: %s" (include "ottla.metadata" (list . "authority" "hook")) (toJson $annotations) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- $metadata | nindent 2 }}
data: {{- dict "release.json" (toPrettyJson $release) | toYaml | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $metadata | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ quote $clientsSecret }}]}
  - {apiGroups: [""], resources: [configmaps], verbs: [patch], resourceNames: [{{ $name }}-ca]}
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-authority}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-authority, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ottla.metadata" (list . "authority" "hook") | nindent 2 }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "4") $annotations | toJson }}
spec:
  {{- include "ottla.hookJob" (list . true) | nindent 2 }}
      serviceAccountName: {{ $name }}-authority
      containers:
        - name: authority
          {{- include "ottla.container" (list . .Values.hooks) | nindent 10 }}
          args: [cluster, prepare, /etc/ottla/config, --authority-only]
          volumeMounts: {{- include "ottla.mounts" (list "config") | trim | nindent 12 }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}-authority}
{{- end }}
