#!/usr/bin/env bash
# Unpacks Debian's nginx into the cache outside the clone, and prints its root. Installing the package would start a web
# server on all addresses.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor
if [ ! -d "$cache/nginx" ]; then
  mkdir -p "$cache"
  scratch=$(mktemp -d -p "$cache")
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch"
  download() { apt-get download -qq -o APT::Sandbox::User=root nginx libnginx-mod-stream; }
  { download || { apt-get update -qq && download; }; } >&2
  for package in ./*.deb; do dpkg-deb -x "$package" root; done
  mv -T root "$cache/nginx"
fi
echo "$cache/nginx"
