# Adds LiveKit, for calls of more than 4 devices (docs/operations/calls.md). It needs compose.turn.yaml. In this folder:
#   openssl rand -hex 32 >secrets/livekit && chmod 644 secrets/livekit
#   export STENTOR_HOST=chat.example STENTOR_PUBLIC_IP=203.0.113.7 STENTOR_LIVEKIT_URL=wss://livekit.example
#   docker compose -f compose.yaml -f compose.turn.yaml -f compose.livekit.yaml up --detach
# Your proxy ends TLS for STENTOR_LIVEKIT_URL and forwards to 127.0.0.1:7880. Media goes to UDP 7882 or TCP 7881.
x-calls: &calls
  environment:
    STENTOR__CALLS__LIVEKIT_URL: ${STENTOR_LIVEKIT_URL:?name the wss URL at which devices reach LiveKit}
    STENTOR__CALLS__LIVEKIT_API_URL: http://livekit:7880
    STENTOR__CALLS__LIVEKIT_KEY: stentor
    STENTOR__CALLS__LIVEKIT_SECRET_FILE: /run/secrets/livekit
  secrets: [livekit]

services:
  broker: *calls
  gateway: *calls

  livekit:
    image: ${STENTOR_LIVEKIT_IMAGE:-livekit/livekit-server:v1.13.5}
    entrypoint: [sh, -c, 'LIVEKIT_KEYS="stentor: \"$$(cat /run/secrets/livekit)\"" exec /livekit-server']
    environment:
      LIVEKIT_CONFIG: |
        port: 7880
        room:
          auto_create: false # or a removed participant could open the old room again
        rtc:
          udp_port: 7882
          tcp_port: 7881
          node_ip: "${STENTOR_PUBLIC_IP:?name the IP address that devices reach}"
          use_external_ip: false
          stun_servers: ["${STENTOR_HOST}:3478"] # instead of public ones
    user: "65532:65532"
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    secrets: [livekit]
    ports: ["127.0.0.1:7880:7880/tcp", "7881:7881/tcp", "7882:7882/udp"]
    depends_on: [coturn]

secrets:
  livekit: { file: ./secrets/livekit }
