{{/* The name contains "keel", because the alert rules select jobs by that word. */}}
{{- define "keel.name" -}}
{{- $release := .Release.Name | replace "." "-" | trunc 46 | trimSuffix "-" -}}
{{ $release }}{{ if not (contains "keel" $release) }}-keel{{ end }}
{{- end -}}

{{- define "keel.selector" -}}
app.kubernetes.io/name: keel
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* Takes the root context and a suffix of the name. It ends with the labels, so that more can follow. */}}
{{- define "keel.metadata" -}}
{{- $root := first . -}}
metadata:
  name: {{ include "keel.name" $root }}{{ last . }}
  namespace: {{ $root.Release.Namespace }}
  labels:
    {{- include "keel.selector" $root | nindent 4 }}
    app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
{{- end -}}

{{- define "keel.peers" -}}
{{ include "keel.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The DNS names of the members' certificate, separated by commas. The wildcard covers every future member. */}}
{{- define "keel.hosts" -}}
{{- $name := include "keel.name" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
*.{{ include "keel.peers" . }},{{ $name }},{{ $service }},{{ $service }}.svc,{{ $service }}.svc.{{ .Values.clusterDomain }},localhost
{{- range .Values.tls.extraHosts }},{{ . }}{{ end -}}
{{- end -}}

{{/* An issuer may serve several releases, so each has a common name of its own for its members. */}}
{{- define "keel.commonName" -}}
keel-member-{{ include "keel.peers" . | sha256sum | trunc 12 }}
{{- end -}}

{{- define "keel.archive" -}}
{{- if and .Values.archive.url .Values.archive.existingClaim }}{{ fail "set either archive.url or archive.existingClaim" }}{{ end -}}
{{ .Values.archive.url }}{{ if .Values.archive.existingClaim }}/var/lib/keel-archive{{ end }}
{{- end -}}
