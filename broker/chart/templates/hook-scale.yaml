{{- $installed := include "ottla.installed" . | fromJson }}
{{- $count := int .Values.brokers.count }}
{{- $hooks := dict "scale" "post-install,post-upgrade,post-rollback" }}
{{- if .Values.scaling.drainHook }}
  {{- /* An upgrade that removes no broker must not need a working cluster: it may be the repair. */}}
  {{- $keepsAll := and $installed.running (le (int $installed.brokers) $count) }}
  {{- $_ := set $hooks "drain" (ternary "pre-rollback" "pre-upgrade,pre-rollback" (not (not $keepsAll))) }}
{{- end }}
{{- /*
A job runs on after Helm's timeout. If both hooks have one name, each deletes such a job first, and never works against it. A tool
that only renders the chart needs two names. It cannot be told from an installation that creates its namespace.
*/}}
{{- $shareName := or $installed (lookup "v1" "ServiceAccount" .Release.Namespace "default") }}
{{- range $name, $events := $hooks }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ottla.metadata" (list $ (ternary $name "scale" (empty $shareName)) "hook") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # The command waits and retries by itself, so a failure is a refusal, and should reach Helm at once.
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  template:
    metadata: {{- include "ottla.podMetadata" (list $ "hook" $.Values.hooks dict) | nindent 6 }}
    spec:
      {{- include "ottla.podSpec" (list $ "hook" $.Values.hooks) | nindent 6 }}
      restartPolicy: Never
      # The command has nothing to clean up, and must be gone when its successor starts.
      terminationGracePeriodSeconds: 1
      containers:
        - name: {{ $name }}
          {{- include "ottla.container" (list $ $.Values.hooks) | nindent 10 }}
          args:
            - cluster
            - scale
            - --brokers=0-{{ sub $count 1 }}
            - --timeout={{ $.Values.scaling.timeout }}
            {{- with $.Values.scaling.throttle }}
            - --throttle={{ . }}
            {{- end }}
            {{- if eq $name "drain" }}
            - --drain-only
            {{- end }}
            - --command-config=/etc/ottla/config/node-client.properties
          volumeMounts: {{- include "ottla.mounts" (list "config" "tls-nodes") | trim | nindent 12 }}
      # Before an upgrade, these are still the running release's. No upgrade may change the name of this secret.
      volumes:
        - name: config
          configMap: {name: {{ $.Release.Name }}-config}
        {{- include "ottla.nodeClientVolume" $ | nindent 8 }}
{{- end }}
---
# Written after the drain and before new pods start, since they get replicas even if the hook `scale` never ends.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ottla.metadata" (list . "size" "config") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  brokers: {{ quote $count }}
---
# Created once the hook `scale` has seen the cluster. From then on, nodes without data wait instead of forming another one.
# As a hook, it stays after an uninstallation, like the volumes.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ottla.metadata" (list . "formed" "config") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  form-cluster: "false"
  layout: {{ include "ottla.layout" . | quote }}
