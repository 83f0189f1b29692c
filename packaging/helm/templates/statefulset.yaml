{{- $name := include "keel.name" . }}
{{- $size := int .Values.size }}
{{- $tls := .Values.tls }}
{{- $archive := include "keel.archive" . }}
{{- $protocols := include "keel.protocols" . | fromYaml }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- if and (le (mul 2 $size) $running) (ne $size (int .Values.resizedTo)) }}
{{- fail (printf "going from %d to %d pods would stop a majority; run `keelctl cluster resize %d`, wait until `keelctl member list` shows it, and add --set resizedTo=%d" $running $size $size $size) }}
{{- end }}
{{- if and .Values.restore.from .Values.restore.formEmpty }}{{ fail "set either restore.from or restore.formEmpty" }}{{ end }}
{{- if and (ne $tls.mode "peers-only") (eq (eq $tls.mode "existing") (empty $tls.existingSecret)) }}
{{- fail "tls.mode=existing and tls.existingSecret belong together" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
{{ include "keel.metadata" (list $ "") }}
  annotations:
    keel/resized-to: {{ .Values.resizedTo | quote }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ $size }}
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "keel.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "keel.selector" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # A Service named etcd would set ETCD_ variables.
      {{- range $field := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- if not (or .Values.assignedUserIds (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: {{ $.Values.zones.spread }}
          labelSelector:
            matchLabels: {{- include "keel.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: keeld
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - --name=$(POD)
            - --data-dir=/var/lib/keel/data
            - --address=$(POD).{{ include "keel.peers" . }}
            - --join={{ include "keel.peers" . }}
            - --cluster-size-file=/run/keel/settings/size
            - --recover-file=/run/keel/settings/recover
            - --zone=$(ZONE)
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --auto-compaction-retention={{ .Values.autoCompactionRetention }}
            {{- if eq $tls.mode "peers-only" }}
            - --join-secret-file=/run/keel/tls/secret
            {{- else }}
            - --certs-dir=/run/keel/tls
            - --peer-skip-client-san-verification  # Reverse DNS lags behind a new pod.
            {{- if ne $tls.mode "existing" }}
            - --peer-cert-allowed-cn={{ include "keel.commonName" . }}
            {{- end }}
            {{- end }}
            {{- if .Values.auth.enabled }}
            - --root-password-file=/run/keel/root/password
            {{- end }}
            {{- with .Values.zones.leader }}
            - {{ print "--leader-zones=" (join "," .) | quote }}
            {{- end }}
            {{- with $archive }}
            - {{ print "--archive-dir=" . | quote }}
            {{- end }}
            {{- with .Values.restore.from }}
            - {{ ternary $archive . (eq . "archive") | required "restore.from=archive needs an archive" | print "--restore-from=" | quote }}
            {{- end }}
            {{- if .Values.restore.formEmpty }}
            - --form-empty
            {{- end }}
            {{- range $protocols }}{{ toYaml .args | nindent 12 }}{{ end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # These let `kubectl exec POD -- keelctl ...` work without flags.
            {{- if ne $tls.mode "peers-only" }}
            - {name: KEELCTL_CERTS_DIR, value: /run/keel/tls}
            {{- end }}
            {{- if .Values.auth.enabled }}
            - {name: KEELCTL_USER, value: root}
            - {name: KEELCTL_PASSWORD_FILE, value: /run/keel/root/password}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
            {{- range $protocol, $each := $protocols }}
            - {name: {{ $protocol }}, containerPort: {{ $each.port }}}
            {{- end }}
            {{- with $protocols.dns }}
            - {name: dns-udp, containerPort: {{ .port }}, protocol: UDP}
            {{- end }}
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            failureThreshold: 600
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/keel}
            - {name: tmp, mountPath: /tmp}
            - {name: settings, mountPath: /run/keel/settings, readOnly: true}
            - {name: tls, mountPath: /run/keel/tls, readOnly: true}
            {{- if .Values.auth.enabled }}
            - {name: root, mountPath: /run/keel/root, readOnly: true}
            {{- end }}
            {{- if .Values.archive.existingClaim }}
            - {name: archive, mountPath: {{ $archive }}}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: settings
          configMap: {name: {{ $name }}}
        - name: tls
          secret:
            secretName: {{ $tls.existingSecret | default (print $name (ternary "-join" "-member-tls" (eq $tls.mode "peers-only"))) }}
            defaultMode: 0440
        {{- if .Values.auth.enabled }}
        - name: root
          secret:
            secretName: {{ .Values.auth.existingSecret | default (print $name "-root") }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.archive.existingClaim }}
        - name: archive
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
