{{- /* Nodes have an authority of their own, so nothing that is issued for clients can identify a node. */}}
{{- if not .Values.tls.certManager.enabled }}
{{- $installed := include "ottla.installed" . | fromJson }}
{{- $days := int .Values.tls.days }}
{{- $authorities := dict }}
{{- range include "ottla.certificates" . | fromJsonArray }}
{{- $secret := include "ottla.tlsSecret" (list $ .kind) }}
{{- if not (hasKey $authorities .authority) }}
{{- $name := printf "%s-%s-ca" $.Release.Name .authority }}
{{- $found := lookup "v1" "Secret" $.Release.Namespace $name }}
{{- if $found }}
  {{- $_ := set $authorities .authority (buildCustomCert (get $found.data "tls.crt") (get $found.data "tls.key")) }}
{{- else if and $.Release.IsUpgrade (or (not $installed) (has $secret $installed.secrets)) }}
  {{- fail (printf "the secret %s was not found, and nothing would trust a new authority. Restore it, or set tls.%s.existingSecret. To replace the authority, uninstall the release and install it again. `helm template` and --dry-run=client cannot see secrets" $name .authority) }}
{{- else }}
  {{- $_ := set $authorities .authority (genCA (printf "Ottla %s CA %s" .authority (randAlphaNum 8)) 3650) }}
{{- end }}
{{- $authority := get $authorities .authority }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ottla.metadata" (list $ (print .authority "-ca") "certificate") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
immutable: true
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $authority.Cert }}
  tls.key: {{ b64enc $authority.Key }}
{{- end }}

{{- $authority := get $authorities .authority }}
{{- $request := list .hosts .addresses $days $.Values.tls.renewal $authority.Cert | toJson | sha256sum }}
{{- $found := lookup "v1" "Secret" $.Release.Namespace $secret }}
{{- $expires := dig "metadata" "annotations" "ottla/expires" "" $found }}
{{- $certificate := dict }}
{{- /* A certificate stays while it has the right names, and at least half of its lifetime. */}}
{{- if and $expires (eq $request (dig "metadata" "annotations" "ottla/request" "" $found))
    ((toDate "2006-01-02" $expires).After (dateModify (printf "%dh" (mul $days 12)) now)) }}
  {{- $certificate = dict "Cert" (get $found.data "tls.crt" | b64dec) "Key" (get $found.data "tls.key" | b64dec) }}
{{- else }}
  {{- $certificate = genSignedCert .subject .addresses .hosts $days $authority }}
  {{- $expires = dateInZone "2006-01-02" (dateModify (printf "%dh" (mul $days 24)) now) "UTC" }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ottla.metadata" (list $ (print .kind "-tls") "certificate") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    ottla/expires: {{ quote $expires }}
    ottla/request: {{ quote $request }}
type: kubernetes.io/tls
data:
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  tls-combined.pem: {{ print $certificate.Key $certificate.Cert | b64enc }}
{{- end }}
{{- end }}
