{{- $name := include "keel.name" . }}
{{- $random := dict }}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}{{ $_ := set $random "-root" "password" }}{{ end }}
{{- if and (eq .Values.tls.mode "peers-only") (not .Values.tls.existingSecret) }}{{ $_ := set $random "-join" "secret" }}{{ end }}
{{- if ne (toString .Values.generateSecrets) "false" }}
{{- range $suffix, $key := $random }}
---
apiVersion: v1
kind: Secret
{{ include "keel.metadata" (list $ $suffix) }}
  annotations:
    {{- include "keel.generatedSecret" $ }}
data:
  {{ $key }}: {{ lookup "v1" "Secret" $.Release.Namespace (print $name $suffix) | dig "data" $key (randAlphaNum 40 | b64enc) }}
{{- end }}
{{- end }}
