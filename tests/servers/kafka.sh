#!/usr/bin/env bash
# Runs a real Kafka broker on loopback, for tests. It comes from Maven Central, and needs Java 25, Maven and OpenSSL.
#   kafka.sh install                      installs it into the cache, and prints its folder; exits with 3 without Maven
#   kafka.sh start DIR                    starts a broker with its data in DIR, and prints HOST:PORT when it is ready
#   kafka.sh join DIR FIRST_DIR           starts broker 2 in the cluster of the first one, and prints HOST:PORT
#   kafka.sh replicated DIR TOPIC         creates a topic with one partition, which broker 2 leads and broker 1 follows
#   kafka.sh create DIR TOPIC PARTITIONS  creates a topic; further arguments are settings such as max.message.bytes=2000
#   kafka.sh print DIR TOPIC              prints all records, one per line: partition, headers, key and value, between tabs
#   kafka.sh quota DIR BYTES              limits the client id `stentor` to so many bytes per second
#   kafka.sh stop DIR                     stops the broker; `start` then uses the same data and ports
# DIR/secure has the address of a second listener, with TLS (authority DIR/ca.pem) and SASL (PLAIN, SCRAM-SHA-256 or
# SCRAM-SHA-512; user `stentor`, password `stentor-secret`).
# DIR/mutual has that of a third, which requires the client certificate DIR/client.pem with DIR/client.key.
set -euo pipefail
version=4.4.0
libs=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/kafka-$version

install() {
  [ ! -d "$libs" ] || return 0
  command -v mvn >/dev/null || { echo "Maven is not installed" >&2 && exit 3; }
  mkdir -p "$(dirname "$libs")"
  scratch=$(mktemp -d -p "$(dirname "$libs")")
  trap 'rm -rf "$scratch"' EXIT
  dependency() { echo "<dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version></dependency>"; }
  cat >"$scratch/pom.xml" <<POM
<project><modelVersion>4.0.0</modelVersion><groupId>stentor</groupId><artifactId>kafka</artifactId><version>1</version>
<dependencies>
$(dependency org.apache.kafka kafka_2.13 $version)
$(dependency org.apache.kafka kafka-tools $version)
</dependencies></project>
POM
  mvn --quiet --batch-mode --file "$scratch/pom.xml" dependency:copy-dependencies -DoutputDirectory=libs >&2
  mv -T "$scratch/libs" "$libs"
}

