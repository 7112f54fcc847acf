#!/usr/bin/env bash
# Prints the path of a program that runs Debian's Alertmanager.
set -euo pipefail
root=$("$(dirname "${BASH_SOURCE[0]}")/debian.sh" prometheus-alertmanager)
# Debian's build reads its templates from /usr/share, so it runs in a mount namespace of its own.
[ -x "$root/run" ] || install /dev/stdin "$root/run" <<'SCRIPT'
#!/bin/sh
[ "$(id -u)" = 0 ] || user=--map-root-user
exec unshare --mount $user sh -c 'mount --bind "$0/share" /usr/share && exec "$0/bin/prometheus-alertmanager" "$@"' "${0%/*}/usr" "$@"
SCRIPT
echo "$root/run"
