apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "keel.metadata" (list $ "") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "keel.selector" . | nindent 6 }}
