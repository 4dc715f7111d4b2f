{{- $installed := include "ottla.installed" . | fromJson }}
{{- range $user, $login := include "ottla.logins" . | fromJson }}
{{- $found := lookup "v1" "Secret" $.Release.Namespace .secret }}
{{- $password := dig "data" "password" "" $found | b64dec }}
{{- if and $found (or (not $password) (ne $password (trim $password)) (regexMatch "[\r\n]" $password)) }}
  {{- fail (printf "the secret %s needs the key password, with one line that has no line break and no space at either end" .secret) }}
{{- end }}
{{- if and (eq $user "admin") (contains "\"" $password) }}
  {{- fail (printf "the secret %s: the administrator's password cannot contain a double quote" .secret) }}
{{- end }}
{{- if not .given }}
{{- if and (not $found) (or (has .secret ($installed.secrets | default list)) (and (eq $user "admin") (or $.Release.IsUpgrade $installed))) }}
  {{- fail (printf "the secret %s was not found, and a new password would lock %s out. Restore it, or set %s. To start a new cluster, first delete the volumes and the ConfigMap %s-formed. `helm template` and --dry-run=client cannot see secrets" .secret $user .value $.Release.Name) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ottla.metadata" (list $ .suffix "password") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
# Every revision has this password, so a rollback would conflict with an edit. Also, a tool that renders the chart without
# `lookup` must fail, and not replace it.
immutable: true
# As from `kubectl create secret generic`, so that a lost one can be restored that way.
type: Opaque
data:
  username: {{ b64enc $user | quote }}
  password: {{ $password | default (randAlphaNum 32) | b64enc | quote }}
{{- end }}
{{- end }}
