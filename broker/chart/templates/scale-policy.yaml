{{- if .Values.scaling.admissionPolicy }}
{{- $name := printf "%s.%s.scale.ottla" (include "ottla.name" .) .Release.Namespace }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.selector" (list . "node") | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ include "ottla.name" . }}-broker, {{ include "ottla.name" . }}-controller]
  variables:
    # A Scale object leaves out a count of 0.
    - {name: old, expression: "has(oldObject.spec) && has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0"}
    - {name: new, expression: "has(object.spec) && has(object.spec.replicas) ? object.spec.replicas : 0"}
    - {name: drained, expression: "object.metadata.?annotations[?'ottla/drained-to'].orValue('') == string(variables.new)"}
  validations:
    - expression: variables.new == variables.old || object.metadata.name.endsWith('-broker')
      message: the controllers are the voters of the quorum, whose number cannot change
    - expression: variables.new == variables.old || request.kind.kind != 'Scale' && (variables.new > variables.old || variables.drained)
      message: >-
        this would not move the brokers' replicas, and could lose records.
        Use `helm upgrade {{ .Release.Name }} CHART -n {{ .Release.Namespace }} --reset-then-reuse-values --set brokers.count=N`,
        with scaling.drainHook=true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.selector" (list . "node") | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
{{- end }}
