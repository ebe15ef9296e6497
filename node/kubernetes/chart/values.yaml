# See node/docs/operations/kubernetes.md. The chart creates no Secrets: each `secret` value is the name of an existing Secret in the namespace.

# Name of the Service, and prefix of all other resource names. Default: the release name. It cannot be changed after installation.
name: ""

image:
  # Required. The repository to which you pushed the image.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  # Names of Secrets with registry credentials.
  pullSecrets: []

# Required. A Secret with the keys cluster-secret, user and password. The user is created as an administrator when the cluster first forms.
secret: ""

# Number of pods. Each pod runs one node. Raise this value to add nodes.
nodes: 3
# Number of pods that form the initial cluster. Further pods join it. This value cannot be changed after installation.
founders: 3
# Pods whose nodes you removed with `warren cluster leave`. Lowering `nodes` can only remove pods that are listed here.
left: []
# Pods that rejoin with an empty disk. Each needs a node name that was never used before. Keep the entries permanently.
# Example: { warren-1: { name: warren-1b, replaces: warren-1 } }
newNodes: {}

# Processes per node. In `resources`, add one core and more memory for each process.
processes: 1
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }
# The volume of each node. Allow twice the size of all queued messages, plus a few GiB. See node/docs/operations/sizing.md.
storage:
  size: 20Gi
  # Default: the default StorageClass.
  className: ""

# How to spread the pods. With `required`, a pod stays pending until it can be placed evenly. With `preferred`, it starts anyway.
spread:
  machines: required
  zones: preferred

# The protocols to enable, on their standard ports. HTTP is always enabled.
doors:
  amqp: true
  kafka: true
  mqtt: false
  stomp: false
  redis: false

service:
  type: ClusterIP
  annotations: {}
  # NodePort for Kafka clients outside Kubernetes, without TLS. Additional processes use the following ports. 0 disables it.
  kafkaNodePort: 0

# TLS for clients.
tls:
  # A Secret with the keys tls.crt and tls.key. Setting it opens a TLS port for each enabled protocol.
  secret: ""
  # The key in that Secret that contains the CA certificate. Leave it empty if a public CA signed the certificate.
  caKey: ca.crt
  # Set to false to close the ports that do not use TLS.
  plain: true
  # Whether clients present certificates signed by that CA: none, optional or required.
  clients: none

# TLS between nodes.
peerTls:
  # A Secret with the keys tls.crt, tls.key and ca.crt. The certificate must list every node name as a DNS name.
  secret: ""
  # To enable TLS in a running cluster, upgrade with `optional` first, and then with `required`.
  mode: required

# Encryption at rest.
encryption:
  # A Secret whose entry `key` contains the encryption key. Generate the key with `openssl rand -hex 32`.
  secret: ""

# Resources for the Prometheus Operator.
monitoring:
  serviceMonitor: false
  # Installs the alert rules from node/monitoring. Requires serviceMonitor.
  prometheusRule: false
  # Labels that your Prometheus uses to select the ServiceMonitor and the PrometheusRule.
  labels: {}

# Scheduled backups. To enable them, set `s3.url` or `claim`.
backup:
  schedule: "17 2 * * *"
  timeZone: Etc/UTC
  s3:
    # s3://BUCKET/PREFIX
    url: ""
    # Default: Amazon S3.
    endpoint: ""
    # virtual or path. Default: virtual for Amazon, and path for other servers.
    addressing: ""
    # A Secret whose keys become environment variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and optionally AWS_REGION, HTTPS_PROXY and others.
    secret: ""
    # An existing ServiceAccount with an IAM role (IRSA or EKS Pod Identity), instead of access keys. To use the machine's instance role, set `default`.
    serviceAccount: ""
  # An existing PersistentVolumeClaim. Backups are stored in a directory named after the Service.
  claim: ""
  # A Secret with an administrator's credentials in the keys user and password. Default: the top-level `secret`.
  loginSecret: ""
  # A Secret whose entry `key` contains the key that encrypts the backups.
  keySecret: ""
  # Set to true to allow unencrypted backups of a cluster that uses encryption at rest.
  plain: false
  # Number of complete backups to keep.
  keep: 7
  # Also keep all backups younger than this age, in hours or days: 36h, 30d.
  keepFor: ""
  # A backup that takes longer is stopped, so that it does not block the next backup.
  deadlineSeconds: 72000
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 512Mi }

# Additional settings for all nodes, such as { log.level: debug, audit.bytes.max: 1GiB }. Pass secrets through `env` or `volumes` instead.
settings: {}

# These values are added to the Warren pods unchanged. `nodeSelector` and `tolerations` also apply to the backup pod.
env: []
volumes: []
volumeMounts: []
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
