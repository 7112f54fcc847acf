#!/bin/sh
# Starts coturn for Stentor's calls. The chart and Compose have the same file.
# Usage: coturn.sh SECRET_FILE [OPTION…], with further options of `turnserver`. TURN_IP is the address of its relays.
set -eu
ip=${TURN_IP:-$(hostname -i | cut -d' ' -f1)}
secret=$(sed 's/^[[:space:]]*//; s/[[:space:]]*$//' "$1")
[ -n "$secret" ] || { echo "$1 has no secret" >&2 && exit 1; }
shift

# The secret goes into a file, since all users can read a command line.
run=$(mktemp -d)
cat >"$run/turnserver.conf" <<CONFIG
listening-ip=$ip
relay-ip=$ip
realm=stentor
use-auth-secret
static-auth-secret=$secret
user-quota=100
fingerprint
no-cli
no-dtls
no-tcp-relay
no-software-attribute
no-rfc5780
log-file=stdout
pidfile=$run/pid
userdb=$run/db

# Devices must not reach the private network through a relay.
no-multicast-peers
denied-peer-ip=0.0.0.0-0.255.255.255
denied-peer-ip=10.0.0.0-10.255.255.255
denied-peer-ip=100.64.0.0-100.127.255.255
denied-peer-ip=127.0.0.0-127.255.255.255
denied-peer-ip=169.254.0.0-169.254.255.255
denied-peer-ip=172.16.0.0-172.31.255.255
denied-peer-ip=192.0.0.0-192.0.0.255
denied-peer-ip=192.168.0.0-192.168.255.255
denied-peer-ip=198.18.0.0-198.19.255.255
denied-peer-ip=240.0.0.0-255.255.255.255
denied-peer-ip=::1
denied-peer-ip=::ffff:0.0.0.0-::ffff:255.255.255.255
denied-peer-ip=64:ff9b::-64:ff9b:1:ffff:ffff:ffff:ffff:ffff
denied-peer-ip=fc00::-feff:ffff:ffff:ffff:ffff:ffff:ffff:ffff
# Two devices that both use a relay send to this server's own address.
allowed-peer-ip=$ip
CONFIG
exec turnserver -c "$run/turnserver.conf" "$@"
