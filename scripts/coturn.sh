#!/usr/bin/env bash
# Prints the folder with coturn's programs. Without an installed coturn, it unpacks Debian's package and its missing
# libraries into the cache outside the clone. Installing the package would start an open relay on all addresses.
set -euo pipefail
if installed=$(command -v turnserver); then
  dirname "$installed"
  exit
fi
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor
if [ ! -d "$cache/coturn" ]; then
  mkdir -p "$cache"
  scratch=$(mktemp -d -p "$cache")
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch"
  download() {
    apt-get install --simulate --no-install-recommends coturn | awk '$1 == "Inst" { print $2 }' |
      xargs apt-get download -qq -o APT::Sandbox::User=root coturn
  }
  { download || { apt-get update -qq && download; }; } >&2
  for package in ./*.deb; do dpkg-deb -x "$package" root; done
  mkdir root/wrappers
  libraries=$cache/coturn/usr/lib/$(cc -print-multiarch)
  for program in turnserver turnutils_peer turnutils_uclient; do
    printf '#!/bin/sh\nLD_LIBRARY_PATH="%s" exec "%s" "$@"\n' "$libraries" "$cache/coturn/usr/bin/$program" >"root/wrappers/$program"
  done
  chmod +x root/wrappers/*
  mv -T root "$cache/coturn"
fi
echo "$cache/coturn/wrappers"
