#!/usr/bin/env bash
# Unpacks Debian's Alertmanager into the cache outside the clone, and prints its root. Installing the package would start
# a server on all addresses.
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
  mv -T root "$cache/alertmanager"
fi
echo "$cache/alertmanager"
