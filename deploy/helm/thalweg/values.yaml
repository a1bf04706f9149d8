# The manual is docs/operating/kubernetes.md.

# The number of brokers. Change it only with `helm upgrade`. Every upgrade drains and removes the brokers beyond it.
replicas: 3

image:
  # No registry has the image: build it with `make image`, and push it to yours.
  repository: thalweg
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Any settings of config/broker.toml, nested or with dots, such as `log.format: json`. They replace those of the chart.
settings: {}

# The id that `thalweg cluster status` shows. Set it once the cluster exists: brokers with empty volumes then
# never form another cluster.
clusterId: ""

# The Secret whose key `secret` holds the secret that all brokers share. Empty: the chart generates it.
clusterSecret:
  existingSecret: ""

persistence:
  size: 20Gi
  # Empty: the default class.
  storageClass: ""

tls:
  # The Secret with `tls.crt` and `tls.key`. With it, all connections need TLS.
  existingSecret: ""
  # The key of the CA's certificate in that Secret. Empty: the certificate is from a public CA.
  caKey: ca.crt

auth:
  # Whether clients need a login and rights. With false, everybody who reaches a broker may read and delete everything.
  # Not set: a new cluster gets logins, and an upgrade keeps the mode. Tools that only render the chart must set it.
  enabled: null
  # The Secret whose key `password` holds the password of the user `admin`. Empty: the chart generates it.
  existingSecret: ""

# The store of tiered topics. Its other settings, such as tiering.upload_delay_ms, go into `settings`.
tiering:
  # s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX, or file:///FOLDER of `extraVolumeMounts`. Empty: no store.
  url: ""
  # Empty: the cloud's own server.
  endpoint: ""
  region: ""
  # The Secret whose key `credentials` holds lines such as AWS_ACCESS_KEY_ID=... Brokers reload it when it changes.
  existingSecret: ""
  # The key of the certificate of the server's CA in that Secret. Empty: the certificate is from a public CA.
  caKey: ""
  # Whether credentials come from the cloud, for the node or for `serviceAccountName`.
  cloudIdentity: false

# A CronJob that updates a backup in a bucket.
backup:
  # s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX, apart from `tiering.url`. Empty: no job.
  url: ""
  schedule: "0 3 * * *"
  # These five are as in `tiering`.
  endpoint: ""
  region: ""
  existingSecret: ""
  caKey: ""
  cloudIdentity: false
  # Further options of `thalweg backup create`, such as --without-remote or --prune.
  extraArgs: []
  # A run that takes longer is stopped; the next run continues its work.
  waitSeconds: 86400
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
    limits:
      memory: 512Mi

# A Deployment that runs `thalweg migrate`: it makes this cluster a standby of another cluster, or moves that cluster here.
migrate:
  # Addresses of the source, separated by commas. Empty: no copier.
  from: ""
  # The Secret with the key `client.properties`, for TLS and the login at the source. That file may name other keys as files.
  existingSecret: ""
  # The key of a token for OAUTHBEARER in that Secret. The copier reads it at each login.
  tokenKey: ""
  # Whether later changes of ACLs and quotas at the source are applied, as a standby needs it.
  followAccess: true
  # Further options of `thalweg migrate`, such as --exclude=PATTERN or --rate=50MiB.
  extraArgs: []
  resources:
    requests:
      cpu: 250m
      memory: 256Mi
    limits:
      memory: 512Mi

# An existing service account for the brokers and for backups, to which the cloud grants the buckets. Empty: the default.
serviceAccountName: ""

# The web console and the HTTP API, on port 9644 of each pod.
console:
  # "off", "read", or "write", which also allows changes. With logins, users have their own rights, and need TLS.
  mode: "off"
  # The host names under which browsers and programs reach that port, besides localhost and IP addresses.
  hosts: []

# The REST API of the schema registry, on port 8081 of each pod and of the Service.
schemaRegistry:
  # With logins, serializers have their own rights, and need TLS. Without them, all who reach the port may change schemas.
  enabled: false
  # The host names under which serializers reach that port, besides those of the Service, localhost and IP addresses.
  hosts: []

# A Service for each broker, for clients outside of Kubernetes.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # Each broker advertises POD.DOMAIN. With NodePort it may be empty: each then advertises the address of its node.
  domain: ""
  # With LoadBalancer, the port of all brokers.
  port: 9094
  # With NodePort, the port of broker 0. It ends with 0, and the last digit is the broker's id.
  firstNodePort: 30090
  # The networks that a load balancer admits, such as 203.0.113.0/24. Empty: all.
  sourceRanges: []
  annotations: {}
  # Without logins, everybody who reaches these Services may read and delete everything. This confirms it.
  allowWithoutLogin: false

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # With logins, the Secret with `username` and `password` of a user with the role --monitor.
  existingSecret: ""

zones:
  # The label of nodes over whose values the brokers are spread.
  topologyKey: topology.kubernetes.io/zone
  # With DoNotSchedule, a pod rather waits than unbalances the zones; it then needs nodes with that label.
  whenUnsatisfiable: ScheduleAnyway
  # The label of pods that becomes the broker's rack. Kubernetes 1.35 copies this label from the node. Empty: no racks.
  rackLabel: topology.kubernetes.io/zone

stop:
  # How long a pod that is deleted waits until the cluster can spare its broker. It then stops in any case.
  waitSeconds: 3600

scaleDown:
  # Whether upgrades and rollbacks first drain and remove the brokers that leave.
  drain: true
  # How long that may take. Give helm a --timeout that is as long.
  waitSeconds: 86400

# The broker sizes its memory budgets from the limit, which also bounds its page cache.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# The domain of the cluster's DNS.
clusterDomain: cluster.local
# The address on which brokers listen; "[::]" for IPv6.
bindAddress: 0.0.0.0
# Replaces the name of the objects, which is that of the release, followed by -thalweg unless it contains that word.
fullnameOverride: ""

# On OpenShift, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Otherwise each start would visit every file of the volume.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# These go into the brokers' pods as they are; annotations, labels and variables also into those of backups and the copier.
# An `affinity` replaces the chart's, which prefers one broker for each node.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
