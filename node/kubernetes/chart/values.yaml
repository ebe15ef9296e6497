# The manual is node/docs/operations/kubernetes.md. The chart makes no Secret: each `secret` names one that exists in the namespace.

# Name of the Service, and the beginning of all other names. Default: the name of the release. A cluster cannot change it.
name: ""

image:
  # Required: where you pushed the image.
  repository: ""
  # Default: the chart's version of Warren.
  tag: ""
  # Names of Secrets with the login of the registry.
  pullSecrets: []

# Required: has the keys cluster-secret, user and password. The user is the first administrator, made when the cluster is new.
secret: ""

# Pods, each with one node. Raise it to add nodes.
nodes: 3
# The first pods form the cluster, and all others join it. A cluster cannot change this number.
founders: 3
# Pods whose nodes have left by `warren cluster leave`. Only these may go when `nodes` is lowered.
left: []
# Pods that join with an empty disk, under a name that no node ever had: { warren-1: { name: warren-1b, replaces: warren-1 } }. Keep each entry.
newNodes: {}

# Processes of each node. Give `resources` a core and memory for each.
processes: 1
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }
# The disk of each node. Plan twice the bytes of all waiting messages, and some GiB.
storage:
  size: 20Gi
  # Default: the default class of Kubernetes.
  className: ""

# required: a pod waits until it can be placed evenly. preferred: it starts anyway.
spread:
  machines: required
  zones: preferred

# Protocols beside HTTP, each at its usual ports.
doors:
  amqp: true
  kafka: true
  mqtt: false
  stomp: false
  redis: false

service:
  type: ClusterIP
  annotations: {}
  # Port of each machine for Kafka's clients outside of Kubernetes, without TLS. Further processes take the next ports. 0: none.
  kafkaNodePort: 0

# TLS for clients.
tls:
  # Has the keys tls.crt and tls.key. Opens a port with TLS for each door.
  secret: ""
  # The key of that Secret with the authority. Empty: a public authority has signed the certificate.
  caKey: ca.crt
  # false closes the ports without TLS.
  plain: true
  # Certificates of clients, signed by that authority: none, optional or required.
  clients: none

# TLS between nodes.
peerTls:
  # Has the keys tls.crt, tls.key and ca.crt. The certificate has the name of every node as a DNS name.
  secret: ""
  # A running cluster takes optional first, and then required.
  mode: required

# Encryption at rest.
encryption:
  # Has the key `key`, as `openssl rand -hex 32` prints it.
  secret: ""

# Objects for the Prometheus Operator.
monitoring:
  serviceMonitor: false
  # The alerts of node/monitoring. They need the ServiceMonitor.
  prometheusRule: false
  # Labels by which your Prometheus selects both.
  labels: {}

# A backup runs if it has a target: `s3.url` or `claim`.
backup:
  schedule: "17 2 * * *"
  timeZone: Etc/UTC
  s3:
    # s3://BUCKET/PREFIX
    url: ""
    # Default: Amazon's.
    endpoint: ""
    # virtual or path. Default: virtual for Amazon, and path for other servers.
    addressing: ""
    # The keys of this Secret become variables: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and if needed AWS_REGION, HTTPS_PROXY and others.
    secret: ""
    # An existing ServiceAccount with an IAM role (IRSA or EKS Pod Identity), instead of access keys. For the node's instance role, write default.
    serviceAccount: ""
  # An existing PersistentVolumeClaim. The backups are in the folder that has the name of the Service.
  claim: ""
  # Has the keys user and password of an administrator. Default: `secret`.
  loginSecret: ""
  # Has the key `key`, which encrypts the backups.
  keySecret: ""
  # true allows backups without a key of a cluster with encrypted disks.
  plain: false
  # Backups that stay, and an age such as 30d below which all stay.
  keep: 7
  # In hours or days: 36h, 30d.
  keepFor: ""
  # A backup that takes longer is stopped, so that it does not hold up the next one.
  deadlineSeconds: 72000
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 512Mi }

# Further settings of all nodes, such as { log.level: debug, audit.bytes.max: 1GiB }. Secrets belong into `env` or `volumes`.
settings: {}

# These are added to the nodes' pods as they are. The backup's pod gets `nodeSelector` and `tolerations` too.
env: []
volumes: []
volumeMounts: []
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
