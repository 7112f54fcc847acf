# The defaults of the chart 0.3.0, which `helm upgrade --reuse-values` keeps.
enabled: true
gitOps: false
image: {repository: stentor, tag: '', digest: '', pullPolicy: IfNotPresent}
imagePullSecrets: []
nameOverride: ''
fullnameOverride: ''
clusterDomain: cluster.local
cluster: {id: '', shards: 6, founded: null, isolateApps: true, peopleRates: true}
pods:
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ''
  podAnnotations: {}
  podLabels: {}
  fixedUser: true
  podSecurityContext: {}
  securityContext: {}
  extraVolumes: []
  extraVolumeMounts: []
jobs: {}
apps: []
broker:
  replicas: 3
  founders: null
  removal: auto
  removalSeconds: 3600
  requireReady: true
  persistence:
    size: 20Gi
    storageClass: ''
    annotations: {}
  resources:
    requests: {cpu: 200m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings:
    store: {cache_bytes: 268435456}
  stopSeconds: 30
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ''
  podAnnotations: {}
  podLabels: {}
gateway:
  replicas: 2
  hostnames: []
  publicCertificate: ''
  service:
    type: ClusterIP
    port: 443
    nodePort: null
    separateUdp: false
    udpNodePort: null
    externalTrafficPolicy: null
    loadBalancerClass: ''
    loadBalancerSourceRanges: []
    annotations: {}
  hostPort: null
  address: ''
  autoscaling: {enabled: false, maxReplicas: 10, cpuPercent: 60}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
  settings: {}
  forgetSeconds: 5
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ''
  podAnnotations: {}
  podLabels: {}
worker:
  replicas: 0
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  settings: {}
  topologySpreadConstraints: []
search:
  enabled: false
  persistence:
    size: 10Gi
    storageClass: ''
    annotations: {}
  eraseWithin: 24h
  rebuildEventsPerS: 20000
  replicas: 1
  opensearch: {url: '', index: '', username: '', passwordSecret: '', ca: '', shards: 4}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
outbound:
  allow: []
  allowForUsers: []
  ca: ''
files:
  enabled: false
  url: ''
  credentialsSecret: ''
  serviceAccount: ''
  persistence:
    claim: ''
    accessMode: ReadWriteMany
    size: 50Gi
    storageClass: ''
    annotations: {}
  backup: true
xmpp:
  enabled: false
  domains: {}
  service:
    type: ClusterIP
    port: 5222
    tlsPort: 5223
    nodePort: null
    tlsNodePort: null
    externalTrafficPolicy: null
    loadBalancerClass: ''
    loadBalancerSourceRanges: []
    annotations: {}
  settings: {}
calls:
  stunUrls: []
  turnUrls: []
  turnSecret: ''
  relayOnly: false
  coturn:
    enabled: false
    host: ''
    image: coturn/coturn:4.6.3
    tlsSecret: ''
    allowedPeers: []
    extraArgs: []
    service:
      type: LoadBalancer
      port: 3478
      tlsPort: 443
      loadBalancerClass: ''
      annotations: {}
    resources:
      requests: {cpu: 100m, memory: 64Mi}
      limits: {memory: 512Mi}
  livekit: {url: '', apiUrl: '', key: '', secret: ''}
ingress:
  enabled: false
  className: ''
  annotations: {}
  tlsSecret: ''
gatewayApi:
  annotations: {}
  http:
    parentRefs: []
    caConfigMap: ''
  tls:
    parentRefs: []
    version: v1alpha2
  udp:
    parentRefs: []
    version: v1alpha2
zone: {name: '', fromNode: false, required: false, count: 3}
certificates:
  source: chart
  renewBeforeDays: 30
  renewalSchedule: 17 3 * * *
  certManager:
    issuer: {}
  secrets: {broker: '', gateway: ''}
operatorSecret: ''
backup:
  enabled: false
  url: ''
  schedule: 7 */4 * * *
  keep: 42
  credentialsSecret: ''
  serviceAccount: ''
  podLabels: {}
  encryptionSecret: ''
  claim: ''
  deadlineSeconds: 14000
  drill: {enabled: true, schedule: 37 5 * * 0, scratch: 20Gi}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 2Gi}
canary:
  enabled: true
  adminApp: ''
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 128Mi}
bench:
  enabled: false
  args: [send]
  workers: 2
  json: false
  waitSeconds: 300
  deadlineSeconds: 3600
  cleanupSeconds: 600
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi}
monitoring:
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  rules:
    enabled: false
    labels: {}
    runbookUrl: docs/operations/runbook.md
  dashboard:
    enabled: false
    labels: {grafana_dashboard: '1'}
networkPolicy:
  enabled: true
  metricsFrom:
  - namespaceSelector: {}
  apiFrom: []
  workerEgress: []
env: {}
commonLabels: {}
