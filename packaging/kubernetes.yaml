# Runs three members from the image that Containerfile builds: kubectl apply -f packaging/kubernetes.yaml
apiVersion: v1
kind: Service
metadata:
  name: keel
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # Members have to find each other before any of them is ready.
  selector: {app: keel}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: keel
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: keel}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: keel
spec:
  serviceName: keel
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: keel}
  template:
    metadata:
      labels: {app: keel}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001}
      containers:
        - name: keeld
          image: keel
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          args:
            - --name=$(POD)
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD).keel:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD).keel:2380
            - --initial-cluster=keel-0=http://keel-0.keel:2380,keel-1=http://keel-1.keel:2380,keel-2=http://keel-2.keel:2380
            - --initial-cluster-wait-for-all  # Two pods with empty volumes must not found a second cluster.
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
          livenessProbe:
            httpGet: {path: /livez, port: client}
          readinessProbe:
            httpGet: {path: /readyz, port: client}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/keel}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
