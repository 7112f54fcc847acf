# Stentor on one machine: a broker, a gateway, and an authority of their own.
# In this folder:
#   openssl genpkey -algorithm ed25519 -out app.key
#   mkdir keys && openssl pkey -in app.key -pubout -out keys/app.pem
#   docker compose up --detach
#   docker compose cp gateway:/pki/ca.pem .
# app.key signs the tokens of the app `chat`. Clients trust ca.pem, and reach port 7443 by UDP and TCP.
# STENTOR_PUBLISH names another port or ADDRESS:PORT, and STENTOR_HOST the name by which clients reach this machine.
# After the first start, remove [bootstrap] from compose/broker.toml, so that a lost volume is not replaced by an empty cluster.
# The gateway sends webhooks and push notifications. `docker compose --profile worker up --detach` adds a worker that shares
# this work; `enabled = false` under [worker] in compose/gateway.toml leaves all of it to the worker.
# Certificates last a year. `docker compose up --detach` renews them: run it at least once a year.
name: stentor

x-node: &node
  image: ${STENTOR_IMAGE:-stentor:0.4.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # Only the services for certificates mount the volume with the authority's key. Each node gets a volume with its own files.
  broker-certificate:
    <<: *node
    command: [config, certificates, /var/lib/stentor, --out, /var/lib/stentor-tls, --name, broker-1, --role, broker, --host, broker]
    network_mode: none
    volumes: ["pki:/var/lib/stentor", "broker-tls:/var/lib/stentor-tls"]

  gateway-certificate:
    <<: *node
    command:
      [config, certificates, /var/lib/stentor, --out, /var/lib/stentor-tls, --name, gateway-1, --role, gateway,
       --host, "${STENTOR_HOST:-localhost}"]
    network_mode: none
    volumes: ["pki:/var/lib/stentor", "gateway-tls:/var/lib/stentor-tls"]
    depends_on:
      broker-certificate: { condition: service_completed_successfully }

  worker-certificate:
    <<: *node
    profiles: [worker]
    command: [config, certificates, /var/lib/stentor, --out, /var/lib/stentor-tls, --name, worker-1, --role, worker]
    network_mode: none
    volumes: ["pki:/var/lib/stentor", "worker-tls:/var/lib/stentor-tls"]
    depends_on:
      gateway-certificate: { condition: service_completed_successfully }

  broker:
    <<: *node
    command: [broker, --config, /broker.toml]
    restart: unless-stopped
    stop_grace_period: 30s
    volumes:
      - ./compose/broker.toml:/broker.toml:ro
      - data:/var/lib/stentor
      - broker-tls:/pki:ro
      - ./keys:/keys:ro
    depends_on:
      gateway-certificate: { condition: service_completed_successfully }

  gateway:
    <<: *node
    command: [gateway, --config, /gateway.toml]
    restart: unless-stopped
    stop_grace_period: 20s
    volumes:
      - ./compose/gateway.toml:/gateway.toml:ro
      - gateway-tls:/pki:ro
      - files:/var/lib/stentor
    ports: ["${STENTOR_PUBLISH:-7443}:7443/udp", "${STENTOR_PUBLISH:-7443}:7443/tcp"]
    depends_on: [broker]

  worker:
    <<: *node
    profiles: [worker]
    command: [worker, --config, /worker.toml]
    restart: unless-stopped
    stop_grace_period: 15s
    volumes:
      - ./compose/worker.toml:/worker.toml:ro
      - worker-tls:/pki:ro
    depends_on:
      broker: { condition: service_started }
      worker-certificate: { condition: service_completed_successfully }

volumes:
  data:
  files:
  pki:
  broker-tls:
  gateway-tls:
  worker-tls:
