# Runs three members from the image that Containerfile builds. Clients use plain text; packaging/helm has more.
#
#   kubectl create secret generic keel-join --from-literal=secret=$(openssl rand -hex 32)
#   kubectl apply -f packaging/kubernetes.yaml
#
# A cluster from the manifest of version 0.2 keeps its own flags; docs/joining.md says how it adopts these.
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
      automountServiceAccountToken: false
      enableServiceLinks: false  # A Service named etcd would set ETCD_ variables.
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001  # On OpenShift, delete these three ids.
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: keeld
          image: keel
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          args:
            - --name=$(POD)
            - --address=$(POD).keel
            - --join=keel
            - --cluster-size=3
            - --join-secret-file=/run/keel/secret
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          startupProbe:
            httpGet: {path: /livez, port: client}
            periodSeconds: 1
            failureThreshold: 600
          livenessProbe:
            httpGet: {path: /livez, port: client}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: client}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/keel}
            - {name: join, mountPath: /run/keel, readOnly: true}
      volumes:
        - name: join
          secret: {secretName: keel-join, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
