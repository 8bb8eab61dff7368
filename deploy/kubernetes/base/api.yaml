apiVersion: apps/v1
kind: Deployment
metadata:
  name: armazem-api
  labels:
    app.kubernetes.io/name: armazem-api
spec:
  # No 'replicas': the autoscaler sets the number, and applying this file again must not change it.
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: armazem-api
  strategy:
    # Starts a new pod before it stops an old one, so an upgrade does not reduce the capacity.
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: armazem-api
    spec:
      serviceAccountName: armazem
      automountServiceAccountToken: false
      # Otherwise Kubernetes adds variables such as ARMAZEM_API_SERVICE_HOST, and Armazém refuses unknown ARMAZEM_
      # variables.
      enableServiceLinks: false
      # preStop 5 s, --grace 15 s, --store-timeout 10 s, and a reserve.
      terminationGracePeriodSeconds: 40
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: armazem-api}}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: armazem-api}}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: api
          image: armazem
          args: [serve, --config, /etc/armazem/armazem.toml]
          ports:
            - {name: http, containerPort: 8000}
            - {name: redis, containerPort: 6379}
            - {name: admin, containerPort: 9100}
          envFrom:
            - configMapRef: {name: armazem-settings}
          env:
            - name: ARMAZEM_PORT
              value: "8000"
            - name: ARMAZEM_REDIS_PORT
              value: "6379"
            # Metrics and pages, with the same API keys, on a port that no Service or Ingress publishes.
            - name: ARMAZEM_ADMIN_LISTEN
              value: 0.0.0.0:9100
          volumeMounts:
            - {name: secrets, mountPath: /etc/armazem, readOnly: true}
          lifecycle:
            preStop:
              # New connections arrive until every proxy knows that the pod is stopping. The pod must not close its port
              # earlier.
              sleep: {seconds: 5}
          # The liveness check does not include the tiers. If a tier is unavailable, a restart does not help.
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 1
            failureThreshold: 60
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            # No limit of CPU, because throttling increases the latency.
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      volumes:
        # Changed API keys arrive here within about a minute, and the server loads them within two seconds.
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: armazem-tiers, items: [{key: armazem.toml, path: armazem.toml}]}
              - secret: {name: armazem-keys, optional: true}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: armazem-api
spec:
  # When nodes are drained, only one pod stops at a time.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: armazem-api
---
apiVersion: v1
kind: Service
metadata:
  name: armazem-api
  labels:
    app.kubernetes.io/name: armazem-api
spec:
  selector:
    app.kubernetes.io/name: armazem-api
  ports:
    - {name: http, port: 80, targetPort: http}
    - {name: redis, port: 6379, targetPort: redis}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: armazem-api
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: armazem-api}
  minReplicas: 3
  maxReplicas: 12
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 70}
  behavior:
    scaleDown:
      # Slowly, because the connections of each stopped pod must move.
      stabilizationWindowSeconds: 300
      policies:
        - {type: Pods, value: 1, periodSeconds: 60}
