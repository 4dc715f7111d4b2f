# The guide is docs/operations/kubernetes.md.

image:
  # No image is published: build one from broker/Dockerfile, and push it to your registry.
  repository: ottla
  # The default is the chart's appVersion. To pin a digest, write TAG@sha256:DIGEST.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

# The start of all names. The default is the release's name, or RELEASE-ottla in a parent chart. It cannot change later.
fullnameOverride: ""

clusterDomain: cluster.local

brokers:
  # Change it with `helm upgrade`, which moves the replicas.
  count: 3
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {cpu: "2", memory: 2Gi}
  storage:
    # The number of volumes of each broker, and the size of each.
    disks: 1
    size: 20Gi
    # The default is the cluster's default class.
    className: ""
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# The voters of the metadata quorum. Neither count nor separate can change after the installation.
controllers:
  # 1, 3, 5 or 7.
  count: 3
  # With false, the first brokers are the voters, and the keys below must keep their defaults.
  separate: false
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {cpu: "1", memory: 1Gi}
  storage:
    size: 5Gi
    className: ""
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# Of internal topics, and of other topics that give none.
replicationFactor: 3
minInsyncReplicas: 2

# Further settings of all nodes, as in `log.retention.hours: 24`. See docs/reference/configuration.md.
config:
  auto.create.topics.enable: false
# Settings whose values are in secrets, as in `ottla.link.secret: {secret: links, key: secret}`.
secretConfig: {}
# For the nodes' containers, in Kubernetes' own form.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

log:
  # text or json.
  format: text
  # The value of RUST_LOG.
  level: warn,ottla=info

rack:
  # node: the label of the pod's Kubernetes node, which needs a ClusterRole. pod: the pod's own label. none: no racks.
  source: node
  label: topology.kubernetes.io/zone

# How pods of one kind are spread: required, preferred or none.
spread:
  zones: preferred
  hosts: preferred

disruptionBudget:
  enabled: true

# How long a terminating node waits until it can stop without harm to the quorum or a partition.
safeStopSeconds: 120

# The checks before each upgrade.
upgrade:
  # How long to wait for a cluster that is healthy enough to restart.
  wait: 1m
  # Upgrades an unhealthy cluster too. Set it only for a repair.
  force: false
  # Runs `ottla serve --check`. Turn it off if the hook cannot mount extraVolumes, or if the upgrade brings a secret.
  checkSettings: true

scaling:
  # Bytes per second that each broker may copy, as in 50MB. Empty sets no limit, but does not lift that of an unfinished run.
  throttle: ""
  # How long a hook may take. Give Helm a longer --timeout.
  timeout: 1h
  # Whether brokers are emptied before their pods go. Without it, their number cannot fall.
  drainHook: true
  # A ValidatingAdmissionPolicy that refuses `kubectl scale`. Creating it needs cluster-wide rights.
  admissionPolicy: true

# For all pods. On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

serviceAccount:
  # For example, a role for the object store.
  annotations: {}

admin:
  # A secret with the key `password`. The default is a generated one, RELEASE-admin.
  existingSecret: ""

tls:
  # The lifetime of certificates that the chart or cert-manager issues. Authorities last ten years.
  days: 730
  # Change this text to make the next upgrade issue the generated certificates again.
  renewal: ""
  certManager:
    enabled: false
    # The issuer of the certificates that clients see, as {name, kind, group}. The default is a private authority.
    issuerRef: {}
  # The certificate that clients see.
  clients:
    # A secret with tls.crt, tls.key and ca.crt.
    existingSecret: ""
    # Whether that secret also has tls-combined.pem, with the key and the chain. Nodes then reload it without a restart.
    combinedPem: false
    # Further host names or IP addresses for an issued certificate.
    extraNames: []
  # The certificate with which nodes identify themselves to each other. Whoever has it is a super user.
  nodes:
    existingSecret: ""
    combinedPem: false
    # The subject of the certificate in existingSecret.
    subject: CN=ottla-node

registry:
  enabled: true

console:
  # read-write, read-only or disabled.
  mode: read-write
  # Further host names under which browsers reach it.
  hosts: []

# A service for each broker, for clients outside Kubernetes.
external:
  enabled: false
  # LoadBalancer, NodePort or ClusterIP.
  type: LoadBalancer
  # The host of each broker: either a pattern such as kafka-{id}.example.com, or a list in the order of the ids.
  host: ""
  hosts: []
  port: 9094
  # With NodePort, broker N has this port plus N.
  firstNodePort: 31090
  # {id} and {host} in a value are replaced.
  annotations: {}
  loadBalancerSourceRanges: []

tieredStorage:
  enabled: false
  # s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX
  url: ""
  region: ""
  endpoint: ""
  # A secret with the keys accessKeyId and secretAccessKey. Without it, the usual AWS sources apply.
  existingSecret: ""
  # In its place: a secret whose key credentials holds the store's credentials file. Changes need no restart.
  credentialsSecret: ""

# The sections of the file for `ottla apply`, which runs after each installation, upgrade and rollback.
topics: []
# Each is {name, existingSecret, mechanisms}. Without existingSecret, the password is generated, in RELEASE-user-NAME.
users: []
acls: []
quotas: []
apply:
  # What is deleted if the values do not have it: any of topics, configs, users, acls and quotas. Users and grants that an
  # upgrade removes from the values are always revoked.
  delete: []
  # Lets an empty section delete everything of its kind.
  allowEmpty: false
  # Also deletes topics that the installed values do not list. Otherwise only those that an upgrade removes from them.
  deleteUnlisted: false
  # Never deleted. A trailing * makes a prefix.
  ignore:
    topics: []
    users: []

# For the pods of hooks, and for init containers.
hooks:
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

connect:
  enabled: false
  replicas: 2
  # Further settings of the workers. See docs/reference/connectors.md.
  config: {}
  # Names of secrets, which connectors refer to as ${secret:/etc/ottla/connect/NAME:KEY}.
  secrets: []
  # A secret with the key `password`, for the user ottla-connect.
  existingSecret: ""
  # A secret with tls.crt and tls.key for the REST API. Required with tls.clients.existingSecret.
  tlsSecret: ""
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {cpu: "2", memory: 1Gi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# Copies topics from another Kafka cluster into this one. It only reads the source.
mirror:
  enabled: false
  replicas: 1
  source:
    # The prefix of the copies. It must not change.
    name: source
    bootstrapServers: ""
    # PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
    securityProtocol: SASL_SSL
    # PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512.
    mechanism: SCRAM-SHA-512
    username: ""
    # A secret with the key `password`.
    passwordSecret: ""
    # A secret with the key ca.crt.
    caSecret: ""
    # A secret with tls.crt and tls.key, if the source requires a client certificate.
    certificateSecret: ""
  # Regular expressions.
  topics: [".*"]
  groups: [".*"]
  # Whether copies keep their names. The mirror may then write all topics.
  keepNames: false
  # Whether translated offsets are committed here. The mirror may then use all groups.
  syncGroupOffsets: false
  # Further settings. See docs/operations/mirror.md.
  config: {}
  # A secret with the key `password`, for the user ottla-mirror.
  existingSecret: ""
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {cpu: "2", memory: 1Gi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""

# These need the custom resources of the Prometheus Operator.
metrics:
  podMonitor: false
  rules: false
  # The label `job`. Give each cluster of one Prometheus its own.
  job: ottla
  interval: 30s
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
  # A secret with the keys `username`, which is ottla-metrics, and `password`.
  existingSecret: ""
