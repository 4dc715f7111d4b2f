apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ottla.metadata" (list $ "scale" "hook") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "ottla.hookJob" (list . false) | nindent 2 }}
      containers:
        - name: scale
          {{- include "ottla.container" (list $ $.Values.hooks) | nindent 10 }}
          args:
            - cluster
            - scale
            {{- include "ottla.scaleOptions" . | nindent 12 }}
            - --command-config=/etc/ottla/config/node-client.properties
          volumeMounts: {{- include "ottla.mounts" (list "config" "tls-nodes") | trim | nindent 12 }}
      volumes:
        - name: config
          configMap: {name: {{ include "ottla.name" $ }}-config}
        {{- include "ottla.nodeClientVolume" $ | nindent 8 }}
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
  brokers: {{ int .Values.brokers.count | quote }}
---
# Created once the hook `scale` has seen the cluster. From then on, nodes without data wait instead of forming another one.
# As a hook, it stays after an uninstallation, like the volumes.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ottla.metadata" (list . "formed" "config") | nindent 2 }}
  annotations:
    ottla/owner: {{ include "ottla.owner" . | quote }}
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  form-cluster: "false"
  layout: {{ include "ottla.layout" . | quote }}
