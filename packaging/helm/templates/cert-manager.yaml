{{- if eq .Values.tls.mode "cert-manager" }}
{{- $name := include "keel.name" . }}
{{- $issuer := .Values.tls.issuerRef | default (dict "name" $name) | toJson }}
{{- if not .Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "keel.metadata" (list $ "-self-signed") }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "keel.metadata" (list $ "-ca") }}
spec:
  isCA: true
  commonName: {{ $name }} CA
  duration: 87600h
  secretName: {{ $name }}-ca
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}  # A renewal must keep the issued certificates valid.
  issuerRef: {name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "keel.metadata" (list $ "") }}
spec:
  ca: {secretName: {{ $name }}-ca}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "keel.metadata" (list $ "-member") }}
spec:
  commonName: {{ include "keel.commonName" . }}
  dnsNames: {{ include "keel.hosts" . | splitList "," | toJson }}
  ipAddresses: {{ include "keel.extraAddresses" . | print "127.0.0.1" | splitList "," | toJson }}
  usages: [digital signature, server auth, client auth]
  secretName: {{ $name }}-member-tls
  privateKey: {algorithm: ECDSA}
  issuerRef: {{ $issuer }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "keel.metadata" (list $ "-root") }}
spec:
  commonName: root
  usages: [digital signature, client auth]
  secretName: {{ $name }}-root-tls
  privateKey: {algorithm: ECDSA}
  issuerRef: {{ $issuer }}
{{- end }}
