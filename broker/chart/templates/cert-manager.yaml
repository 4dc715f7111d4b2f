{{- /* The nodes' certificate never comes from issuerRef, since all users of that issuer could then act as nodes. */}}
{{- if .Values.tls.certManager.enabled }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{- include "ottla.metadata" (list . "self-signed" "certificate") | nindent 2 }}
spec:
  selfSigned: {}
{{- range include "ottla.certificates" . | fromJsonArray }}
{{- $authority := print .authority "-issuer" }}
{{- $issuer := and (eq .authority "clients") $.Values.tls.certManager.issuerRef }}
{{- if and (not $issuer) (eq .kind .authority) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "ottla.metadata" (list $ $authority "certificate") | nindent 2 }}
spec:
  isCA: true
  commonName: Ottla {{ .authority }} CA
  duration: 87600h
  # With the same key, certificates from before and after a renewal trust each other.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  secretName: {{ include "ottla.name" $ }}-{{ $authority }}
  secretTemplate:
    labels: {{- include "ottla.selector" (list $ "certificate") | nindent 6 }}
  issuerRef: {name: {{ include "ottla.name" $ }}-self-signed, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{- include "ottla.metadata" (list $ $authority "certificate") | nindent 2 }}
spec:
  ca: {secretName: {{ include "ottla.name" $ }}-{{ $authority }}}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "ottla.metadata" (list $ .kind "certificate") | nindent 2 }}
spec:
  commonName: {{ .subject }}
  dnsNames: {{ toJson .hosts }}
  {{- with .addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  duration: {{ mul $.Values.tls.days 24 }}h
  usages: [digital signature, server auth{{ if eq .kind "nodes" }}, client auth{{ end }}]
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
  additionalOutputFormats: [{type: CombinedPEM}]
  secretName: {{ include "ottla.tlsSecret" (list $ .kind) }}
  secretTemplate:
    labels: {{- include "ottla.selector" (list $ "certificate") | nindent 6 }}
  issuerRef: {{ $issuer | default (dict "name" (printf "%s-%s" (include "ottla.name" $) $authority) "kind" "Issuer") | toJson }}
{{- end }}
{{- end }}
