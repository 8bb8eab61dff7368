# For the RabbitMQ cluster operator: three nodes in three zones. A write is durable when two of them have it.
apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata:
  name: armazem-rabbitmq
spec:
  replicas: 3
  # Without this line, some operators install 4.2.6, where workers may not look at a queue.
  image: rabbitmq:4.3-management
  # Time to hand over the leaders of queues. The operator's default is a week.
  terminationGracePeriodSeconds: 300
  persistence:
    storage: 20Gi
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {app.kubernetes.io/name: armazem-rabbitmq}
  rabbitmq:
    # deploy/rabbitmq/rabbitmq.conf.in and advanced.config.in have the reasons. RabbitMQ 4.3 ignores the first
    # setting, and older versions ignore advancedConfig.
    additionalConfig: |
      cluster_partition_handling = pause_minority
      net_ticktime = 8
      heartbeat = 10
      queue_leader_locator = balanced
      max_message_size = 134217728
      disk_free_limit.absolute = 2GB
      raft.wal_max_size_bytes = 4194304
    advancedConfig: |
      [{rabbit, [{quorum_wal_max_size_bytes, 4194304}, {consumer_disconnected_timeout, 5000}]}].
    # A node ends at a failed write, instead of losing messages (deploy/rabbitmq/fail_stop.erl).
    envConfig: |
      RABBITMQ_NODE_ONLY=1
      SERVER_START_ARGS='-eval {ok,M,B}=compile:file("/etc/rabbitmq/fail_stop.erl",[binary,report]),code:load_binary(M,"",B),M:install() -s rabbit boot'
  override:
    statefulSet:
      spec:
        template:
          spec:
            containers:
              - name: rabbitmq
                # Each new pod gets the fixes of the series.
                imagePullPolicy: Always
                volumeMounts:
                  - {name: fail-stop, mountPath: /etc/rabbitmq/fail_stop.erl, subPath: fail_stop.erl, readOnly: true}
            volumes:
              # README.md creates it. The pods wait for it.
              - {name: fail-stop, configMap: {name: armazem-fail-stop}}
