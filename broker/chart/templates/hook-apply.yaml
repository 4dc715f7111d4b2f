{{- $logins := omit (include "ottla.logins" . | fromJson) "admin" }}
{{- $apply := .Values.apply }}
{{- $users := list }}
{{- $passwords := list }}
{{- range $name, $login := $logins }}
  {{- $path := toString (len $users) }}
  {{- $user := dict "name" $name "passwordFile" (print "/etc/ottla/passwords/" $path) }}
  {{- with .mechanisms }}{{ $_ := set $user "mechanisms" . }}{{ end }}
  {{- $users = append $users $user }}
  {{- $passwords = append $passwords (dict "secret" (dict "name" .secret "items" (list (dict "key" "password" "path" $path)))) }}
{{- end }}
{{- $acls := .Values.acls }}
{{- range list "connect" "mirror" "metrics" }}
  {{- if hasKey $logins (print "ottla-" .) }}{{ $acls = concat $acls (include (print "ottla.acls." .) $ | fromYamlArray) }}{{ end }}
{{- end }}
{{- $ignore := dict "topics" (include "ottla.ignoredTopics" . | fromJsonArray) "users" (prepend $apply.ignore.users "admin") }}
{{- $file := dict "topics" .Values.topics "users" $users "acls" $acls "quotas" .Values.quotas "ignore" $ignore }}
{{- /* The file is applied as admin, since only a listener with SASL shows which passwords have changed. */}}
{{- $files := dict
    "cluster.json" (toPrettyJson $file)
    "admin.properties" (include "ottla.loginProperties" (list . "admin" "login"))
    "node-client.properties" (include "ottla.nodeClientProperties" .)
    "user.json" (dict "users" (list (dict "name" "admin" "passwordFile" "/etc/ottla/login/password")) | toPrettyJson) }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.metadata" (list . "apply" "config") | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
{{- range $job, $hooks := dict "apply" "post-install,post-upgrade" "apply-rollback" "post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ottla.metadata" (list $ $job "hook") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-weight: "2"
    # It stays until the next upgrade, since its log says what was changed.
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 1
  template:
    metadata: {{- include "ottla.podMetadata" (list $ "hook" $.Values.hooks dict) | nindent 6 }}
    spec:
      {{- include "ottla.podSpec" (list $ "hook" $.Values.hooks) | nindent 6 }}
      restartPolicy: Never
      initContainers: {{- include "ottla.setUser" $ | nindent 8 }}
      containers:
        - name: apply
          {{- include "ottla.container" (list $ $.Values.hooks) | nindent 10 }}
          args:
            - apply
            - /etc/ottla/config/cluster.json
            - --execute
            - --wait=2m
            - --previous=/etc/ottla/deletable/previous.json
            {{- if eq $hooks "post-rollback" }}
            - --rollback
            {{- end }}
            {{- range list "connect" "mirror" "metrics" }}
            - --generated-user=ottla-{{ . }}
            {{- end }}
            {{- with $apply.delete }}
            - --delete={{ join "," . }}
            {{- end }}
            {{- if and (has "topics" $apply.delete) (not $apply.deleteUnlisted) }}
            - --deletable-topics=$(DELETABLE_TOPICS)
            {{- end }}
            {{- if $apply.allowEmpty }}
            - --allow-empty
            {{- end }}
            - --command-config=/etc/ottla/config/admin.properties
          env:
            - name: DELETABLE_TOPICS
              valueFrom:
                configMapKeyRef: {name: {{ include "ottla.name" $ }}-deletable, key: topics, optional: true}
          volumeMounts: {{- list "config" "deletable" "login" "tls-clients" (and $passwords "passwords") | compact | include "ottla.mounts" | trim | nindent 12 }}
      volumes:
        - name: config
          configMap: {name: {{ include "ottla.name" $ }}-apply}
        - name: deletable
          configMap: {name: {{ include "ottla.name" $ }}-deletable}
        {{- include "ottla.loginVolumes" (list $ "admin") | nindent 8 }}
        {{- with $passwords }}
        - name: passwords
          projected:
            defaultMode: 288 # 0440
            sources: {{- toYaml . | nindent 14 }}
        {{- end }}
{{- end }}
---
# Written only after that job has succeeded. A failed upgrade may list topics that were never the chart's to delete.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ottla.metadata" (list . "applied" "config") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-weight: "3"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  {{- $topics := list }}
  {{- range .Values.topics }}{{ $topics = append $topics (toString .name) }}{{ end }}
  topics: {{ join "," $topics | quote }}
  access.json: {{ pick $file "users" "acls" | toJson | quote }}
  {{- $secrets := dict }}
  {{- range $name, $login := include "ottla.logins" . | fromJson }}{{ $_ := set $secrets $name $login.secret }}{{ end }}
  logins.json: {{ toJson $secrets | quote }}