java=(java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$libs/*")
is_running() { [ -f "$dir/pid" ] && grep -qsF "$dir/server.properties" "/proc/$(cat "$dir/pid")/cmdline"; }

free_ports() {
  python3 -c '
import socket, sys
print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in range(int(sys.argv[1]))]))' "$1"
}

format() {
  "${java[@]}" kafka.tools.StorageTool format --cluster-id c3RlbnRvci10ZXN0cy0wMQ --config "$dir/server.properties" \
    "$@" >"$dir/log" 2>&1 || { cat "$dir/log" >&2 && exit 1; }
}

configure_second() {
  echo "127.0.0.1:$(free_ports 1)" >"$dir/address"
  # The last value of a key wins.
  cat "$1/server.properties" - >"$dir/server.properties" <<PROPERTIES
process.roles=broker
node.id=2
listeners=PLAIN://$(cat "$dir/address")
log.dirs=$dir/data
PROPERTIES
  format
}

configure() {
  local plain secure mutual controller name
  read -r plain secure mutual controller < <(free_ports 4)
  local store=(-keystore "$dir/keys.p12" -storepass stentor-secret)
  keytool -genkeypair "${store[@]}" -alias kafka -keyalg EC -dname CN=kafka -ext san=ip:127.0.0.1 2>/dev/null
  keytool -exportcert "${store[@]}" -alias kafka -rfc >"$dir/ca.pem"
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=stentor -addext extendedKeyUsage=clientAuth \
    -keyout "$dir/client.key" -out "$dir/client.pem" 2>/dev/null
  cat >"$dir/server.properties" <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$controller
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAIN
listeners=PLAIN://127.0.0.1:$plain,SECURE://127.0.0.1:$secure,MUTUAL://127.0.0.1:$mutual,CONTROLLER://127.0.0.1:$controller
listener.security.protocol.map=PLAIN:PLAINTEXT,SECURE:SASL_SSL,MUTUAL:SSL,CONTROLLER:PLAINTEXT
log.dirs=$dir/data
log.cleaner.enable=false
auto.create.topics.enable=false
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
ssl.keystore.type=PKCS12
ssl.keystore.location=$dir/keys.p12
ssl.keystore.password=stentor-secret
listener.name.mutual.ssl.client.auth=required
listener.name.mutual.ssl.truststore.type=PEM
listener.name.mutual.ssl.truststore.location=$dir/client.pem
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.secure.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_stentor="stentor-secret";
PROPERTIES
  local users=()
  for name in SCRAM-SHA-256 SCRAM-SHA-512; do
    echo "listener.name.secure.${name,,}.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;" \
      >>"$dir/server.properties"
    users+=(--add-scram "$name=[name=stentor,password=stentor-secret]")
  done
  format "${users[@]}"
  echo "127.0.0.1:$secure" >"$dir/secure"
  echo "127.0.0.1:$mutual" >"$dir/mutual"
  echo "127.0.0.1:$plain" >"$dir/address"
}

# Runs a tool against the broker, and shows its errors only if it fails.
tool() {
  "${java[@]}" "$1" --bootstrap-server "$(cat "$dir/address")" "${@:2}" 2>"$dir/tool.log" ||
    { cat "$dir/tool.log" >&2 && exit 1; }
}

start() {
  [ -f "$dir/address" ] || configure
  if ! is_running; then
    "${java[@]}" kafka.Kafka "$dir/server.properties" </dev/null >>"$dir/log" 2>&1 &
    echo $! >"$dir/pid"
  fi
  for _ in $(seq 1200); do
    if (exec 3<>"/dev/tcp/127.0.0.1/$(cut -d: -f2 "$dir/address")") 2>/dev/null; then cat "$dir/address" && return; fi
    sleep 0.1
    is_running || break
  done
  stop
  echo "Kafka has not started:" >&2 && tail -20 "$dir/log" >&2 && exit 1
}

stop() {
  if is_running; then kill "$(cat "$dir/pid")"; fi
  for _ in $(seq 300); do if is_running; then sleep 0.1; else break; fi; done
  if is_running; then kill -9 "$(cat "$dir/pid")"; fi
  rm -f "$dir/pid"
}

print() {
  local count
  count=$(tool org.apache.kafka.tools.GetOffsetShell --topic "$1" | awk -F: '{ sum += $NF } END { print sum + 0 }')
  [ "$count" != 0 ] || return 0
  tool org.apache.kafka.tools.consumer.ConsoleConsumer --topic "$1" --from-beginning --max-messages "$count" --timeout-ms 60000 \
    --formatter-property print.partition=true --formatter-property print.headers=true --formatter-property print.key=true |
    sed 's/^Partition://'
}

if [ $# -ge 2 ]; then mkdir -p "$2" && dir=$(realpath "$2"); fi
case ${1:-}:$# in
  install:1) install; echo "$libs" ;;
  start:2) install; start ;;
  join:3) configure_second "$3"; start ;;
  replicated:3) tool org.apache.kafka.tools.TopicCommand --create --topic "$3" --replica-assignment 2:1 >&2 ;;
  stop:2) stop ;;
  print:3) print "$3" ;;
  quota:3) tool org.apache.kafka.tools.ConfigCommand --alter --client stentor --add-config "producer_byte_rate=$3" >&2 ;;
  create:[4-9])
    settings=()
    for setting in "${@:5}"; do settings+=(--config "$setting"); done
    tool org.apache.kafka.tools.TopicCommand --create --if-not-exists --topic "$3" --partitions "$4" "${settings[@]}" >&2
    ;;
  *) sed -n '2,13s/^# //p' "$0" >&2 && exit 2 ;;
esac
