#!/usr/bin/env bash
# Checks licences, banned crates and sources of everything that is linked (deny.toml), with a cargo-deny that is prebuilt, or
# built once into a cache outside the clone. Must never consult the network beyond the crate registry.
# With arguments, it runs that cargo-deny with them instead.
set -euo pipefail

deny=$("$(dirname "${BASH_SOURCE[0]}")/tool.sh" cargo-deny 0.19.0)
# Building downloads what this machine links; the graph has other systems' crates too.
cargo fetch --locked --quiet >&2 || echo "deny.sh: not every crate could be fetched" >&2
[ $# = 0 ] || exec "$deny" "$@"
exec "$deny" --offline --locked check --hide-inclusion-graph licenses bans sources
