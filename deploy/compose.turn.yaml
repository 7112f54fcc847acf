# Adds coturn, so that calls work between networks (docs/operations/calls.md). In this folder:
#   mkdir -p -m 700 secrets && openssl rand -hex 32 >secrets/turn && chmod 644 secrets/turn
#   STENTOR_HOST=chat.example docker compose -f compose.yaml -f compose.turn.yaml up --detach
# Devices reach port 3478 of STENTOR_HOST by UDP and TCP.
x-calls: &calls
  environment:
    STENTOR__CALLS__STUN_URLS: '["stun:${STENTOR_HOST:?name the host that devices reach}:3478"]'
    STENTOR__CALLS__TURN_URLS: '["turn:${STENTOR_HOST}:3478", "turn:${STENTOR_HOST}:3478?transport=tcp"]'
    STENTOR__CALLS__TURN_SECRET_FILE: /run/secrets/turn
  secrets: [turn]

services:
  broker: *calls
  gateway: *calls

  coturn:
    image: ${STENTOR_COTURN_IMAGE:-coturn/coturn:4.6.3}
    # The image's own command asks a public server for this machine's address.
    entrypoint: [sh, /coturn.sh, /run/secrets/turn]
    command: [--no-tls]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE] # the image's binary does not start without it
    security_opt: ["no-new-privileges:true"]
    tmpfs: [/tmp]
    volumes: ["./compose/coturn.sh:/coturn.sh:ro"]
    secrets: [turn]
    ports: ["3478:3478/udp", "3478:3478/tcp"]

secrets:
  turn: { file: ./secrets/turn }
