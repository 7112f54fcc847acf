#!/usr/bin/env bash
# Prints the root of Debian's nginx with its stream module.
exec "$(dirname "${BASH_SOURCE[0]}")/debian.sh" nginx libnginx-mod-stream
