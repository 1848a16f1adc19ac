image:
  repository: metaq # push the image of `make dist` to your registry, and name it here
  tag: ""           # the chart's appVersion by default
  pullPolicy: IfNotPresent
  pullSecrets: []

# Nodes. Before you lower the number, run `metaq cluster remove` for the last ones.
replicas: 3

storage:
  size: 100Gi
  className: "" # the default class; choose block storage with ext4 or XFS

resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Any settings of docs/settings.md, such as `retention-time: 7d`. They override those of the chart. A change restarts the nodes one at a time.
settings: {}

# Whether every client needs a key. The first administrator is `admin`.
authentication: true

# A Secret with the keys cluster-secret and initial-user. Without it, the chart makes one, which outlives the release.
# Set it if you apply the output of `helm template`, as Argo CD does: each rendering has new random values.
existingSecret: ""

tls:
  mode: permissive # or enforcing, or disabled; nodes always use TLS with each other
  # A Secret with tls.crt, tls.key and ca.crt, such as cert-manager's. It must name the service and *.NAME-nodes.NAMESPACE.svc.CLUSTER_DOMAIN.
  # Without it, the chart makes an authority and a certificate for ten years.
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

nodeSelector: {}
tolerations: []
podAnnotations: {}

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

clusterDomain: cluster.local
