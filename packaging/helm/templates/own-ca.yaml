{{- if and (eq .Values.tls.mode "own-ca") (ne (toString .Values.generateSecrets) "false") }}
{{- $name := include "keel.name" . }}
{{- $ca := "" }}
{{- with (lookup "v1" "Secret" .Release.Namespace (print $name "-ca")).data }}
{{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- if lookup "v1" "Secret" .Release.Namespace (print $name "-member-tls") }}
{{- fail (printf "the Secret %s-ca is missing, and a new authority would lock all clients out; put it back, or delete %s-member-tls too" $name $name) }}
{{- end }}
{{- $ca = genCAWithKey (print $name " CA") 3650 (genPrivateKey "ecdsa") }}
{{- end }}
apiVersion: v1
kind: Secret
{{ include "keel.metadata" (list $ "-ca") }}
  annotations:
    {{- include "keel.generatedSecret" $ }}
type: kubernetes.io/tls
data:
  tls.crt: {{ $ca.Cert | b64enc }}
  tls.key: {{ $ca.Key | b64enc }}
{{- range $owner := list "member" "root" }}
{{- $isMember := eq $owner "member" }}
{{- $hosts := ternary (include "keel.hosts" $) "" $isMember }}
{{- $extra := ternary (include "keel.extraAddresses" $) "" $isMember }}
{{- $inputs := print $hosts $extra $ca.Cert | sha256sum }}
{{- $kept := lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s-tls" $name $owner) }}
---
apiVersion: v1
kind: Secret
{{ include "keel.metadata" (list $ (printf "-%s-tls" $owner)) }}
  annotations:
    checksum/inputs: {{ $inputs | quote }}  # The pair is made anew when the hosts or the authority change.
    {{- include "keel.generatedSecret" $ }}
type: kubernetes.io/tls
data:
  {{- if eq $inputs (dig "metadata" "annotations" "checksum/inputs" "" $kept) }}
  {{- toYaml $kept.data | nindent 2 }}
  {{- else }}
  {{- $commonName := ternary (include "keel.commonName" $) "root" $isMember }}
  {{- $addresses := ternary (print "127.0.0.1" $extra | splitList "," | compact) (list) $isMember }}
  {{- $pair := genSignedCertWithKey $commonName $addresses (splitList "," $hosts | compact) 3650 $ca (genPrivateKey "ecdsa") }}
  ca.crt: {{ $ca.Cert | b64enc }}
  tls.crt: {{ $pair.Cert | b64enc }}
  tls.key: {{ $pair.Key | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
