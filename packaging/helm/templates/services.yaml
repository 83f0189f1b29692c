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
---
apiVersion: v1
kind: Service
{{ include "keel.metadata" (list $ "") }}
spec:
  selector: {{- include "keel.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379}
