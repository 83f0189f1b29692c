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
  namespace: {{ quote $root.Release.Namespace }}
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
{{- range .Values.tls.extraHosts }}{{ if not (regexMatch "^[0-9.]+$|:" .) }},{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* Each IP address of tls.extraHosts follows a comma. */}}
{{- define "keel.extraAddresses" -}}
{{- range .Values.tls.extraHosts }}{{ if regexMatch "^[0-9.]+$|:" . }},{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* An issuer may serve several releases, so each has a common name of its own for its members. */}}
{{- define "keel.commonName" -}}
keel-member-{{ include "keel.peers" . | sha256sum | trunc 12 }}
{{- end -}}

{{- define "keel.archive" -}}
{{- if and .Values.archive.url .Values.archive.existingClaim }}{{ fail "set either archive.url or archive.existingClaim" }}{{ end -}}
{{ .Values.archive.url }}{{ if .Values.archive.existingClaim }}/var/lib/keel-archive{{ end }}
{{- end -}}

{{/* Maps the enabled protocols to their settings. `--reuse-values` leaves out the defaults that an older chart lacked. */}}
{{- define "keel.protocols" -}}
{{- range $name, $port := dict "zookeeper" 2181 "consul" 8500 "eureka" 8761 "dns" 8600 }}
{{- $given := get $.Values $name | default dict }}
{{- if $given.enabled }}
{{- $tls := and (ne $name "dns") (ne $.Values.tls.mode "peers-only") (dig "tls" true $given) }}
{{ $name }}:
  port: {{ $port }}
  from: {{ $given.from | toJson }}
  args:
    {{- if has $name (list "consul" "eureka") }}
    - --listen-{{ $name }}-urls=http{{ if $tls }}s{{ end }}://0.0.0.0:{{ $port }}
    {{- else }}
    - --listen-{{ $name }}-addresses={{ if $tls }}tls://{{ end }}0.0.0.0:{{ $port }}
    {{- if or $given.user $.Values.auth.enabled }}
    - {{ $given.user | required (printf "set %s.user, because authentication refuses its clients otherwise" $name) | printf "--%s-user=%s" $name | quote }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
Ends the annotations of a generated Secret. Without `lookup` every rendering has other secrets, so the first ones are
made immutable. A lookup of a list gives nothing only if there is no connection.
*/}}
{{- define "keel.generatedSecret" }}
    helm.sh/resource-policy: keep  # The volumes outlive the release too.
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
{{- if not (lookup "v1" "Secret" .Release.Namespace "") }}
immutable: true
{{- end }}
{{- end -}}
