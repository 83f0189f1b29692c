{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "keel.metadata" (list $ "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "keel.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: metrics
      interval: 30s
      relabelings:  # The alert rules need one job for each cluster, and instances that outlive a pod's address.
        - {targetLabel: job, replacement: "{{ .Release.Namespace }}/{{ include "keel.name" . }}"}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "keel.metadata" (list $ "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- .Files.Get "monitoring/alerts.yaml" | replace ".*keel.*" (printf "%s/%s" .Release.Namespace (include "keel.name" .)) | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
{{ include "keel.metadata" (list $ "-dashboard") }}
    grafana_dashboard: "1"
data:
  keel.json: {{ .Files.Get "monitoring/dashboard.json" | toJson }}
{{- end }}
