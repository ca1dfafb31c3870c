image:
  repository: "" # required: where you pushed the image
  tag: "" # default: the chart's version
  pullSecrets: []

# One StatefulSet for each region. All of a region's keys are optional:
#   west:
#     replicas: 1      # more than 1 needs stores that all its pods reach
#     zone: ""
#     stores: []       # as in loggia.yaml; default: a directory on the pod's volume
#                      # If a bucket's policy demands encryption, set s3.sse or s3.sse_kms_key_id.
#     nodeSelector: {}
#     tolerations: []
#     affinity: {}     # replaces the top-level affinity
#     persistence: {}  # size and storageClass; default: the top-level values
#     advertise:       # one entry for each pod, for nodes outside this release; default: the pod's name and IP
#       - {address: "west0.example.org:7443", gossip: "192.0.2.10:7946"}
regions: {}

# The region whose first pod creates the cluster. Clear it once the cluster exists.
bootstrap: ""

# A Secret with one join token for each new pod, under the pod's name. Default: RELEASE-join.
joinSecret: ""

# More keys of loggia.yaml for every node, such as hosts, trusted_proxies or imports. Helm refuses unknown keys.
# Encryption sets need encryption.vault, or an encryption.key_file from a Secret in extraVolumes.
config: {}

persistence:
  size: 100Gi
  storageClass: ""

service:
  type: ClusterIP
  annotations: {}
  # true also sends requests to pods that are starting or hold their requests. Prefer readinessPath.
  publishNotReadyAddresses: false

# /pullz keeps pulls working without a quorum. A pod without a leader then stays ready: writes to it fail, and its
# readiness does not show that the next voter may be restarted.
readinessPath: /readyz

clusterDomain: cluster.local
# Transfers keep a node within the memory request. On a long link or many cores, 1Gi makes them faster.
resources:
  requests: {cpu: 250m, memory: 384Mi}
# Default: pods prefer different machines.
affinity: {}
podAnnotations: {}
serviceAccountName: ""

# For S3 credentials, certificates and key files. Mount a credentials file with defaultMode: 288 (0440).
envFrom: []
extraVolumes: []
extraVolumeMounts: []
