# Sets of values of the chart. `good` ones are linted, rendered and checked. `upgrades` find objects in the cluster, and what they
# render has these lines, or they are refused with these words. `wrong` ones are refused with these words.
good:
  defaults: {}
  one broker:
    broker: { replicas: 1 }
    gateway: { replicas: 1, hostPort: 7443, address: $(HOST_IP):7443 }
    canary: { enabled: false }
    networkPolicy: { enabled: false }
  zones of the nodes:
    broker: { replicas: 6, nodeSelector: { disk: ssd }, settings: { replicas: 5, store: { cache_bytes: 1073741824 } } }
    zone: { fromNode: true }
  cert-manager:
    zone: { name: eu-1 }
    certificates: { source: certManager }
  cert-manager with an issuer:
    certificates: { source: certManager, certManager: { issuer: { name: chat, kind: ClusterIssuer } } }
    operatorSecret: keys
  existing Secrets:
    certificates: { source: secrets, secrets: { broker: a, gateway: b } }
    operatorSecret: keys
  apps:
    apps:
      - name: my-app
        keys: { 2026-11: "-----BEGIN PUBLIC KEY-----\nMCow\n-----END PUBLIC KEY-----\n" }
      - { name: "Ärger & Co", url: https://accounts.example/jwks.json }
  the internet:
    gateway:
      hostnames: [chat.example]
      publicCertificate: public
      service: { type: LoadBalancer, separateUdp: true, externalTrafficPolicy: Local, annotations: { a: b } }
      autoscaling: { enabled: true }
      settings: { origins: ["https://chat.example"], limits: { drain_ms: 30000, sends: { per_s: 10, burst: 20 } } }
  backups and signals:
    image: { repository: registry.example/stentor, tag: "1" }
    imagePullSecrets: [{ name: registry }]
    backup: { enabled: true, url: s3://bucket/chat, credentialsSecret: s3 }
    monitoring: { serviceMonitor: { enabled: true }, rules: { enabled: true }, dashboard: { enabled: true } }
    env: { STENTOR_LOG: info }
    commonLabels: { team: chat }
  a benchmark with workers:
    bench: { enabled: true, workers: 3, json: true, args: [send, --conversations, 1000000], tolerations: [{ operator: Exists }] }
  a benchmark without workers:
    bench: { enabled: true, workers: 0 }
  backups into a volume:
    backup: { enabled: true, url: /backup/chat, claim: backups, drill: { enabled: false } }
  backups into a volume, by URL:
    backup: { enabled: true, url: "file:///backup", claim: backups }

upgrades:
  a cluster that grows from one broker keeps its founder:
    values: { broker: { replicas: 3 } }
    cluster: &one
      - { kind: ConfigMap, metadata: { name: demo-stentor-broker, annotations: { stentor/founders: "1", stentor/founded: "true" } } }
      - { kind: StatefulSet, metadata: { name: demo-stentor-broker }, spec: { replicas: 1 }, status: { readyReplicas: 1 } }
    has: ['stentor/founders: "1"', "replicas: 3", "whenScaled: Retain"]
    lacks: ["[bootstrap]", "broker = 2", "remove-broker"]
  brokers leave before their pods do:
    values: { broker: { replicas: 3 } }
    cluster:
      - { kind: ConfigMap, metadata: { name: demo-stentor-broker, annotations: { stentor/founders: "3", stentor/founded: "true" } } }
      - { kind: StatefulSet, metadata: { name: demo-stentor-broker }, spec: { replicas: 5 }, status: { readyReplicas: 5 } }
    has:
      - '"remove-broker","--ordinals-from","3","--prefix","demo-stentor-broker"'
      - "helm.sh/hook: pre-upgrade,pre-rollback"
      - "whenScaled: Retain"
    lacks: ["[bootstrap]"]
  an upgrade waits for all brokers:
    values: {}
    cluster: &degraded
      - { kind: ConfigMap, metadata: { name: demo-stentor-broker, annotations: { stentor/founders: "3", stentor/founded: "true" } } }
      - { kind: StatefulSet, metadata: { name: demo-stentor-broker }, spec: { replicas: 3 }, status: { readyReplicas: 2 } }
    says: "2 of 3 brokers are ready"
  an upgrade that repairs a broker:
    values: { broker: { requireReady: false } }
    cluster: *degraded
    has: ["replicas: 3"]
  a cluster that has lost all volumes is created anew, and its gateways wait for the backup:
    values: { cluster: { founded: false }, gateway: { replicas: 0, autoscaling: { enabled: true } } }
    cluster:
      - { kind: ConfigMap, metadata: { name: demo-stentor-broker, annotations: { stentor/founders: "3", stentor/founded: "true" } } }
      - { kind: StatefulSet, metadata: { name: demo-stentor-broker }, spec: { replicas: 3 }, status: {} }
    has: ["[bootstrap]", "replicas: 0"]
    lacks: ["HorizontalPodAutoscaler"]
  a cluster that never got ready may still be created:
    values: { broker: { requireReady: false } }
    cluster:
      - { kind: ConfigMap, metadata: { name: demo-stentor-broker, annotations: { stentor/founders: "3", stentor/founded: "false" } } }
      - { kind: StatefulSet, metadata: { name: demo-stentor-broker }, spec: { replicas: 3 }, status: { readyReplicas: 2 } }
    has: ["[bootstrap]", 'stentor/founded: "false"']
    lacks: ["remove-broker"]
  alerts link to the page that operators read:
    values: { monitoring: { rules: { enabled: true, runbookUrl: "https://docs.example/runbook" } } }
    cluster: []
    has: ["runbook_url: https://docs.example/runbook#stentornodedown"]
    lacks: ["docs/operations/runbook.md"]

wrong:
  - { values: { brokers: { replicas: 5 } }, says: "additional properties 'brokers' not allowed" }
  - { values: { broker: { replica: 5 } }, says: "additional properties 'replica' not allowed" }
  - { values: { broker: { settings: { store: { cache_byte: 5 } } } }, says: "additional properties 'cache_byte' not allowed" }
  - { values: { gateway: { service: { type: Loadbalancer } } }, says: "value must be one of" }
  - { values: { image: { tag: 1.10 } }, says: "want string" }
  - { values: { apps: [{ name: a }] }, says: "oneOf" }
  - { values: { apps: [{ name: a, keys: { k: "-----BEGIN PRIVATE KEY-----" } }] }, says: "does not match pattern" }
  - { values: { certificates: { source: secrets } }, says: "minLength" }
  - { values: { certificates: { renewBeforeDays: 14 } }, says: "minimum" }
  - { values: { gateway: { replicas: 12, autoscaling: { enabled: true } } }, says: "gateway.autoscaling.maxReplicas is 10" }
  - { values: { backup: { enabled: true } }, says: "backup.enabled needs backup.url" }
  - { values: { backup: { enabled: true, url: /backup/chat } }, says: "where backup.claim is mounted" }
  - { values: { backup: { enabled: true, url: /tmp/chat, claim: a } }, says: "where backup.claim is mounted" }
  - { values: { backup: { enabled: true, url: "file:///backup/../tmp", claim: a } }, says: "where backup.claim is mounted" }
  - values: { broker: { replicas: 2, founders: 3 } }
    says: "the 3 brokers that created the cluster stay"
