# Redis Cluster from the official image: three primaries with a replica each. README.md shows how to create the Secret
# `armazem-redis` from deploy/redis/redis.conf.in, and how to form the cluster.
apiVersion: v1
kind: Service
metadata:
  name: armazem-redis-headless
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: armazem-redis}
  ports:
    - {name: redis, port: 6379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: armazem-redis
spec:
  serviceName: armazem-redis-headless
  replicas: 6
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: armazem-redis}
  template:
    metadata:
      labels: {app.kubernetes.io/name: armazem-redis}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999  # the image's user redis
        runAsGroup: 999
        fsGroup: 999
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: armazem-redis}
      containers:
        - name: redis
          image: redis:7.2-bookworm
          command: [redis-server, /run/secrets/redis.conf, --cluster-announce-ip, $(POD_IP)]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: bus, containerPort: 16379}
          readinessProbe:
            tcpSocket: {port: redis}
          resources:
            requests: {cpu: 250m, memory: 768Mi}
            limits: {memory: 768Mi}  # maxmemory, and half of it for replication and clients
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secrets, mountPath: /run/secrets, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: secrets
          secret: {secretName: armazem-redis, defaultMode: 0440}
  # For nodes.conf, with which a new pod takes the place of the old one, and for the snapshot that a replica receives.
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: armazem-redis
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: armazem-redis}
