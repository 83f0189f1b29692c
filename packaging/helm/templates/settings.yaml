# Running members follow these files, so a change restarts no pod.
apiVersion: v1
kind: ConfigMap
{{ include "keel.metadata" (list $ "") }}
data:
  size: {{ .Values.size | quote }}
  recover: {{ .Values.recover | quote }}
