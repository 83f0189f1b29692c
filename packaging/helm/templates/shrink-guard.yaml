{{- if and .Values.shrinkGuard (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $name := include "keel.name" . }}
{{- $policy := printf "shrink-guard.%s.%s" $name .Release.Namespace }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{- include "keel.selector" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ $name }}]
  variables:
    - {name: pods, expression: "object.spec.?replicas.orValue(0)"}
  validations:
    # Scaling to zero is a deliberate stop of the whole cluster.
    - expression: >-
        variables.pods == 0 || 2 * variables.pods > oldObject.spec.?replicas.orValue(0) ||
        object.metadata.?annotations[?'keel/resized-to'].orValue('') == string(variables.pods)
      message: so few pods would stop a majority; run `keelctl cluster resize`, wait until `keelctl member list` shows it, and set the chart's resizedTo
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{- include "keel.selector" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
