# Stentor on one machine: a broker, a gateway, and an authority of their own.
# In this folder:
#   openssl genpkey -algorithm ed25519 -out app.key
#   mkdir keys && openssl pkey -in app.key -pubout -out keys/app.pem
#   docker compose up --detach
# app.key signs the tokens of the app `chat`. Clients reach port 7443 by UDP and TCP.
# Certificates last a year. `docker compose up --detach` renews them: run it at least once a year.
name: stentor

x-node: &node
  image: ${STENTOR_IMAGE:-stentor:0.3.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  broker-certificate:
    <<: *node
    command: [config, certificates, /var/lib/stentor, --name, broker-1, --role, broker, --host, broker]
    volumes: ["pki:/var/lib/stentor"] # whose owner it gets

  gateway-certificate:
    <<: *node
    command: [config, certificates, /var/lib/stentor, --name, gateway-1, --role, gateway, --host, "${STENTOR_HOST:-localhost}"]
    volumes: ["pki:/var/lib/stentor"] # whose owner it gets
    depends_on:
      broker-certificate: { condition: service_completed_successfully }

  broker:
    <<: *node
    command: [broker, --config, /broker.toml]
    restart: unless-stopped
    stop_grace_period: 30s
    volumes:
      - ./compose/broker.toml:/broker.toml:ro
      - data:/var/lib/stentor
      - pki:/pki:ro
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
      - pki:/pki:ro
    ports: ["7443:7443/udp", "7443:7443/tcp"]
    depends_on: [broker]

volumes:
  data:
  pki:
