#!/usr/bin/env bash
# Installs a conda-forge package into the cache outside the clone and prints its prefix: `prebuilt.sh NAME=VERSION[=BUILD]`.
# Exits with 1 when micromamba or the package is unavailable, or with STENTOR_PREBUILT=0. Callers then build from source.
set -euo pipefail

[ "${STENTOR_PREBUILT:-1}" != 0 ] || exit 1
package=$1
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/prebuilt/${package//[^A-Za-z0-9.]/-}

if [ ! -f "$prefix/.complete" ]; then
  command -v micromamba >/dev/null || exit 1
  mkdir -p "$(dirname "$prefix")"
  exec 9>"$prefix.lock"
  flock 9
  # A failure is remembered: switching libraries later would recompile every crate.
  [ ! -f "$prefix.unavailable" ] || exit 1
fi

if [ ! -f "$prefix/.complete" ]; then
  echo "Installing $package from conda-forge into $prefix" >&2
  rm -rf "$prefix"
  if ! micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$package" >&2; then
    echo "$package is unavailable and will be built from source. Delete $prefix.unavailable to retry." >&2
    touch "$prefix.unavailable"
    exit 1
  fi
  touch "$prefix/.complete"
fi
printf '%s\n' "$prefix"
