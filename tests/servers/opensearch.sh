#!/usr/bin/env bash
# Runs a real OpenSearch on loopback, for tests. It comes from conda-forge, and needs about 1 GB of memory.
#   opensearch.sh start DIR       starts a server with its data in the new folder DIR, and prints its URL when it is ready
#   opensearch.sh stop DIR        stops it
#   opensearch.sh run COMMAND...  runs a command with a temporary server, whose DIR is in STENTOR_OPENSEARCH
# DIR/url has the server's address. That build has no security plugin, so DIR/secure has the address of an nginx in front of
# it, with TLS (authority DIR/ca.pem) and basic authentication (user `stentor`, password in DIR/password).
# OpenSearch refuses to run as root. Under root it runs as `nobody`, who must be able to reach DIR.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
as_user=()
[ "$(id -u)" != 0 ] || as_user=(setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups)

is_running() { [ -f "$dir/$1.pid" ] && grep -qsF "$dir/" "/proc/$(cat "$dir/$1.pid")/cmdline"; }

configure_server() {
  # The cache can be in a home that `nobody` cannot read.
  cp -al "$prefix" "$dir/programs" 2>/dev/null || cp -aT --remove-destination "$prefix" "$dir/programs"
  mkdir -p "$dir"/server/{config,data,logs,tmp} "$home/plugins" "$home/extensions"
  cp "$home/config/log4j2.properties" "$dir/server/config/"
  sed -e 's/^-Xm\([sx]\)1g$/-Xm\1512m/' -e '/gc\.log/d' -e '/HeapDump/d' "$home/config/jvm.options" \
    >"$dir/server/config/jvm.options"
  echo -XX:TieredStopAtLevel=1 >>"$dir/server/config/jvm.options"
  cat >"$dir/server/config/opensearch.yml" <<YAML
discovery.type: single-node
network.host: 127.0.0.1
http.port: $plain
transport.port: $transport
path.data: $dir/server/data
path.logs: $dir/server/logs
cluster.routing.allocation.disk.threshold_enabled: false
YAML
}

configure_proxy() {
  mkdir "$dir/proxy"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=opensearch \
    -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE \
    -keyout "$dir/proxy/key.pem" -out "$dir/ca.pem" 2>/dev/null
  openssl rand -hex 16 >"$dir/password"
  echo "stentor:{PLAIN}$(cat "$dir/password")" >"$dir/proxy/users"
  cp "$("$here/nginx.sh")/usr/sbin/nginx" "$dir/proxy/"
  cat >"$dir/proxy/nginx.conf" <<NGINX
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
  access_log off;
  client_max_body_size 100m;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  server {
    listen 127.0.0.1:$secure ssl;
    ssl_certificate $dir/ca.pem;
    ssl_certificate_key key.pem;
    auth_basic opensearch;
    auth_basic_user_file users;
    location / { proxy_pass http://127.0.0.1:$plain; proxy_http_version 1.1; proxy_read_timeout 10m; }
  }
}
NGINX
}

start() {
  prefix=$(STENTOR_PREBUILT=1 "$here/../../scripts/prebuilt.sh" opensearch=3.5) ||
    { echo "OpenSearch needs micromamba and conda-forge" >&2 && exit 3; }
  home=$dir/programs/libexec/opensearch
  read -r plain transport secure < <(python3 -c '
import socket
print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]))')
  mkdir -p "$dir"
  chmod 755 "$dir"
  configure_server
  configure_proxy
  [ "$(id -u)" != 0 ] || chown -R nobody "$dir/server" "$dir/proxy"
  echo "http://127.0.0.1:$plain" >"$dir/url"
  echo "https://127.0.0.1:$secure" >"$dir/secure"

  "${as_user[@]}" "$dir/proxy/nginx" -p "$dir/proxy/" -c nginx.conf -e stderr >>"$dir/log" 2>&1 </dev/null &
  echo $! >"$dir/proxy.pid"
  OPENSEARCH_JAVA_HOME=$dir/programs/lib/jvm OPENSEARCH_PATH_CONF=$dir/server/config OPENSEARCH_TMPDIR=$dir/server/tmp \
    "${as_user[@]}" env -C "$home" "$home/bin/opensearch" >>"$dir/log" 2>&1 </dev/null &
  local server=$!
  echo $server >"$dir/server.pid"
  until curl --silent --fail --noproxy '*' --max-time 5 --output /dev/null "$(cat "$dir/url")/_cluster/health"; do
    if ! kill -0 $server 2>/dev/null || [ $SECONDS -gt 900 ]; then
      tail -n 40 "$dir/log" >&2
      stop
      exit 1
    fi
    sleep 0.5
  done
}

stop() {
  for name in proxy server; do
    if is_running $name; then kill "$(cat "$dir/$name.pid")"; fi
    while is_running $name; do sleep 0.1; done
  done
}

case ${1:-}:$# in
  start:2)
    dir=$(realpath -m "$2")
    start
    cat "$dir/url"
    ;;
  stop:2) dir=$(realpath "$2") && stop ;;
  run:*)
    shift
    dir=$(mktemp -d)
    trap 'stop; rm -rf "$dir"' EXIT
    start
    STENTOR_OPENSEARCH=$dir "$@"
    ;;
  *) sed -n '3,5s/^# *//p' "$0" >&2 && exit 2 ;;
esac
