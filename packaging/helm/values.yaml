# docs/kubernetes.md explains these values.

# The number of members: 1, 3, 5, 7 or 9.
size: 3
# A change of `size` that stops a majority is refused, unless this says that `keelctl cluster resize` has been run for it.
resizedTo: 0
# The API server refuses it too, which covers Argo CD, `helm rollback` and `kubectl scale`. That needs Kubernetes 1.30
# and the right to create a ValidatingAdmissionPolicy.
shrinkGuard: true

# With false the chart uses the Secrets that it generated earlier, and every rendering is the same.
generateSecrets: true
# With true the platform chooses the user and group ids. That is always so where OpenShift's API is seen.
assignedUserIds: false

# Keel publishes no image. Build one from the Containerfile, and push it to your registry.
image:
  repository: keel
  tag: ""  # Empty selects the chart's appVersion.
  pullPolicy: IfNotPresent
  pullSecrets: []

storage:
  size: 10Gi
  className: ""  # Empty selects the default class.

tls:
  # own-ca:       The chart makes an authority, and certificates for the members and for root.
  # cert-manager: cert-manager issues and renews them.
  # existing:     `existingSecret` holds the members' ca.crt, tls.crt and tls.key.
  # peers-only:   Clients use plain text. Members share a join secret: the key `secret` of `existingSecret`, or a random one.
  mode: own-ca
  existingSecret: ""
  issuerRef: {}  # For cert-manager. Empty makes an authority for this release alone.
  extraHosts: []  # Further DNS names and IP addresses at which clients reach the members.

auth:
  enabled: true
  existingSecret: ""  # Its key `password` is root's first password. Empty makes a random one.

# `tls` uses the client port's certificates and demands a client's, except in the mode peers-only.
# `user` names the user whose rights the clients have while authentication is on.
# `from` replaces networkPolicy.clients for this protocol.
zookeeper: {enabled: false, tls: true, user: "", from: []}
consul: {enabled: false, tls: true, from: []}
eureka: {enabled: false, tls: true, from: []}
dns: {enabled: false, user: "", from: [], clusterIP: ""}

# Only members reach the peer port. The lists hold a NetworkPolicy's peers; an empty one admits this namespace.
networkPolicy:
  enabled: false
  clients: []
  metrics: []

archive:
  url: ""  # Such as s3://bucket/prefix. Credentials go into `envFrom` or the service account.
  existingClaim: ""  # Or a ReadWriteMany volume, which is mounted at /var/lib/keel-archive.

# These matter only when all volumes are empty.
restore:
  from: ""  # A backup or an archive. The word `archive` stands for the one above.
  formEmpty: false  # Begin without data although the archive holds an earlier cluster.

# The token from `keelctl doctor` that rebuilds a cluster without a quorum. It works only once.
recover: ""

zones:
  spread: ScheduleAnyway  # DoNotSchedule insists on an even spread over zones and nodes.
  leader: []  # The zones that should have the leader, the first choice first.

monitoring:
  serviceMonitor: false
  alerts: false
  dashboard: false
  labels: {}  # The labels by which Prometheus selects ServiceMonitors and rules.

autoCompactionRetention: 1h
minReadySeconds: 5
clusterDomain: cluster.local
resources:
  requests: {cpu: 200m, memory: 256Mi}
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}
extraArgs: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []
