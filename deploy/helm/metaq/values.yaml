image:
  repository: metaq # push the image of `make dist` to your registry, and name it here
  tag: ""           # the chart's appVersion by default
  pullPolicy: IfNotPresent
  pullSecrets: []

# Nodes. Lowering the number first removes the last ones from the cluster, and deletes their volumes.
replicas: 3

storage:
  size: 100Gi   # may grow, if the class allows volume expansion
  initialSize: "" # the size at installation; needed for growing only if you apply the output of `helm template`
  className: "" # the default class; choose block storage with ext4 or XFS

resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Any settings of docs/reference/settings.md, such as `retention-time: 7d`. They override those of the chart. A change restarts the nodes one at a time.
settings: {}

# How long a pod goes on serving after it was told to stop. Official clients need 30 s to learn that the previous pod is back.
restartPauseSeconds: 30

# The service for clients. gRPC and HTTP clients outside Kubernetes need only the type LoadBalancer or NodePort, and their host name in `hosts`.
service:
  type: ClusterIP
  annotations: {}
  externalTrafficPolicy: "" # Local keeps the clients' addresses
  hosts: [] # further DNS names, for HTTP and for the certificate that the chart makes

# Classic clients outside Kubernetes must reach each pod. With a domain, each pod gets a LoadBalancer service and advertises POD.DOMAIN to all clients.
# Point those names to the services; ExternalDNS does that by itself.
external:
  domain: ""
  annotations: {}

# Whether Kafka's clients are served, on port 9092. Outside Kubernetes they need `external`, as classic clients do.
kafka: false

# Whether RabbitMQ's clients are served, on port 5672, and STOMP, on 61613. Any node serves any queue, so `service` is enough outside Kubernetes.
amqp: false
stomp: false

# Backups on a schedule such as "0 3 * * *".
backup:
  schedule: ""
  to: ""     # a bucket's address, or /backup with a claim
  keep: 30d  # with the schedule, it decides archive-grace: a backup needs the objects of the archive
  claim: ""  # a PersistentVolumeClaim, mounted at /backup
  secret: "" # a Secret with variables such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
  serviceAccount: "" # for keys of a role
  user: admin
  password: {secret: "", key: admin-password} # by default in the chart's Secret

# Whether every client needs a key. The first administrator is `admin`.
authentication: true

# A Secret with the keys cluster-secret and initial-user. Without it, the chart makes one, which outlives the release.
# Set it and tls.existingSecret if you apply the output of `helm template`, as Argo CD does: otherwise each rendering has new random values.
existingSecret: ""

tls:
  mode: permissive # or enforcing, or disabled; nodes always use TLS with each other
  # Whether passwords, tokens and secrets that are sent as they are may come without TLS. A new installation with TLS refuses them.
  # An upgrade from a chart without this value asks you to choose.
  allowPlainSecrets: null
  # A Secret with tls.crt, tls.key and ca.crt, such as cert-manager's. It must name the service and *.NAME-nodes.NAMESPACE.svc.CLUSTER_DOMAIN.
  # Without it, the chart makes an authority and a certificate for ten years, and signs the certificate again when it needs another name.
  existingSecret: ""

# A ConfigMap with PEM files of further authorities, for alarms and single sign-on.
trustedAuthorities: ""

# Further environment variables, volumes and mounts of the server, for example for the password of a mail server.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Whether two pods may share a machine or crowd a zone: DoNotSchedule or ScheduleAnyway. A trial on one machine needs ScheduleAnyway.
spread:
  hosts: DoNotSchedule
  zones: ScheduleAnyway

# Where a node learns its zone. machine: from its Kubernetes node, which needs a ClusterRole. pod: from the label that Kubernetes 1.35 copies to pods. Or none.
zoneFrom: machine

# For all pods of the chart. On OpenShift the three IDs are left out, because it assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# Of the controller, the upgrade hook and the backups.
helperResources:
  requests: {cpu: 10m, memory: 64Mi}
  limits: {memory: 512Mi}

nodeSelector: {}
tolerations: []
podAnnotations: {}

# Of the servers' service account, for example eks.amazonaws.com/role-arn for an archive with keys=role.
serviceAccountAnnotations: {}

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

clusterDomain: cluster.local
