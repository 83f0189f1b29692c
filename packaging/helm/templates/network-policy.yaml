{{- if (.Values.networkPolicy).enabled }}
{{- $namespace := list (dict "podSelector" dict) }}
{{- $clients := .Values.networkPolicy.clients | default $namespace }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "keel.metadata" (list $ "") }}
spec:
  podSelector:
    matchLabels: {{- include "keel.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:  # Members reach all of each other's ports, which `keelctl doctor` in a pod needs.
        - podSelector:
            matchLabels: {{- include "keel.selector" . | nindent 14 }}
    - from: {{ toJson $clients }}
      ports: [{port: 2379}]
    - from: {{ .Values.networkPolicy.metrics | default $namespace | toJson }}
      ports: [{port: 2381}]
    {{- range $name, $each := include "keel.protocols" . | fromYaml }}
    - from: {{ $each.from | default $clients | toJson }}
      ports:
        - {port: {{ $each.port }}}
        {{- if eq $name "dns" }}
        - {port: {{ $each.port }}, protocol: UDP}
        {{- end }}
    {{- end }}
{{- end }}
