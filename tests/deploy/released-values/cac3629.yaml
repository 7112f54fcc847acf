# The defaults of the chart 0.2.0, which `helm upgrade --reuse-values` keeps.
image: {repository: stentor, tag: '', digest: '', pullPolicy: IfNotPresent}
imagePullSecrets: []
nameOverride: ''
fullnameOverride: ''
clusterDomain: cluster.local
cluster: {id: '', shards: 64, founded: null}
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
  priorityClassName: ''
  podAnnotations: {}
  podLabels: {}
zone: {name: '', fromNode: false}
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
  claim: ''
  deadlineSeconds: 14000
  drill: {enabled: true, schedule: 37 5 * * 0, scratch: 20Gi}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 2Gi}
canary:
  enabled: true
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 128Mi}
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
env: {}
commonLabels: {}
