#!/usr/bin/env bash
# Unpacks Debian's Alertmanager into the cache outside the clone, and prints the path of a program that runs it.
# Installing the package would start a server on all addresses.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor
if [ ! -d "$cache/alertmanager" ]; then
  mkdir -p "$cache"
  scratch=$(mktemp -d -p "$cache")
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch"
  download() { apt-get download -qq -o APT::Sandbox::User=root prometheus-alertmanager; }
  { download || { apt-get update -qq && download; }; } >&2
  dpkg-deb -x ./*.deb root
  # Debian's build reads its templates from /usr/share, so it runs in a mount namespace of its own.
  cat >root/run <<'SCRIPT'
#!/bin/sh
[ "$(id -u)" = 0 ] || user=--map-root-user
exec unshare --mount $user sh -c 'mount --bind "$0/share" /usr/share && exec "$0/bin/prometheus-alertmanager" "$@"' "${0%/*}/usr" "$@"
SCRIPT
  chmod +x root/run
  mv -T root "$cache/alertmanager"
fi
echo "$cache/alertmanager/run"
