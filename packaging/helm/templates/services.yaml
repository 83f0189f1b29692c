{{- $protocols := include "keel.protocols" . | fromYaml }}
apiVersion: v1
kind: Service
{{ include "keel.metadata" (list $ "-peers") }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # Members have to find each other before any of them is ready.
  selector: {{- include "keel.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
    {{- range $name, $each := omit $protocols "dns" }}
    - {name: {{ $name }}, port: {{ $each.port }}}
    {{- end }}
---
apiVersion: v1
kind: Service
{{ include "keel.metadata" (list $ "") }}
spec:
  selector: {{- include "keel.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379}
    {{- range $name, $each := omit $protocols "dns" }}
    - {name: {{ $name }}, port: {{ $each.port }}}
    {{- end }}
{{- if $protocols.dns }}
---
apiVersion: v1
kind: Service
{{ include "keel.metadata" (list $ "-dns") }}
spec:
  {{- with .Values.dns.clusterIP }}
  clusterIP: {{ quote . }}
  {{- end }}
  selector: {{- include "keel.selector" . | nindent 4 }}
  ports:
    - {name: dns, port: 53, targetPort: {{ $protocols.dns.port }}}
    - {name: dns-udp, port: 53, targetPort: {{ $protocols.dns.port }}, protocol: UDP}
{{- end }}
